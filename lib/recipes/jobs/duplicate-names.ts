/**
 * Refuses a second singleton, schedule or shard set with the same name in one thread. The two calls
 * would act like two processes with the same job, so one of the functions would never run.
 */
import { badArguments } from '../../app/api/arguments.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { ThreadUses } from '../locks/thread-uses.js'
import type { Cron } from './cron.js'

type Job = (...args: never[]) => unknown

interface NamedJob {
  readonly session: Coordinator
  readonly path: string
  readonly job: Job
  /** The times of a schedule. */
  readonly cron?: Cron
}

interface Call extends NamedJob {
  readonly stop: AbortSignal
}

class NamedCalls extends ThreadUses<Call> {}

const originals = new WeakMap<Job, Job>()

/** Returns `wrapper`, which from now on is compared as the program's function `job`. */
export function standingFor<Wrapper extends Job>(job: Job, wrapper: Wrapper): Wrapper {
  originals.set(wrapper, job)
  return wrapper
}

/**
 * Calls `run`. The name is in use until `run` ends, `stop` is aborted or the session ends.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if the name is in use.
 */
export async function usingName<T>(call: Call, run: () => Promise<T>): Promise<T> {
  const { session, path } = call
  if (!call.stop.aborted) checkNameIsFree(call)
  const remove = session.origin.context.of(NamedCalls).add(session, path, call)
  try {
    return await run()
  } finally {
    remove()
  }
}

/** @throws TypeError (`BAD_ARGUMENTS`) if the name is in use. */
export function checkNameIsFree({ session, path, job, cron }: NamedJob): void {
  for (const other of session.origin.context.of(NamedCalls).of(session, path) ?? []) {
    if (other.stop.aborted || other.session.endReason !== undefined) continue
    const hasSameTimes =
      other.cron?.expression === cron?.expression && other.cron?.timeZone === cron?.timeZone
    // A framework may load a module twice. Each copy then starts the same job in its own session.
    if (other.session.jobs !== session.jobs && hasSameTimes && textOf(other.job) === textOf(job))
      continue
    throw badArguments(
      `this process has already started ${path}. Give each job its own name, or stop the first one. For hot reloads, pass the option 'replace' to open or join`,
    )
  }
}

/** Bound functions have the same text, and differ only in their names. */
function textOf(job: Job): string {
  const original = originals.get(job) ?? job
  return `${original.name} ${String(original)}`
}
