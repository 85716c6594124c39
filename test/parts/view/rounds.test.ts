/** When a View sends heartbeats and syncs, and when a round of syncs ends. */
import test from 'ava'
import { Heartbeats } from '../../../lib/app/view/heartbeats.js'
import { SyncRounds } from '../../../lib/app/view/sync-rounds.js'
import { VirtualClock } from '../session/virtual-clock.js'

/** A View with one session, whose timeout is 6 s, after its first heartbeat. */
function beating() {
  const [clock, sessions, sent] = [new VirtualClock(), new Map<number, never>(), [] as number[]]
  const heartbeats = new Heartbeats(clock, sessions, (_, ids) => sent.push(ids.length))
  const refreshed = new Set<number>()
  const open = (timeoutMs: number, leaseUntil = Infinity): void => {
    const refresh = () => refreshed.add(clock.mono())
    const core = {
      id: sessions.size + 1,
      timeoutMs,
      leaseUntil,
      takeHeartbeatDue: () => true,
      refresh,
    }
    sessions.set(core.id, core as never)
    heartbeats.onOpened(core as never)
  }
  open(6000)
  heartbeats.tickIfDue()
  return { clock, sessions, heartbeats, sent, refreshed, open }
}

test('the timer of heartbeats also fires at the end of a lease, and ends with the sessions', (t) => {
  const { clock, sessions, heartbeats, sent, refreshed, open } = beating()
  open(9000, 1500)
  heartbeats.tickIfDue()
  heartbeats.stopIfIdle()
  clock.advance(1000)
  t.deepEqual(
    [sent, [...refreshed]],
    [
      [1, 2, 2],
      [1000, 1500, 2000],
    ],
  )
  sessions.clear()
  heartbeats.stopIfIdle()
  t.is(clock.timers, 0)
  heartbeats.stop()
  open(6000)
  heartbeats.tickIfDue()
  t.deepEqual([clock.timers, sent.length], [0, 3])
})

/** A View at zxid 10, whose only voter has published that zxid. */
function syncing(changes: object = {}) {
  const usual = {
    leader: 1,
    voters: [1],
    isGone: false,
    hasWrites: false,
    zxid: 10,
    incarnationKey: 7,
  }
  const facts = { ...usual, ...changes }
  const [clock, events] = [new VirtualClock(), [] as unknown[]]
  const tree = { members: new Map([[1, { incarnation: { incarnationKey: 7 } }]]) }
  const view = { clock, localState: { lastZxid: 10, tree }, isDiverged: false, ...facts }
  const rounds = new SyncRounds({
    view,
    published: { readPublished: () => facts },
    status: () => facts,
    hasOtherWrites: () => facts.hasWrites,
    ask: (round: number) => events.push(`ask ${round}`),
    onError: (error: unknown) => events.push(error),
  } as never)
  const sync = (count = 1): unknown[] => {
    for (let index = 0; index < count; index++)
      rounds.addUnordered((isSynced) => void events.push(isSynced))
    clock.advance(0)
    return events.splice(0)
  }
  return { view, rounds, sync }
}

test('syncs ask the leader unless the only voter has published a txn that the View has', (t) => {
  t.deepEqual(syncing().sync(2), [true, true])
  for (const changes of [
    { zxid: 11 },
    { leader: undefined },
    { voters: [1, 2] },
    { isGone: true },
    { hasWrites: true },
    { incarnationKey: 8 },
    { isDiverged: true },
  ])
    t.deepEqual(syncing(changes).sync(2), ['ask 1'])
})

test('a round ends with its txn and with any later round', (t) => {
  const { view, rounds, sync } = syncing({ hasWrites: true })
  const answer = (round: number, zxid: number): unknown[] => {
    rounds.onAnswer(round, zxid)
    rounds.settle()
    return sync(0)
  }
  t.deepEqual([sync(), sync(), sync(), sync()].flat(), ['ask 1', 'ask 2', 'ask 3', 'ask 4'])
  t.deepEqual(answer(2, 11), [])
  view.localState.lastZxid = 11
  t.deepEqual(answer(1, 11), [true, true])
})
