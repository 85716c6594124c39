/** The leader refuses writes that grow the state past its limit, and no others. */
import test from 'ava'
import { CONTAINER, IMPLICIT_PARENT } from '../../../lib/core/protocol/retention.js'
import { refusingLimitOf } from '../../../lib/core/protocol/state-refusal.js'
import { ZNODE_BYTES } from '../../../lib/core/tree/size.js'
import { ProposedSize } from '../../../lib/core/tree/state-size.js'
import type { TxnBody } from '../../../lib/core/tree/txn.js'
import { Leader, create, multi, remove, setData } from './leader.js'

const LOCKED = [{ perms: 31, scheme: 'digest', id: `user:${'x'.repeat(27)}=` }]

/** A leader whose state has `/a` with four bytes, and this many bytes of free space. */
function withFreeSpace(bytes: number): { leader: Leader; session: number } {
  const leader = new Leader()
  const session = leader.openSession()
  leader.submit(session, create('/a', { data: Buffer.from('four') }))
  leader.commit()
  leader.limitBytes = leader.tree.bytes + bytes
  return { leader, session }
}

function limitIn(body: TxnBody): number | undefined {
  return body.kind === 'error' ? refusingLimitOf(body) : undefined
}

test('a burst of writes fills the state exactly to its limit, and a deletion frees space at once', (t) => {
  const { leader, session } = withFreeSpace(3 * (ZNODE_BYTES + '/0'.length))
  const { limitBytes } = leader
  const refusals = [0, 1, 2, 3].map((name) => limitIn(leader.submit(session, create(`/${name}`))))
  t.deepEqual(refusals, [undefined, undefined, undefined, limitBytes])
  leader.commit(2)
  t.is(limitIn(leader.submit(session, setData('/a', 'five!'))), limitBytes)
  leader.submit(session, remove('/0'))
  t.like(leader.submit(session, create('/3')), { kind: 'create' })
  leader.commit()
  t.is(leader.tree.bytes, limitBytes)
  t.is(leader.tree.dataBytes, 4)
})

test('the limit sees the data of a write once, before and after its commit', (t) => {
  const tree = { bytes: 1000, dataBytes: 100 }
  const seen: unknown[] = []
  const proposed = new ProposedSize(tree, (size) => (seen.push(size), Infinity))
  proposed.add(1, { bytes: 700, dataBytes: 50 })
  Object.assign(tree, { bytes: 1700, dataBytes: 150 })
  proposed.prune(1)
  proposed.after({ bytes: 0, dataBytes: 0 })
  t.deepEqual(seen, [tree, tree])
})

test('above the limit, sessions open and close, and writes work that do not grow the state', (t) => {
  const { leader } = withFreeSpace(-1000)
  const session = leader.openSession()
  t.like(leader.submit(session, setData('/a', 'same')), { kind: 'setData' })
  t.like(leader.submit(session, setData('/a', 'x')), { kind: 'setData' })
  t.like(leader.submit(session, multi(create('/b'), remove('/a'))), { kind: 'multi' })
  t.like(leader.submit(session, remove('/b')), { kind: 'delete' })
  t.like(leader.submit(session, { kind: 'closeSession' }), { kind: 'closeSession' })
})

test('above the limit, the znodes of a lock can be created, but only within a reserve', (t) => {
  const { leader, session } = withFreeSpace(0)
  // The state is far above the limit, as after an upgrade.
  const { limitBytes } = leader
  leader.limitBytes = Infinity
  for (const name of 'xyz') leader.submit(session, create(`/${name}`, { data: Buffer.alloc(1e6) }))
  leader.commit()
  leader.limitBytes = limitBytes
  const before = leader.tree.bytes
  const ephemeral = create('/s/c/lock-', { ephemeral: true, sequential: true })
  t.like(leader.submit(session, create('/s', { retention: IMPLICIT_PARENT })), { kind: 'create' })
  t.like(leader.submit(session, create('/s/c', { retention: CONTAINER })), { kind: 'create' })
  t.like(leader.submit(session, multi(ephemeral, create('/mark'))), { kind: 'multi' })
  t.is(limitIn(leader.submit(session, multi(create('/b')))), limitBytes)
  t.is(limitIn(leader.submit(session, create('/b', { retention: 1000 }))), limitBytes)
  for (let count = 0; count < 5000; count++) {
    leader.submit(session, ephemeral)
    leader.commit()
  }
  t.is(limitIn(leader.submit(session, ephemeral)), limitBytes)
  t.is(Math.round((leader.tree.bytes - before) / 2 ** 12), 2 ** 9, 'the reserve is 2 MiB')
})

test('writes that replace persistent znodes leave a part of the reserve to locks', (t) => {
  const { leader, session } = withFreeSpace(0)
  const lock = create('/lock-', { ephemeral: true, sequential: true })
  const large = (path: string) => create(path, { data: Buffer.alloc(700_000) })
  t.like(leader.submit(session, multi(remove('/a'), create('/a'), large('/b'), lock)), {
    kind: 'multi',
  })
  t.is(limitIn(leader.submit(session, multi(remove('/a'), large('/c'), lock))), leader.limitBytes)
  t.like(leader.submit(session, multi(large('/c'), lock)), { kind: 'multi' })
})

test('a multi that grows the state too much is refused as a whole, at its first growing operation', (t) => {
  const { leader, session } = withFreeSpace(ZNODE_BYTES + 10)
  const refused = leader.submit(session, multi(setData('/a', ''), create('/b'), create('/c')))
  t.like(refused, { code: 'QUOTA_EXCEEDED', index: 1 })
  t.is(limitIn(refused), leader.limitBytes)
  t.like(leader.submit(session, create('/b')), { kind: 'create' })
  leader.commit()
  t.is(leader.tree.get('/a')?.version, 0)
})

test('a new ACL counts toward the limit, and one that the state has already does not', (t) => {
  const { leader, session } = withFreeSpace(ZNODE_BYTES + 10)
  const lock = { kind: 'setAcl', path: '/a', acl: LOCKED, version: -1 } as const
  t.is(limitIn(leader.submit(session, create('/b', { acl: LOCKED }))), leader.limitBytes)
  t.like(leader.submit(session, create('/b')), { kind: 'create' })
  t.is(limitIn(leader.submit(session, lock)), leader.limitBytes)
  leader.limitBytes = Infinity
  leader.submit(session, lock)
  leader.commit()
  leader.limitBytes = leader.tree.bytes
  t.like(leader.submit(session, { ...lock, path: '/b' }), { kind: 'setAcl' })
})
