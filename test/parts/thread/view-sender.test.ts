/**
 * A thread that is blocked for long gets only the changes that its View needs, so that memory does
 * not grow (limits.ts).
 */
import test from 'ava'
import { PRELOADED_BATCHES_MAX, VIEW_BATCHES_MAX } from '../../../lib/core/base/limits.js'
import { Random } from '../../../lib/core/base/random.js'
import { countBatch, makeBatchCounter } from '../../../lib/shell/thread/thread-options.js'
import { ViewSender } from '../../../lib/shell/thread/view-sender.js'
import type { ViewInput } from '../../../lib/core/replica/view-message.js'
import { decodeViewInputs } from '../../../lib/shell/wire/port.js'
import { status } from '../wire/arbitrary-message.js'

const TRACE: ViewInput = { kind: 'trace', traces: [] }
const LEASE: ViewInput = { kind: 'lease', sessions: [] }
const STATUS: ViewInput = { kind: 'status', status: status(new Random(1)) }

function lane(): {
  readonly taken: Int32Array
  readonly kinds: string[]
  readonly lane: ViewSender
} {
  const taken = makeBatchCounter()
  const kinds: string[] = []
  const post = (batch: ArrayBuffer): void => {
    kinds.push(...decodeViewInputs(batch).map(({ kind }) => kind))
  }
  return { taken, kinds, lane: new ViewSender(taken, post) }
}

test('a blocked thread gets only the changes that it needs, and everything again once it runs', (t) => {
  const { taken, kinds, lane: way } = lane()
  for (let batch = 0; batch < VIEW_BATCHES_MAX + 10; batch += 1) way.send([TRACE])
  t.is(kinds.length, VIEW_BATCHES_MAX)

  way.send([TRACE, LEASE])
  t.deepEqual(kinds.splice(0).slice(VIEW_BATCHES_MAX), ['lease'])

  for (let batch = 0; batch < 2; batch += 1) countBatch(taken)
  way.send([TRACE, LEASE])
  t.deepEqual(kinds, ['trace', 'lease'])
})

test('a thread that never catches up still gets the replica’s status, one report at a time', (t) => {
  const { taken, kinds, lane: way } = lane()
  for (let batch = 0; batch < VIEW_BATCHES_MAX; batch += 1) way.send([LEASE])
  kinds.length = 0
  for (let batch = 0; batch < 3; batch += 1) way.send([STATUS, LEASE])
  t.deepEqual(kinds.splice(0), ['status', 'lease', 'lease', 'lease'])

  // The thread receives the report, and is as far behind as before.
  for (let batch = 0; batch <= VIEW_BATCHES_MAX; batch += 1) {
    countBatch(taken)
    way.send([LEASE])
  }
  kinds.length = 0
  way.send([STATUS, LEASE])
  t.deepEqual(kinds, ['status', 'lease'])
})

test('batches are still sent after the shared batch counter overflows', (t) => {
  const taken = makeBatchCounter()
  Atomics.store(taken, 0, 2 ** 31 - 1)
  let batches = 0
  const lane = new ViewSender(taken, () => {
    batches += 1
    countBatch(taken)
  })
  for (let batch = 0; batch < 3; batch += 1) lane.send([TRACE])
  t.is(batches, 3)
  t.true((taken[0] ?? 0) < 0)
})

test('a blocked thread gets the status that reports the loss of the leader', (t) => {
  const { kinds, lane: way } = lane()
  for (let batch = 0; batch < VIEW_BATCHES_MAX; batch += 1) way.send([LEASE])
  kinds.length = 0
  for (const leader of [1, 1, undefined, undefined]) {
    const established = leader !== undefined
    way.send([{ kind: 'status', status: { ...STATUS.status, leader, established } }])
  }
  t.deepEqual(kinds, ['status', 'status'])
})

test('a loading replica waits for a View that lags, but only once for one that is blocked', (t) => {
  const { taken, lane: way } = lane()
  const { wait } = Atomics
  let waits = 0
  let isBlocked = false
  Atomics.wait = () => {
    waits += 1
    if (!isBlocked) countBatch(taken)
    return 'timed-out'
  }
  t.teardown(() => void (Atomics.wait = wait))
  const preload = (batches: number): number => {
    waits = 0
    for (let batch = 0; batch < batches; batch += 1) {
      way.awaitCapacity()
      way.send([LEASE])
    }
    return waits
  }
  t.is(preload(PRELOADED_BATCHES_MAX), 0)
  t.is(preload(5), 5)
  isBlocked = true
  t.true(preload(1) > 0)
  t.is(preload(100), 0)
})
