/**
 * Keeps a shutdown going after uncaught errors, and when the same signal has ended the log's reader
 * or a cluster's primary.
 */
import type { Worker } from 'node:cluster'
import { codeOf } from '../../core/base/kind.js'
import { warnOnce } from '../api/warning.js'

const isClosed = (error: unknown): boolean => codeOf(error) === 'SESSION_CLOSED'

/**
 * Keeps the errors of closed sessions from the program's listeners for uncaught errors, because
 * many of those exit, before the last backup. Each function that is assigned to `process.emit` is
 * guarded too, since signal-exit assigns its own whenever a job adds or removes a hook.
 */
export function hideClosedSessions(): void {
  let guarded: unknown
  const set = (emit: unknown): void => {
    guarded = (...args: unknown[]): unknown => {
      const isUncaught = args[0] === 'uncaughtException' || args[0] === 'unhandledRejection'
      return (
        (isUncaught && isClosed(args[1])) || Reflect.apply(emit as () => boolean, process, args)
      )
    }
  }
  set(Reflect.get(process, 'emit'))
  Reflect.defineProperty(process, 'emit', { get: () => guarded, set, configurable: true })
}

/**
 * Passes the exceptions and rejections that would end the process to `onFailure` instead. It is no
 * failure if a timer or a loop of the program meets a session that the shutdown has closed.
 */
export function tolerateUncaughtErrors(onFailure: (error: unknown) => void): void {
  const onError = (error: unknown): void => {
    if (!isClosed(error)) onFailure(error)
  }
  process.on('uncaughtException', onError)
  // Without this flag, Bun exits at an unhandled rejection, and does not emit that event.
  const hasFlag = process.execArgv.some((flag) => flag.startsWith('--unhandled-rejections'))
  if (!('bun' in process.versions) || hasFlag) return
  // This listener runs first, so that it still counts one that was added with `once`.
  process.prependListener('unhandledRejection', (error) => {
    if (process.listenerCount('unhandledRejection') === 1) onError(error)
  })
}

/** Without a listener, each write to a broken pipe is an uncaught exception, even a warning. */
export function tolerateBrokenOutput(): void {
  for (const name of ['stdout', 'stderr'] as const) {
    process[name].on('error', (error: Error) =>
      warnOnce(`the shutdown cannot write to ${name}: ${error.message}`),
    )
  }
}

/** Stops Node from ending a worker, whose shutdown has begun, as soon as its primary has exited. */
export function outlivePrimary(worker: Worker): void {
  worker.exitedAfterDisconnect = true
  // Closing a server sends a message to the primary, whose exit may not have been noticed yet.
  worker.on('error', (error) => {
    if (codeOf(error) !== 'EPIPE' && worker.listenerCount('error') === 1) throw error
  })
}

/** Calls `stop` in place of Node's exit, if the primary dies before the worker begins to stop. */
export function onLostPrimary(worker: Worker, stop: () => void): void {
  worker.once('disconnect', () => {
    if (worker.exitedAfterDisconnect) return
    worker.exitedAfterDisconnect = true
    stop()
  })
}

/** Returns the cluster worker that this process is. Only a child process loads `node:cluster`. */
export function ownWorker(): Worker | undefined {
  if (process.send === undefined) return undefined
  return (process.getBuiltinModule?.('node:cluster') as { worker?: Worker } | undefined)?.worker
}
