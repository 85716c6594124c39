/** A subscriber from before `join` gets the replica's first events, however busy its thread is. */
import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import test from 'ava'
import { join } from '../../../lib/index.js'
import type { ElectionMessage } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

test('the first election is published, although the thread was blocked during it', async (t) => {
  const elections: ElectionMessage[] = []
  subscribe('vivarium:election', (message) => elections.push(message as ElectionMessage))
  const started = once(process, 'worker')
  const joining = join({ dir: temporaryDirectory(t), size: 1 })
  await started
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000)
  const zk = await joining
  t.teardown(() => zk.close())
  t.like(elections, [{ replica: 1, role: 'leading' }])
})
