/** Which worker may be replaced without interrupting writes, given the reports of all workers. */
import test from 'ava'
import { canSpare, NO_REPLICA } from '../../../lib/cluster/report.js'
import type { Report } from '../../../lib/cluster/report.js'

/** Each worker with its votes. The first one leads, and reports which voters are in sync. */
function ensemble(
  voters: number,
  votersInSync: readonly number[],
  ...votes: readonly (readonly number[])[]
): Report[] {
  return votes.map((own, index) => {
    const report = { ...NO_REPLICA, epoch: 2, inSync: true, voters, votes: own }
    return index === 0 ? { ...report, leads: true, votersInSync } : report
  })
}

function spared(reports: readonly Report[], isLate = false): boolean[] {
  return reports.map((report) => canSpare(report, reports, isLate))
}

test('with all voters in sync any worker may be replaced, also an only voter', (t) => {
  t.deepEqual(spared(ensemble(3, [1, 2, 3], [1], [2], [3], [])), [true, true, true, true])
  t.deepEqual(spared(ensemble(1, [1], [1])), [true])
})

test('while a voter hangs, only that voter and workers without a vote may be replaced', (t) => {
  const reports = ensemble(3, [1, 2], [1], [2], [3], [])
  t.deepEqual(spared(reports), [false, false, true, true])
  t.deepEqual(spared(reports, true), [false, false, true, true])
  t.deepEqual(spared(ensemble(5, [1, 2, 3, 4], [1, 2], [3], [4], [5])), [false, true, true, true])
})

test('the report of a hanging leader is ignored once there is a newer leader', (t) => {
  const hung: Report = { ...NO_REPLICA, epoch: 1, voters: 3, votes: [3], votersInSync: [1, 2, 3] }
  t.deepEqual(spared([hung, ...ensemble(3, [1, 2], [1], [2])]), [true, false, false])
})

test('a restart waits for the adoption of a free slot, up to a timeout', (t) => {
  const reports = ensemble(3, [1, 2], [1], [2])
  t.deepEqual(spared(reports), [false, false])
  t.deepEqual(spared(reports, true), [true, true])
})
