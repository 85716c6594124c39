/** A thread of an application with its own View. It executes the test's commands. */
import { parentPort, workerData } from 'node:worker_threads'
import { serve } from 'vivarium/gateway'
import { join } from 'vivarium'
import type { Session } from 'vivarium'
import { BLOCKED } from './attached.js'
import type { AttachedActions, AttachedCall } from './attached.js'

const events: string[] = []
const states: string[] = []

function follow(session: Session): void {
  session.on('state', (state) => states.push(state))
}

const PATIENCE_MS = 60_000

function handlersOf(zk: Session): AttachedActions {
  return {
    create: (path, data, ephemeral) => zk.create(path, data, { ephemeral }),
    writeAndRead: async (path, count) => {
      const seen: string[] = []
      for (let written = 1; written <= count; written += 1) {
        await zk.setData(path, String(written))
        seen.push(zk.getDataSync(path, { encoding: 'utf8' }).data)
      }
      return seen
    },
    watch: async (path) => {
      await zk.addWatch(path, 'persistent', () => {
        events.push(zk.getDataSync(path, { encoding: 'utf8' }).data)
      })
    },
    events: () => Promise.resolve(events),
    states: () => Promise.resolve(states),
    /** Counts its writes in shared memory, so that a blocked thread can read the count. */
    writeUntil: async (path, counter, count) => {
      const written = new Int32Array(counter)
      while (Atomics.add(written, 0, 1) < count) await zk.setData(path, 'x')
      Atomics.notify(written, 0)
    },
    block: (control) => {
      const phase = new Int32Array(control)
      const before = zk.alive
      Atomics.store(phase, 0, BLOCKED)
      Atomics.wait(phase, 0, BLOCKED, PATIENCE_MS)
      return Promise.resolve([before, zk.alive])
    },
    serve: async () => (await serve(zk.replica, { port: 0 })).port,
    status: () => {
      const { ownSessions, watches, id } = zk.replica.status()
      return Promise.resolve({ ownSessions, watches, id })
    },
    throw: () => {
      setImmediate(() => {
        throw new Error('the worker is broken')
      })
      return Promise.resolve()
    },
    close: async () => {
      await zk.close()
      // Only this port keeps the thread alive.
      parentPort?.unref()
    },
  }
}

const session = await join(workerData)
follow(session)
const handlers = handlersOf(session)
parentPort?.on('message', ({ number, name, args }: AttachedCall) => {
  const handler = handlers[name] as (...given: unknown[]) => Promise<unknown>
  handler(...args).then(
    (value) => parentPort?.postMessage({ number, value }),
    // An error that is sent to another thread loses its code.
    (error: { readonly code?: string }) => parentPort?.postMessage({ number, code: error.code }),
  )
})
parentPort?.postMessage({ number: 0 })
