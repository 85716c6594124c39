/** A member's log, and the durable variables beside it. */
import test from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'
import type { ZabWrite } from '../../../lib/core/zab/journal.js'

function historyOf(voters: readonly number[]): History<string> {
  const rows = voters.map((replica) => {
    return { replica, databaseId: `${replica}`, incarnation: 1, incarnationKey: replica }
  })
  const meta = {
    clusterId: 'c',
    databaseId: '1',
    voter: true,
    acceptedEpoch: 0,
    currentEpoch: 0,
    registry: { asOf: 0, voters: rows },
  }
  const recovered = { incarnation: 1, incarnationKey: 1, base: 0, entries: [], damage: undefined }
  return new History({ ...recovered, meta }, 0, new Journal<ZabWrite<string>>(), () => 1)
}

test('trimming the log never reverts the stored list of voters', (t) => {
  const history = historyOf([1, 2])
  const entries: Entry<string>[] = [
    { zxid: 1, txn: 'a' },
    { zxid: 2, txn: 'remove 2', registration: { voterIds: [1], removed: 2 } },
    { zxid: 3, txn: 'b' },
  ]
  history.append(entries)
  history.commit(2)
  history.storeDecidedRegistry()
  t.deepEqual(history.meta.registry.voterIds, [1])
  history.trim(1)
  t.deepEqual(history.meta.registry.voterIds, [1], 'a member with a damaged log votes alone')
  t.deepEqual(
    history.meta.registry.voters.map(({ replica }) => replica),
    [1],
  )
})

test('the position of any zxid is found, across epochs and after each trim', (t) => {
  const history = historyOf([1])
  const zxidsOf = (epochs: number[], counters: number[]): number[] =>
    epochs.flatMap((epoch) => counters.map((counter) => makeZxid(epoch, counter)))
  const logged = zxidsOf([1, 3], [1, 2, 3])
  history.append(logged.map((zxid) => ({ zxid, txn: '' })))
  history.commit(history.lastZxid)
  for (const base of [0, ...logged]) {
    history.trim(base)
    for (const zxid of zxidsOf([0, 1, 2, 3, 4], [0, 1, 2, 3, 4]))
      t.is(history.indexAfter(zxid), logged.filter((each) => each > base && each <= zxid).length)
  }
})

test('a chunk has as many entries as fit into its size, and at least one', (t) => {
  const history = historyOf([1])
  history.append([1, 2, 3, 4, 5, 6, 7].map((zxid) => ({ zxid, txn: '' })))
  const chunk = (after: number, bytes: number) =>
    history.chunk(after, bytes).map(({ zxid }) => zxid)
  t.deepEqual([chunk(0, 2), chunk(2, 2), chunk(2, 0), chunk(6, 2)], [[1, 2], [3, 4], [3], [7]])
})
