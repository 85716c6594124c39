/**
 * The metrics of cron schedules. They come from the schedules' znodes, so every process reports
 * them, also for a run whose own process has died.
 */
import type { Coordinator } from '../app/session/coordinator.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { viewOf } from '../app/view/gateway-sessions.js'
import { joinPath } from '../core/protocol/path.js'
import { contendersAmong } from '../recipes/common/contenders.js'
import { LABEL } from '../recipes/common/znode-names.js'
import { cronOf, parseRecord } from '../recipes/jobs/schedule-record.js'
import type { ScheduleRecord } from '../recipes/jobs/schedule-record.js'
import { fetchSnapshot } from '../recipes/jobs/schedule-state.js'
import { compareText } from './console/znode-report.js'
import type { IsNamed } from './metrics-text.js'
import { escaped, line } from './queue-metrics.js'
import { inSlices } from './slices.js'

export const SCHEDULES = '/schedules'
/** The number of schedules that get their own time series. */
export const NAMED_MAX = 100
const REASONS = ['failed', 'interrupted', 'missed'] as const
const LOST = 'vivarium_schedule_lost_runs_total'
const OVERDUE = 'vivarium_schedule_overdue_seconds'

export interface ScheduleFigures {
  readonly path: string
  readonly lost: ScheduleRecord['lost']
  readonly overdueMs: number
}

/** True if the path may be that of a schedule, in any namespace. */
export function isSchedulePath(path: string): boolean {
  return path.endsWith(SCHEDULES, path.lastIndexOf('/'))
}

/** Reads the replica's local tree, and leaves out the paths that have no schedule. */
export async function readSchedules(
  replica: ReplicaHandle,
  paths: readonly string[],
): Promise<ScheduleFigures[]> {
  const view = viewOf(replica)
  if (view === undefined) return []
  const { znodes } = view.localState.tree
  const all: ScheduleFigures[] = []
  const read = (path: string): void => {
    const data = Buffer.from(znodes.get(path)?.data ?? []).toString()
    // An application may have many other znodes in a folder of that name.
    if (!data.includes('"settled"')) return
    const election = joinPath(path, 'turns')
    const names = znodes.get(election)?.childNames ?? []
    const [owner] = contendersAmong(election, names, [LABEL.candidate])
    const record = parseRecord(data, owner && znodes.get(owner.path)?.czxid)
    all.push(...figuresOf(path, record, view.clock.wall()))
  }
  await inSlices(paths, read, 1)
  return all
}

/** For a client. The result is empty if the path has no schedule. */
export async function fetchSchedule(
  session: Coordinator,
  path: string,
): Promise<ScheduleFigures[]> {
  const { record } = await fetchSnapshot(session, path)
  return figuresOf(path, record, session.clock.wall())
}

function figuresOf(path: string, record: ScheduleRecord, now: number): ScheduleFigures[] {
  const cron = record.settled.ranges.length === 0 ? undefined : cronOf(record)
  if (cron === undefined) return []
  const nextTime = cron.after(record.settled.at(now)?.[1] ?? now)
  return [{ path, lost: record.lost, overdueMs: Math.max(now - nextTime, 0) }]
}

/** The series without the label `schedule` covers the schedules that have none of their own. */
export function scheduleLines(all: readonly ScheduleFigures[], isNamed: IsNamed): string[] {
  if (all.length === 0) return []
  const sorted = all.toSorted((left, right) => compareText(left.path, right.path))
  const named = sorted.filter(({ path }) => isNamed(path)).slice(0, NAMED_MAX)
  const rest = sorted.filter((one) => !named.includes(one))
  const series = named.map((one) => ({
    labels: [`schedule="${escaped(one.path)}"`],
    covered: [one],
  }))
  if (rest.length > 0) series.push({ labels: [], covered: rest })
  return [
    `# HELP ${LOST} Runs of a cron schedule that failed, were interrupted or were missed.`,
    `# TYPE ${LOST} counter`,
    ...series.flatMap(({ labels, covered }) =>
      REASONS.map((reason) => {
        const count = covered.reduce((sum, { lost }) => sum + (lost?.[reason] ?? 0), 0)
        return line(LOST, [...labels, `reason="${reason}"`], count)
      }),
    ),
    `# HELP ${OVERDUE} Time since a run of a cron schedule became due without starting.`,
    `# TYPE ${OVERDUE} gauge`,
    ...series.map(({ labels, covered }) => {
      const ms = covered.reduce((max, { overdueMs }) => Math.max(max, overdueMs), 0)
      return line(OVERDUE, labels, ms / 1000)
    }),
  ]
}
