/**
 * A process whose replica's thread has died keeps its slot, until its blocked main thread has
 * noticed that (P8).
 */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'
import test from 'ava'
import { join } from 'vivarium'
import { eventually, programPath, temporaryDirectory } from '../../support.js'

test('no process takes the slot of a dead thread while `alive` is still true', async (t) => {
  const dir = temporaryDirectory(t)
  const started = once(process, 'worker')
  const zk = await join({ dir, size: 1, sessionTimeout: 600_000 })
  t.teardown(() => zk.close())
  const [thread] = (await started) as [Worker]
  // Like a full heap, this ends the thread without running any of its code.
  void thread.terminate()
  const program = programPath('system/process/lost-thread-program.js')
  const next = spawnSync(process.execPath, [program, dir], { encoding: 'utf8' })
  t.true(zk.alive)
  t.is(next.stdout.trim(), '2', next.stderr)

  await eventually('the session has failed', () => !zk.alive)
  await zk.close()
  const again = await join({ dir, size: 1 })
  t.is(again.replica.status().id, 1)
  await again.close()
})
