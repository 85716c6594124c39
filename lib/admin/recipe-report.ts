/**
 * Reports the holders and the waiting contenders of every lock, election, queue and barrier in the tree. The recipes
 * with the most waiters come first. The search visits all znodes, and yields to the event loop every few ms.
 */
import { codeOf } from '../base/kind.js'
import type { Session } from '../session/session.js'
import { wholeState } from '../session/whole-state.js'
import type { WholeState } from '../session/whole-state.js'
import { Smallest } from './smallest.js'
import type { Query } from './query.js'
import { RecipeGroup } from './recipe-group.js'
import type { Contention } from './recipe-group.js'
import { placeOf } from './recipe-znodes.js'
import type { Contender, RecipeKind } from './recipe-znodes.js'
import { compareText } from './znode-report.js'

export const RECIPE_PARAMETERS: readonly string[] = ['path', 'filter', 'kind', 'contended', 'limit']

const RECIPES_DEFAULT = 100
const RECIPES_MAX = 500
const CONTENDERS_IN_LIST = 10
/** The maximum number of holders, and of waiters, to list when the request asks for one recipe (`path`). */
const CONTENDERS_MAX = 1000
const DATA_UNITS_MAX = 200

export interface ContenderReport {
  readonly znode: string
  readonly role?: 'reader' | 'writer' | 'item'
  /** The owner's session. Missing for an item of a queue, which has no owner. */
  readonly session?: number
  /** The replica to which the session is connected. */
  readonly member?: number
  /** The fencing token. */
  readonly token: number
  /** The time at which the znode was created, in ms since 1970. */
  readonly since: number
  /** For the leader of an election recipe: the data of its znode, truncated to 200 characters. */
  readonly data?: string
}

export interface RecipeReport {
  readonly kind: RecipeKind
  readonly path: string
  readonly permits?: number
  readonly holding: number
  readonly waiting: number
  /** The current holders. A long list is truncated. */
  readonly holders: readonly ContenderReport[]
  /** The first waiters, in the order of their turns. */
  readonly waiters: readonly ContenderReport[]
}

export interface RecipesReport {
  /** The number of recipes that match the request, even if not all are listed. */
  readonly total: number
  readonly recipes: readonly RecipeReport[]
}

interface Found {
  readonly group: RecipeGroup
  readonly contention: Contention
  readonly data: string
}

/**
 * @throws TypeError (`BAD_ARGUMENTS`) for an invalid parameter.
 * @throws ZooKeeperError if the session cannot read, for example because it has ended.
 */
export async function recipesReport(session: Session, query: Query): Promise<RecipesReport> {
  const path = query.text('path')
  const filter = query.text('filter') ?? ''
  const kind = query.text('kind')
  const contendedOnly = query.integer('contended', 0, 0, 1) === 1
  const limit = query.integer('limit', RECIPES_DEFAULT, 1, RECIPES_MAX)
  // This call throws if the session has ended.
  session.existsSync('/')
  const state = wholeState(session.replica)
  const groups = await groupsOf(state, path === undefined ? CONTENDERS_IN_LIST : CONTENDERS_MAX, {
    isWanted: (its) => (path === undefined ? its.includes(filter) : its === path),
    kind,
  })
  const found = new Smallest<Found>(limit, mostWanted)
  let total = 0
  await inSlices(groups, (group) => {
    const data = dataOf(session, group.path)
    if (data === undefined) return
    const round = group.kind === 'doubleBarrier' ? roundOf(session, group.path) : []
    const contention = group.contention(state.znodes, data, round)
    if (contention.holding + contention.waiting === 0) return
    if (contendedOnly && contention.waiting === 0) return
    total += 1
    found.add({ group, contention, data })
  })
  return { total, recipes: found.all().map((one) => reportOf(session, state, one)) }
}

async function groupsOf(
  { znodes }: WholeState,
  shown: number,
  wanted: { readonly isWanted: (path: string) => boolean; readonly kind: string | undefined },
): Promise<Iterable<RecipeGroup>> {
  const groups = new Map<string, RecipeGroup>()
  await inSlices(znodes, ([path, znode]) => {
    const place = placeOf(path, znode)
    if (place === undefined || !wanted.isWanted(place.path)) return
    if (wanted.kind !== undefined && place.kind !== wanted.kind) return
    const key = `${place.kind} ${place.path}`
    const group = groups.get(key) ?? new RecipeGroup(place, shown)
    groups.set(key, group)
    group.add(place.contender)
  })
  return groups.values()
}

function mostWanted(left: Found, right: Found): number {
  const difference = right.contention.waiting - left.contention.waiting
  return difference === 0 ? compareText(left.group.path, right.group.path) : difference
}

/** @returns `undefined` if the znode is deleted or the session cannot read it; '' if the data is not UTF-8. */
function dataOf(session: Session, path: string): string | undefined {
  try {
    return session.getDataSync(path, { encoding: 'utf8' }).data
  } catch (error) {
    return codeOf(error) === 'BAD_DATA' ? '' : undefined
  }
}

/** Returns the members that are inside a double barrier. `DoubleBarrier` lists them in the znode `ready`. */
function roundOf(session: Session, path: string): readonly string[] {
  try {
    const { data } = session.getDataSync(`${path === '/' ? '' : path}/ready`, { encoding: 'json' })
    return Array.isArray(data) ? data.filter((name) => typeof name === 'string') : []
  } catch {
    return []
  }
}

function reportOf(
  session: Session,
  state: WholeState,
  { group, contention, data }: Found,
): RecipeReport {
  const { kind, path } = group
  const { holding, waiting, holders, waiters } = contention
  const toReport = (contender: Contender): ContenderReport => contenderReport(state, contender)
  const withData = (contender: Contender): ContenderReport => {
    const said = dataOf(session, contender.znode)?.slice(0, DATA_UNITS_MAX)
    return { ...toReport(contender), ...(said === undefined || said === '' ? {} : { data: said }) }
  }
  return {
    kind,
    path,
    ...(kind === 'semaphore' ? { permits: Number(data) } : {}),
    holding,
    waiting,
    holders: holders.map(kind === 'election' ? withData : toReport),
    waiters: waiters.map(toReport),
  }
}

function contenderReport({ sessions }: WholeState, contender: Contender): ContenderReport {
  const { znode, role, session, czxid: token, ctime: since } = contender
  const member = sessions.get(session)?.origin.replica
  return {
    znode,
    ...(role === undefined ? {} : { role }),
    ...(session === 0 ? {} : { session }),
    ...(member === undefined ? {} : { member }),
    token,
    since,
  }
}

const SLICE_MS = 4
/** `inSlices` checks the elapsed time once per this many items. */
const ITEMS = 256

/**
 * Visits all items of a long collection in short steps. In between, the application's event loop runs. If the
 * collection is a Map or a Set and items are added meanwhile, they may be visited or not.
 */
export async function inSlices<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> {
  let count = 0
  let begun = performance.now()
  for (const item of items) {
    visit(item)
    count += 1
    if (count % ITEMS !== 0 || performance.now() - begun < SLICE_MS) continue
    await new Promise((resolve) => setImmediate(resolve))
    begun = performance.now()
  }
}
