/**
 * The entry point of the replica's thread. This thread handles elections, the log, fsync and the
 * sockets. So the application's event loop never waits for them, and a blocked application does not
 * disturb the ensemble (promise P10 in docs/reference/promises.md).
 *
 * The thread ends by itself when everything is closed. It is never terminated while a database is
 * open.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../core/base/assert.js'
import { collectWhenIdle } from './idle-collection.js'
import type { ToThread } from './thread-options.js'
import { ThreadSide } from './thread-side.js'
import type { ThreadSideOptions } from './thread-side.js'

async function run(): Promise<void> {
  assert(parentPort !== null, 'replica-thread.js must run in a worker thread')
  const port = parentPort
  const data: Pick<ThreadSideOptions, 'options' | 'flags' | 'taken' | 'journal'> = workerData
  const side = new ThreadSide({ ...data, port })

  // Without this listener, an unexpected exception would end this thread while a database is open.
  // That can crash the native code.
  process.on('uncaughtException', (error) => {
    side.release()
    side.failed('REPLICA_FAILED', error.message)
  })

  port.on('message', (message: ToThread) => side.onMessage(message))
  await side.open()
  collectWhenIdle()
}

void run()
