/**
 * `/api/overview`: the queues, schedules, stores and rate limiters for the console's front page,
 * found by one scan of all znodes. Those with the most problems come first.
 */
import type { Session } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import { nameOf } from '../../core/protocol/path.js'
import { StateBudget } from '../../recipes/common/budgets.js'
import { parseUploadName, parseZnodeName } from '../../recipes/log/log-znodes.js'
import { inSlices } from '../slices.js'
import { TreeQueues } from '../tree-queues.js'
import { visibilityFor } from '../visibility.js'
import { OWN_STATE_SHARE } from '../../recipes/store/key-capacity.js'
import { READ_REFUSED, ignore } from '../../app/api/ignored-errors.js'
import { isHitStore } from './hit-stores.js'
import type { Query } from './query.js'
import { healthOf } from './queue-health.js'
import type { QueueHealth } from './queue-health.js'
import { scheduleOf } from './recipe-details.js'
import type { ScheduleReport } from './recipe-details.js'
import { givenNameOf, recipeZnodeOf } from './recipe-znodes.js'
import { Smallest } from './smallest.js'
import { pathMatcher } from './text-match.js'
import { compareText } from './znode-report.js'

const ROWS_MAX = 50
const UNREADABLE = {
  counts: { waiting: 0, running: 0, delayed: 0, dead: 0 },
  isPaused: false,
  lacksWorker: false,
  retrying: 0,
}
/**
 * The `fullness` from which a store is reported as nearly full. It is low because `fullness` is
 * measured on a checkpoint (a snapshot of the store's keys), which is a little smaller than the
 * size that writers compare with the limit.
 */
const NEARLY_FULL = 0.7

export type Problem =
  | 'unreadable'
  | 'dead'
  | 'retrying'
  | 'paused'
  | 'noWorker'
  | 'overdue'
  | 'failed'
  | 'noProcess'
  | 'nearlyFull'

interface Row {
  readonly path: string
  readonly name: string | undefined
  readonly problems: readonly Problem[]
}

interface Rows<T> {
  readonly total: number
  readonly rows: readonly (Row & T)[]
}

export interface OverviewReport {
  readonly queues: Rows<QueueHealth>
  readonly schedules: Rows<ScheduleReport>
  readonly stores: Rows<{ readonly bytes: number; readonly fullness: number }>
  readonly limits: Rows<{ readonly bytes: number }>
}

/**
 * The bytes in all znodes of a store or a rate limiter, and the bytes of each of its checkpoints,
 * by the checkpoint's position.
 */
interface Sizes {
  bytes: number
  readonly checkpoints: Map<number, number>
  /** The chunks of large values. Those that are older than a checkpoint count as a part of it. */
  readonly chunks: { readonly czxid: number; readonly dataLength: number }[]
  checkpointZxid: number
}

interface Scan {
  readonly queues: Set<string>
  readonly schedules: Set<string>
  readonly store: Map<string, Sizes>
  readonly limits: Map<string, Sizes>
}

/**
 * The fields of a row, followed by its problems (`false` is skipped). `undefined` omits the row.
 */
type Described<T> = readonly [fields: T, ...problems: (Problem | false)[]] | undefined

