/** When the replica's thread counts as idle. The checks change the process for good. */
import { performance } from 'node:perf_hooks'
import test from 'ava'
import { FakeProcess, replace } from '../../fake-process.js'
import { ReplicaCollection, collectWhenIdle } from '../../../lib/shell/thread/idle-collection.js'

test('a collection begins after three idle checks in a row, and continues after one', async (t) => {
  const time = new FakeProcess(t)
  let [utilization, collections] = [0, 0]
  replace(t, performance, 'eventLoopUtilization', () => ({ utilization }))
  replace(t, ReplicaCollection.prototype, 'onIdle', () => (collections += 1))
  collectWhenIdle()
  for (const [isUnfinished, shares, expected] of [
    [false, [0, 0, 0.02, 0, 0.019, 0, 0], [0, 0, 0, 0, 0, 1, 1]],
    [true, [1, 0], [0, 1]],
  ] as const) {
    replace(t, ReplicaCollection.prototype, 'isUnfinished', isUnfinished)
    for (const [at, share] of shares.entries()) {
      utilization = share
      collections = 0
      await time.advance(2000)
      t.is(collections, expected[at]!, `check ${at}`)
    }
  }
})
