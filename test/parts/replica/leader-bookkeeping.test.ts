/** What a replica tracks beside its log: leases, watched processes, syncs and forwards. */
import test from 'ava'
import { Forwards } from '../../../lib/core/replica/forward.js'
import { DeathWatch } from '../../../lib/core/replica/leader/death-watch.js'
import { Leases } from '../../../lib/core/replica/leader/leases.js'
import { Publication } from '../../../lib/core/replica/leader/publication.js'
import { ownerOf } from '../../../lib/core/replica/leader/waiters.js'
import { PendingSyncs } from '../../../lib/core/replica/pending-syncs.js'
import { Links } from '../../../lib/core/zab/links.js'
import { memberOf } from '../transport/support.js'

test('a lease ends one timeout after the last sign of life, and only once', (t) => {
  const leases = new Leases()
  leases.open(0, 1, 1000)
  leases.open(0, 2, 4000)
  t.is(leases.pingPauseMs, 100)
  leases.touch(300, 1)
  leases.touch(200, 1)
  t.is(leases.nextExpiry, 1300)
  leases.report(400, 1, 1, 'self', 0)
  leases.extend(50)
  t.deepEqual([leases.expired(1449), leases.expired(1450), leases.expired(1451)], [[], [1], []])
  t.is(leases.nextExpiry, 4050)
  leases.reopen(2000, 1)
  t.is(leases.nextExpiry, 3000)
  t.deepEqual(
    [1, 1, 3].map((id) => leases.markClosing(id)),
    [true, false, false],
  )
  leases.close(2)
  t.is(leases.nextExpiry, Infinity)
})

test('a heartbeat is confirmed only by a later ping, and only for a living session', (t) => {
  const leases = new Leases()
  for (const id of [1, 2, 3, 4]) leases.open(0, id, 1000)
  leases.markClosing(4)
  for (const id of [1, 2, 3, 4, 5]) leases.report(100, id, id * 10, 8, 5)
  leases.report(100, 1, 11, 'self', 6)
  leases.close(3)
  t.deepEqual(leases.confirm(5), [])
  t.true(leases.isAwaited(100, 1))
  const sessions = [
    [1, 10],
    [2, 20],
  ]
  t.deepEqual(leases.confirm(6), [{ source: 8, sessions }])
  t.deepEqual(leases.confirm(7), [{ source: 'self', sessions: [[1, 11]] }])
  t.deepEqual(
    [leases.isAwaited(600, 1), leases.isAwaited(601, 1), leases.isAwaited(601, 3)],
    [false, true, false],
  )
})

test('a leader watches each incarnation of an owner of sessions while it has no link', (t) => {
  const [watch, links] = [new DeathWatch(1), new Links()]
  links.up(1, memberOf(2), 0)
  const owner = (replica: number, incarnationKey = 5) => ({
    replica,
    incarnationKey,
    process: undefined,
  })
  const watched = (replica: number, key?: number) => ({
    kind: 'watchProcess',
    ...owner(replica, key),
  })
  const owners = [1, 2, 3, 4].map((id) => owner(id))
  t.deepEqual(watch.watch(owners, links), [watched(3), watched(4)])
  t.deepEqual(watch.watch([owner(3), owner(4, 6)], links), [watched(4, 6)])
  t.deepEqual([watch.linkUp(3), watch.linkUp(3)], [[{ kind: 'unwatchProcess', replica: 3 }], []])
  t.deepEqual([watch.stop(), watch.stop()], [[{ kind: 'unwatchProcess', replica: 4 }], []])
})

test('a leader withdraws its published zxid after 64 changes that nobody has asked for', (t) => {
  const publication = new Publication()
  for (let zxid = 1; zxid <= 64; zxid++) {
    t.deepEqual(publication.take(zxid), { kind: 'publish', zxid })
    t.is(publication.take(zxid), undefined)
  }
  t.deepEqual(publication.take(65), { kind: 'publish', zxid: undefined })
  t.is(publication.take(66), undefined)
  publication.onQuestion()
  t.deepEqual(publication.take(66), { kind: 'publish', zxid: 66 })
})

test('a txn is urgent for the replica of its session, and for all if it concerns members', (t) => {
  const sessions = new Map([
    [1, { origin: { replica: 5 }, isRemote: true }],
    [2, { origin: { replica: 6 }, isRemote: false }],
  ])
  for (const [body, session, owner] of [
    [{ kind: 'register' }, 2, 'all'],
    [{ kind: 'reconfigure' }, 2, 'all'],
    [{ kind: 'attachSession' }, 2, 'all'],
    [{ kind: 'createSession', origin: { replica: 7 } }, 2, 7],
    [{ kind: 'closeSession', session: 1 }, 2, 5],
    [{ kind: 'closeSession', session: 2 }, 2, 'all'],
    [{ kind: 'create' }, 2, 6],
    [{ kind: 'delete' }, 3, undefined],
  ] as const)
    t.is(ownerOf({ body, origin: { session } } as never, { sessions } as never), owner)
})

test('a sync is answered only by a question that was asked after it', (t) => {
  const syncs = new PendingSyncs()
  const synced = (view: number, round: number) => ({
    kind: 'view',
    view,
    input: { kind: 'synced', round, zxid: 9 },
  })
  syncs.add(1, 1)
  syncs.add(2, 1)
  syncs.add(1, 2)
  t.deepEqual([syncs.takeQuestion(), syncs.takeQuestion()], [1, undefined])
  syncs.add(1, 3)
  syncs.add(3, 1)
  syncs.detach(3)
  t.is(syncs.takeQuestion(), 2)
  t.deepEqual(syncs.answer(1, 9), [synced(1, 2), synced(2, 1)])
  syncs.repeat()
  t.is(syncs.takeQuestion(), 3)
  t.deepEqual(syncs.answer(3, 9), [synced(1, 3)])
  syncs.repeat()
  t.is(syncs.takeQuestion(), undefined)
})

test('the requests of a session follow its large one in that lane until it is applied', (t) => {
  const forwards = new Forwards(1000)
  // A request has 81 bytes besides its data.
  const request = (session: number, cxid: number, bytes: number) =>
    ({
      kind: 'request',
      session,
      cxid,
      body: { kind: 'setData', path: '/', data: { length: bytes - 81 } },
    }) as never
  const lanes = (lastCxid: number, ...requests: never[]): string[] => {
    const tree = { sessions: new Map([[1, { attached: 1, lastCxid }]]) } as never
    return forwards
      .messages(requests, tree)
      .map(
        (message) => `${message.requests.length} ${message.isLarge === true ? 'large' : 'small'}`,
      )
  }
  const small = (cxid: number) => request(1, cxid, 999)
  t.deepEqual(lanes(0, small(1), request(1, 2, 1000), small(3), request(2, 1, 999)), [
    '1 small',
    '2 large',
    '1 small',
  ])
  t.deepEqual(lanes(2, small(4)), ['1 large'])
  t.deepEqual(lanes(4, small(5)), ['1 small'])
  const half = request(1, 6, 2 ** 19)
  t.deepEqual(lanes(5, half, half, small(7)), ['2 large', '1 large'])
})