export async function overviewReport(session: Session, query: Query): Promise<OverviewReport> {
  const fitsFilter = pathMatcher(query.text('filter') ?? '')
  // This call throws if the session has ended.
  session.existsSync('/')
  const { znodes } = wholeState(session.replica)
  const queues = new TreeQueues(znodes, () => session.clock.wall(), session)
  const found = await scan(session, queues)
  const rowsOf = async <T>(
    paths: Iterable<string>,
    describe: (path: string) => Promise<Described<T>> | Described<T>,
  ): Promise<Rows<T>> => {
    const first = new Smallest<Row & T>(ROWS_MAX, troubledFirst)
    let total = 0
    await inSlices(
      paths,
      async (path) => {
        const name = givenNameOf(path)
        const stored = name === undefined ? path : nameOf(path)
        if (!fitsFilter(stored) || !isReadable(session, path, paths === found.queues)) return
        const [fields, ...problems] = (await describe(path)) ?? []
        if (fields === undefined) return
        total += 1
        first.add({
          ...fields,
          path,
          name,
          problems: problems.flatMap((one) => (one === false ? [] : [one])),
        })
      },
      1,
    )
    return { total, rows: first.all() }
  }
  return {
    queues: await rowsOf<QueueHealth>(found.queues, async (path) => {
      const survey = await queues.survey(path)
      if (survey === undefined) return [{ ...UNREADABLE, path }, 'unreadable']
      const health = healthOf(session, survey)
      const { counts, isPaused, lacksWorker, retrying, overdue = 0 } = health
      return [
        health,
        counts.dead > 0 && 'dead',
        lacksWorker && 'noWorker',
        overdue > 0 && 'overdue',
        isPaused && 'paused',
        retrying > 0 && 'retrying',
      ]
    }),
    schedules: await rowsOf(found.schedules, async (path) => {
      const schedule = await scheduleOf(session, path)
      if (schedule === undefined) return undefined
      return [schedule, schedule.failures > 0 && 'failed', schedule.processes === 0 && 'noProcess']
    }),
    stores: await rowsOf(found.store.keys(), (path) => {
      const { bytes, checkpoints, chunks, checkpointZxid } = found.store.get(path)!
      const largeBytes = chunks
        .filter(({ czxid }) => czxid < checkpointZxid)
        .reduce((sum, { dataLength }) => sum + dataLength, 0)
      const fullness =
        (Math.max(0, ...checkpoints.values()) + largeBytes) /
        (OWN_STATE_SHARE * StateBudget.of(session).stateLimitBytes)
      return [{ bytes, fullness }, fullness >= NEARLY_FULL && 'nearlyFull']
    }),
    limits: await rowsOf(found.limits.keys(), (path) => [{ bytes: found.limits.get(path)!.bytes }]),
  }
}

async function scan(session: Session, queues: TreeQueues): Promise<Scan> {
  const { znodes } = wholeState(session.replica)
  const found: Scan = {
    queues: new Set(),
    schedules: new Set(),
    store: new Map(),
    limits: new Map(),
  }
  const visibility = visibilityFor(session)
  await inSlices(znodes, ([path, znode]) => {
    if (!visibility.isListed(path)) return
    const name = nameOf(path)
    queues.add(path, znode)
    if (/^\/queues\/[^/]+$/.test(path)) found.queues.add(path)
    const recipe = recipeZnodeOf(path, znode)
    if (recipe === undefined) return
    if (recipe.kind === 'schedule') found.schedules.add(recipe.path)
    const keys = parseZnodeName(name) ?? parseUploadName(name)
    if (keys === undefined || keys.kind === 'queue') return
    const sizes: Sizes = found[keys.kind].get(recipe.path) ?? {
      bytes: 0,
      checkpoints: new Map(),
      chunks: [],
      checkpointZxid: 0,
    }
    found[keys.kind].set(recipe.path, sizes)
    const { czxid, dataLength } = znode.stat
    sizes.bytes += dataLength
    if (keys.role === 'chunk') sizes.chunks.push({ czxid, dataLength })
    if (keys.role === 'head') sizes.checkpointZxid = Math.max(sizes.checkpointZxid, czxid)
    if (keys.role === 'head' || keys.role === 'part')
      sizes.checkpoints.set(keys.position, (sizes.checkpoints.get(keys.position) ?? 0) + dataLength)
  })
  for (const [path, sizes] of found.store) {
    if (!(await isHitStore(session, path))) continue
    found.store.delete(path)
    if (!found.limits.has(path)) found.limits.set(path, sizes)
  }
  // The znode of a worker names its queue, and is not below that queue.
  await inSlices(queues.paths, (path) => {
    if (visibility.isListed(path)) found.queues.add(path)
  })
  return found
}

function troubledFirst(left: Row, right: Row): number {
  return right.problems.length - left.problems.length || compareText(left.path, right.path)
}

/** @param mayBeMissing An empty queue that has a worker has no znode. */
function isReadable(session: Session, path: string, mayBeMissing: boolean): boolean {
  try {
    return session.existsSync(path) !== null || mayBeMissing
  } catch (error) {
    ignore(error, 'read a znode', READ_REFUSED)
    return false
  }
}
