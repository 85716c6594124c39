// Which stopped workers `startWorkers` replaces, and when.
import { spawn, spawnSync } from 'node:child_process'
import test from 'ava'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import { blockersAmong } from '../../../lib/cluster/supervisor/stalls.js'
import type { Running } from '../../../lib/cluster/supervisor/stalls.js'
import { stoppedAmong } from '../../../lib/cluster/stopped-processes.js'
import { eventually } from '../../support.js'
import { IS_PROC_HIDDEN, where } from '../../systems.js'
import { HAS_SIGNALS } from '../../../lib/shell/platform/system.js'

const worker = (pid: number, inSync: boolean, ...votes: number[]): Running => {
  return { child: { pid }, report: { inSync, votes } }
}
const BLOCKED = [worker(1, true, 1), worker(2, false), worker(3, true)]

test('a stopped worker is replaced only if the others cannot go on without it', (t) => {
  const due = (stopped: number[], workers: Running[]) =>
    blockersAmong(workers, { stoppedAmong: () => stopped }).map(({ child }) => child.pid)
  t.deepEqual(due([1, 3], BLOCKED), [1], 'worker 3 has no vote')
  t.deepEqual(due([1], [worker(1, false), worker(2, false)]), [1], 'it was stopped in join')
  t.deepEqual(due([], [worker(1, true, 1), worker(2, false)]), [], 'it is only slow')
  t.deepEqual(due([1], [worker(1, true, 1), worker(2, true, 2), worker(3, false)]), [])
  t.deepEqual(due([1, 2, 3], BLOCKED), [], 'nobody waits for them')
  const absent = { ...worker(2, false), child: { pid: undefined } }
  t.deepEqual(due([1], [worker(1, true, 1), absent]), [], 'the other one could not be started')
})

test('the option stallTimeout is a time or Infinity', (t) => {
  const check = (stallTimeout: unknown): number => {
    return checkWorkersOptions({ exec: 'worker.js', dir: 'data', stallTimeout }).stallMs
  }
  t.deepEqual([undefined, 0, Infinity].map(check), [5000, 0, Infinity])
  for (const wrong of [-1, NaN, '5', false])
    t.throws(() => check(wrong), { message: /stallTimeout/ })
})

const withPs = where(HAS_SIGNALS && !IS_PROC_HIDDEN)

withPs('a stopped process is told from a running one, with /proc and with ps', async (t) => {
  const child = spawn('sleep', ['600'])
  t.teardown(() => child.kill('SIGKILL'))
  child.kill('SIGSTOP')
  const pids = [process.pid, child.pid ?? 0]
  await eventually('it is stopped', () => stoppedAmong(pids).length > 0)
  t.deepEqual(stoppedAmong(pids), [child.pid])
  if (spawnSync('ps').error === undefined) t.deepEqual(stoppedAmong(pids, false), [child.pid])
})
