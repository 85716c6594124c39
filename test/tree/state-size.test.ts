/** The leader refuses writes that grow the state past its limit, and no others. */
import test from 'ava'
import { refusingLimitOf } from '../../lib/protocol/state-refusal.js'
import { ZNODE_BYTES } from '../../lib/tree/state-size.js'
import type { TxnBody } from '../../lib/tree/txn.js'
import { Leader, create, multi, remove, setData } from './leader.js'

const LOCKED = [{ perms: 31, scheme: 'digest', id: `user:${'x'.repeat(27)}=` }]

/** A leader whose state has `/a` with four bytes, and room for so many bytes more. */
function withRoom(bytes: number): { leader: Leader; session: number } {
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

test('a burst of writes fills the state exactly to its limit, and a deletion makes room at once', (t) => {
  const { leader, session } = withRoom(3 * (ZNODE_BYTES + '/0'.length))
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

test('above the limit, sessions open and close, and writes work that do not grow the state', (t) => {
  const { leader } = withRoom(-1000)
  const session = leader.openSession()
  t.like(leader.submit(session, setData('/a', 'same')), { kind: 'setData' })
  t.like(leader.submit(session, setData('/a', 'x')), { kind: 'setData' })
  t.like(leader.submit(session, multi(create('/b'), remove('/a'))), { kind: 'multi' })
  t.like(leader.submit(session, remove('/b')), { kind: 'delete' })
  t.like(leader.submit(session, { kind: 'closeSession' }), { kind: 'closeSession' })
})

test('a multi that grows the state too much is refused as a whole, at its first growing operation', (t) => {
  const { leader, session } = withRoom(ZNODE_BYTES + 10)
  const refused = leader.submit(session, multi(setData('/a', ''), create('/b'), create('/c')))
  t.like(refused, { code: 'QUOTA_EXCEEDED', index: 1 })
  t.is(limitIn(refused), leader.limitBytes)
  t.like(leader.submit(session, create('/b')), { kind: 'create' })
  leader.commit()
  t.is(leader.tree.get('/a')?.version, 0)
})

test('a new ACL counts toward the limit, and one that the state has already does not', (t) => {
  const { leader, session } = withRoom(ZNODE_BYTES + 10)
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
