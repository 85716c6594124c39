/**
 * Warns if one thread starts two singletons, schedules or shard sets with the same name. The two
 * calls would act like two processes with the same job, which is rarely intended.
 */
import { warnOnce } from '../../app/api/warning.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { ThreadUses } from '../locks/thread-uses.js'

interface Call {
  readonly session: Coordinator
  readonly path: string
  readonly stop: AbortSignal
  /** The expression and the time zone of a schedule. */
  readonly times?: string
}

class NamedCalls extends ThreadUses<Call> {}

/** Calls `run`. The name is in use until `run` ends or `stop` is aborted. */
export async function usingName<T>(call: Call, run: () => Promise<T>): Promise<T> {
  const { session, path } = call
  const calls = session.origin.context.of(NamedCalls)
  if (hasDuplicate(calls, call)) {
    warnOnce(
      `this process has started ${path} twice. Two calls with one name count as one job, so only one of them gets each turn. Give each job its own name, or stop the first one`,
    )
  }
  const remove = calls.add(session, path, call)
  try {
    return await run()
  } finally {
    remove()
  }
}

function hasDuplicate(calls: NamedCalls, { session, path, stop, times }: Call): boolean {
  if (stop.aborted) return false
  for (const other of calls.of(session, path) ?? []) {
    // A framework may load a module twice. Each copy then starts the same job in its own session.
    const isCopy = other.session.jobs !== session.jobs && other.times === times
    if (!isCopy && !other.stop.aborted) return true
  }
  return false
}
