/** What a follower tells its leader on behalf of its Views, and when. */
import test from 'ava'
import { KeyCounts } from '../../../lib/core/protocol/watch-keys.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import { DEFAULT_BOUNDS, DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { PendingSyncs } from '../../../lib/core/replica/pending-syncs.js'
import { Uplink } from '../../../lib/core/replica/uplink.js'
import { memberOf } from '../transport/support.js'

const request = { kind: 'createSession' }

/** Two requests were submitted while there was no leader. */
function follower(timing: object = DEFAULT_REPLICA_TIMING) {
  const heartbeats = { hasHeartbeats: false, takeHeartbeats: () => [[1, 1]] }
  const views = { watched: new KeyCounts(), syncs: new PendingSyncs(), ...heartbeats }
  const sent: unknown[] = []
  const counts: Record<string, number> = {}
  const uplink = new Uplink({
    options: { bounds: DEFAULT_BOUNDS, timing },
    views,
    pendingRequests: { reconcile() {}, takeAll: () => [request, request], takeNew: () => [] },
    leader: {},
    reports: { count: (name: string, by: number) => (counts[name] = (counts[name] ?? 0) + by) },
    emit: (effect: Effect) => sent.push(effect.kind === 'send' ? effect.message : effect),
  } as never)
  const flush = (mono: number): number => uplink.flush({ mono, wall: 0 }, {} as never)
  const begin = (): void => {
    const link = { link: 2, member: memberOf(2) }
    uplink.begin({ mono: 0, wall: 0 }, link as never, {} as never)
  }
  return { uplink, views, sent, counts, flush, begin }
}

test('a new leader gets the watches, requests and syncs', (t) => {
  const watching = { kind: 'watching', added: [7], removed: [] }
  const forward = { kind: 'forward', requests: [request, request], isLarge: false }
  const unpaced = { ...DEFAULT_REPLICA_TIMING, pace: undefined }
  const rows: [messages: object[], timing?: object][] = [
    [[watching, forward, { kind: 'sync', number: 1 }]],
    [[forward, { kind: 'sync', number: 1 }], unpaced],
  ]
  for (const [messages, timing] of rows) {
    const { views, sent, counts, flush, begin } = follower(timing)
    views.watched.count(7, 1)
    views.syncs.add(1, 4)
    flush(0)
    begin()
    flush(0)
    flush(0)
    t.deepEqual([sent, counts], [messages, { resubmissions: 2, forwardsSent: 2, syncRounds: 1 }])
  }
})

test('heartbeats go to a leader at most once in a tick', (t) => {
  const { uplink, views, sent, flush, begin } = follower()
  begin()
  sent.length = 0
  t.is(flush(990), Infinity)
  views.hasHeartbeats = true
  t.deepEqual([1000, 1099, 1100].map(flush), [Infinity, 1100, Infinity])
  uplink.end()
  const report = { kind: 'report', sessions: [[1, 1]] }
  t.deepEqual([flush(1101), sent], [Infinity, [report, report]])
})
