/** Work that a program starts and leaves alone. Its errors are reported, and it starts again after them. */
import { codeOf, isError } from '../core/base/kind.js'
import { onAbort } from '../app/api/abort.js'
import { checkFunction, describe } from '../app/api/arguments.js'
import type { ErrorContext } from '../app/session/service.js'
import { sleep } from '../recipes/common/wait-for.js'
import type { OpenService } from './open-service.js'

/** The delay after a failure doubles up to the maximum. It begins anew after a run that has lasted that long. */
const DELAY_MS = 1000
const DELAY_MS_MAX = 30_000

export interface Running extends AsyncDisposable {
  /**
   * Ends the work in this process. Resolves when its running jobs have ended, or when the ensemble has been away for the
   * timeout. Never rejects.
   */
  stop(): Promise<void>
}

type Work = (signal: AbortSignal) => Promise<unknown>

/** Calls `work` before it returns. */
export function inBackground(service: OpenService, context: ErrorContext, work: Work): Running {
  const stopping = new AbortController()
  const jobs = service.session.jobs.all
  jobs.unawaitedWork += 1
  const running = repeat(service, context, stopping.signal, work)
  void running.then(() => {
    if (stopping.signal.aborted || service.session.state !== 'failed') jobs.unawaitedWork -= 1
  })
  const stop = async (): Promise<void> => {
    stopping.abort()
    let off = (): void => undefined
    const outage = new Promise((resolve) => {
      off = service.onOutage(resolve)
      service.checkEnsemble('/', service.timeoutMs)
    })
    await Promise.race([running, outage.catch(() => undefined)])
    off()
  }
  return { stop, [Symbol.asyncDispose]: stop }
}

/** Calls a program's listener, unless the session drains or has ended. A drain waits for the call. Never rejects. */
export async function deliver(
  service: OpenService,
  context: ErrorContext,
  call: () => unknown,
): Promise<void> {
  const { jobs, endReason } = service.session
  if (jobs.drained !== undefined || endReason !== undefined) return
  const end = jobs.begin({ name: `a listener of the ${context.kind} ${describe(context.name)}` })
  await service.guard(context, call)
  end()
}

/**
 * Calls `listener` for each event, also while earlier calls run. `stop` waits for them.
 *
 * @param listen Reports events until its signal is aborted.
 */
export function listening<T>(
  service: OpenService,
  context: ErrorContext,
  listener: (event: T) => unknown,
  listen: (emit: (event: T) => void, signal: AbortSignal) => Promise<unknown>,
): Running {
  checkFunction('a listener', listener)
  const calls = new Set<Promise<unknown>>()
  const emit = (event: T): void => {
    const call: Promise<unknown> = deliver(service, context, () => listener(event)).then(() =>
      calls.delete(call),
    )
    calls.add(call)
  }
  return inBackground(service, context, async (signal) => {
    await listen(emit, signal)
    await Promise.all(calls)
  })
}

/** Runs `work` until it resolves, the signal is aborted or the session ends. Never rejects. */
export async function repeat(
  service: OpenService,
  context: ErrorContext,
  signal: AbortSignal,
  work: Work,
): Promise<void> {
  const { session } = service
  for (let delayMs = DELAY_MS; ; delayMs = Math.min(2 * delayMs, DELAY_MS_MAX)) {
    const begunAt = session.clock.mono()
    try {
      return void (await work(signal))
    } catch (error) {
      const isClosed = session.endReason !== undefined && codeOf(error) === 'SESSION_CLOSED'
      if (!isClosed && !isAbort(error, signal)) service.report(error, context)
    }
    if (session.clock.mono() - begunAt >= DELAY_MS_MAX) delayMs = DELAY_MS
    try {
      await sleep(session, delayMs, signal)
    } catch {
      return
    }
  }
}

/** A recipe drops the error of a job that it has stopped. The returned job reports such an error. */
export function reportingAfterAbort<Run extends { readonly held: boolean }>(
  service: OpenService,
  context: ErrorContext,
  job: (signal: AbortSignal, run: Run) => unknown,
): (signal: AbortSignal, run: Run) => Promise<void> {
  return async (signal, run) => {
    try {
      await job(signal, run)
    } catch (error) {
      if (run.held && !signal.aborted) throw error
      if (!isAbort(error, signal)) service.report(error, context)
      // A schedule records the error.
      if (signal.aborted) throw error
    }
  }
}

/** True if the work has thrown only because it was told to stop. */
function isAbort(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted) return false
  return error === signal.reason || (isError(error) && error.name === 'AbortError')
}

/** @param end Called at the moment of the abort. */
export function untilAborted(signal: AbortSignal, end?: () => unknown): Promise<unknown> {
  return new Promise((resolve) =>
    signal.aborted ? resolve(end?.()) : onAbort(signal, () => resolve(end?.())),
  )
}
