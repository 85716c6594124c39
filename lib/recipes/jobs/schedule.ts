/**
 * A job that runs at the times of a cron expression, each time in only one of the processes.
 *
 * The znode `/schedules/<name>` stores the expression and the "settled" times: the scheduled times whose run has been
 * started or skipped. One process is elected to run the job; it "has the turn". That process records a time as settled
 * before it starts the job. The write succeeds only if the znode is still as it was read, so no time is
 * settled twice.
 */
import { explain } from '../../core/base/explanation.js'
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import { badArguments, checkFunction, checkOptions, describe } from '../../app/api/arguments.js'
import { warn } from '../../app/api/warning.js'
import type { AnySession, DefaultSession } from '../../app/session/any-session.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { fetchTexts } from '../common/reads.js'
import { replaceData } from '../common/requests.js'
import { Cron } from './cron.js'
import { stepOf, SettledTimes } from './settled-times.js'
import { endless } from '../common/endings.js'
import { inSessions } from '../common/session-life.js'
import { checkJob, runInTurn } from './singleton.js'
import type { SingletonRun, Turn } from './singleton.js'
import { usingName } from './twins.js'
import { dateOf } from '../common/date.js'
import { sleep } from '../common/wait-for.js'
import { withReserve } from '../common/reserve.js'

/**
 * With the option `missed: 'skip'`, a run may begin this long after its scheduled time. If the process that runs the
 * schedule dies, another process may need that long to take over.
 */
const LATE_MS_MAX = 60_000
/**
 * The longest sleep. It is short because the wall clock may be changed meanwhile, and because a timer cannot wait for
 * longer than 24 days.
 */
const SLEEP_MS_MAX = 60_000
/** Delay before a failed read is repeated. Reads fail while a diverged replica is being repaired. */
const REPAIR_MS = 100

export type MissedRuns = 'once' | 'skip'

export interface ScheduleOptions<S extends Coordinator = DefaultSession> {
  /** Ends the schedule in this process. `schedule` rejects with `signal.reason` once no job runs any more. */
  readonly signal?: AbortSignal | undefined
  /** The IANA name of the time zone of the expression, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string | undefined
  /**
   * What happens to missed times. A time is missed if no process could begin its run, or if the run before had not
   * ended.
   *
   * - `once`, the default: there is one run for all missed times, as soon as possible. Its `time` is the latest of
   *   them.
   * - `skip`: they get no run. A run begins at most a minute late, for example after the death of a process.
   */
  readonly missed?: MissedRuns | undefined
  /** Called with the error if a run throws. The schedule continues. Default: `process.emitWarning`. */
  readonly onError?: ((error: unknown, run: ScheduledRun<S>) => void) | undefined
}

export interface ScheduledRun<S extends Coordinator = DefaultSession> extends SingletonRun<S> {
  /** The time for which this run was scheduled. No two runs have the same `time`. */
  readonly time: Date
}

/** @param signal Aborted when this process loses the right to run the job, before another process can start a run. */
export type ScheduledJob<S extends Coordinator = DefaultSession> = (
  signal: AbortSignal,
  run: ScheduledRun<S>,
) => unknown

/**
 * Runs `job` at each time of the cron expression, in exactly one of the processes that call this with the same name. If
 * that process dies, another one takes over. When the session expires, the schedule continues in the next one.
 *
 * Each time has at most one run. If the process dies during a run, the run is not repeated. Runs do not overlap, unless
 * a job ignores its signal.
 *
 * @param name One component of a path: the state is in `/schedules/<name>`.
 * @param expression A cron expression with five fields, or with six if the first gives the seconds.
 * @throws `signal.reason` if the signal is aborted.
 * @throws ZooKeeperError `SESSION_CLOSED` if the session is closed, or `REPLICA_FAILED` if its replica fails.
 */
export function schedule<S extends AnySession<S> = DefaultSession>(
  session: S,
  name: string,
  expression: string,
  job: ScheduledJob<S>,
  options?: ScheduleOptions<S>,
): Promise<never>
/** `Parameters` and `bind` see only this signature. There the job gets a `Session`. */
export function schedule<S extends AnySession<S> = DefaultSession>(
  session: S,
  name: string,
  expression: string,
  job: ScheduledJob,
  options?: ScheduleOptions,
): Promise<never>
export function schedule<S extends Coordinator = DefaultSession>(
  session: S,
  name: string,
  expression: string,
  job: ScheduledJob<S>,
  options?: ScheduleOptions<S>,
): Promise<never> {
  return endless(session, `the schedule ${describe(name)}`, options?.signal, async (stop) => {
    const checked = checkSchedule(session, name, expression, job, options)
    const { cron } = checked
    for (const warning of cron.warnings) warn(`the schedule ${describe(name)}: ${warning}`)
    const path = `/schedules/${name}`
    const plan = { path, ...checked }
    const times = `${cron.expression} ${cron.timeZone}`
    return usingName({ session, path, stop, times }, async () => {
      if (!session.hasWholeTree) await createState(session, path, stop)
      return runInTurn(session, `${path}/turns`, (ending, turn) => follow(plan, ending, turn), {
        stop,
        resume: true,
      })
    })
  })
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument of `schedule` is invalid. */
export function checkSchedule<S extends Coordinator>(
  session: S,
  name: string,
  expression: string,
  job: ScheduledJob<S>,
  options: ScheduleOptions<S> | undefined,
): Omit<Plan, 'path'> {
  checkOptions(options, ['signal', 'timeZone', 'missed', 'onError'])
  const { signal, timeZone = 'UTC', missed = 'once', onError = warnOfFailure } = options ?? {}
  checkJob("a schedule's name", name, job)
  if (missed !== 'once' && missed !== 'skip') {
    throw badArguments(`option 'missed' must be 'once' or 'skip', not ${describe(missed)}`)
  }
  checkFunction("option 'onError'", onError)
  const cron = new Cron(expression, timeZone, session.clock.wall())
  return { cron, job, missed, onError, signal } as Omit<Plan, 'path'>
}

/** The election would create the znode as a container. Apache ZooKeeper deletes an empty one, although it has data. */
async function createState(given: Coordinator, path: string, signal: AbortSignal): Promise<void> {
  await inSessions(given, { signal, resume: true }, async ({ patient }) => {
    if ((await patient.exists(path, { signal })) === null)
      await patient.createPath(path, '', { signal })
  }).catch((error: unknown) => {
    // In a full state the election creates a scaffold, which stays once it has data.
    if (codeOf(error) === 'QUOTA_EXCEEDED' && !given.origin.isZooKeeper()) return
    throw signal.aborted ? signal.reason : error
  })
}

interface Plan {
  readonly path: string
  readonly cron: Cron
  readonly job: ScheduledJob<Coordinator>
  readonly missed: MissedRuns
  readonly onError: (error: unknown, run: ScheduledRun<Coordinator>) => void
  /** The caller's signal. */
  readonly signal: AbortSignal | undefined
}

/**
 * Runs the job at the scheduled times while this process is elected to do so. Never resolves. Rejects with
 * `signal.reason` if the process loses that role.
 */
async function follow(plan: Plan, signal: AbortSignal, turn: Turn): Promise<never> {
  const { path, cron, missed } = plan
  const { session } = turn
  /** The wall-clock time at which the latest run of this process ended. */
  let busyUntil = -Infinity
  for (;;) {
    signal.throwIfAborted()
    const [found] = await fetchTexts(session, [path], signal).catch(unlessRepairing)
    if (found === undefined) {
      await sleep(session, REPAIR_MS, signal)
      continue
    }
    const now = session.clock.wall()
    const { settled, former } = stateIn(found.data, cron)
    const step = stepOf(cron, former, settled, now)
    if ('wakeAt' in step) {
      await sleep(session, Math.min(step.wakeAt - now, SLEEP_MS_MAX), signal)
      continue
    }
    const { time, settledUntil } = step
    const next = settled.with(settledUntil, (ms) => cron.after(ms))
    const written = await withReserve(path, (reserving) =>
      replaceData(session, path, stateOf(cron, next), found.stat, undefined, reserving),
    )
    const token = written?.mzxid
    if (token === undefined || time === undefined) continue
    // True if the previous run was still in progress at `time`. A `busyUntil` later than `now` is ignored, because it
    // means that the clock was set back.
    const wasBusy = time <= busyUntil && busyUntil <= now
    if (missed === 'skip' && (wasBusy || now - time > LATE_MS_MAX)) continue
    await run(plan, turn, { time, token })
    busyUntil = session.clock.wall()
  }
}

/**
 * Runs the job for a time that is settled. So it also runs during a drain: no other process would make up for it. A
 * drain lets the job finish, and does not abort its signal.
 */
async function run(
  { job, onError, signal: given }: Plan,
  turn: Turn,
  { time, token }: { readonly time: number; readonly token: number },
): Promise<void> {
  given?.throwIfAborted()
  if (!turn.held) return
  const ending = new AbortController()
  const { signal } = ending
  const stops = [turn.lost, given].map((one) => one && onAbort(one, () => ending.abort(one.reason)))
  const thisRun = {
    time: dateOf(time),
    token,
    session: turn.session,
    get held() {
      return turn.held
    },
  }
  try {
    await job(signal, thisRun)
  } catch (error) {
    // Ignore an error after an abort, because throwing is a normal way for an aborted job to stop.
    if (!signal.aborted) onError(error, thisRun)
  } finally {
    for (const stop of stops) stop?.()
  }
}

function warnOfFailure(error: unknown, { time }: ScheduledRun<Coordinator>): void {
  warn(`the scheduled run of ${time.toISOString()} has failed: ${explain(error)}`)
}

interface State {
  readonly settled: SettledTimes
  /** The expression with which the state was written. It is the plan's own object if nothing has changed. */
  readonly former: Cron | undefined
}

function stateOf({ expression, timeZone }: Cron, settled: SettledTimes): string {
  return JSON.stringify({ expression, timeZone, settled })
}

/** If the znode was read from a stale tree, the next write fails with `BAD_VERSION`. By then that tree has caught up. */
function stateIn(data: string, cron: Cron): State {
  const fields = fieldsIn(data)
  const settled = SettledTimes.from(fields['settled'])
  const former = data === stateOf(cron, settled) ? cron : cronIn(fields)
  return { settled, former }
}

/** Returns `undefined` if the state has no valid expression. */
function cronIn({ expression, timeZone }: Partial<Record<string, unknown>>): Cron | undefined {
  try {
    return new Cron(expression, timeZone)
  } catch {
    return undefined
  }
}

function fieldsIn(data: string): Partial<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(data) as object | null) }
  } catch {
    return {}
  }
}

function unlessRepairing(error: unknown): [] {
  if (codeOf(error) !== 'CONNECTION_LOSS') throw error
  return []
}
