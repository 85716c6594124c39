/**
 * Works out which recipe of `vivarium/recipes` a znode belongs to. Recipes are not registered
 * anywhere, so the console infers them from the names of their znodes, mostly from the *label*: the
 * name without its sequence number. It also recognizes the locks of kazoo, the Python client of
 * ZooKeeper. docs/reference/recipes.md describes the recipes.
 */
import { decodeName } from '../../app/api/names.js'
import { parseContender } from '../../recipes/common/contenders.js'
import { parseUploadName, parseZnodeName } from '../../recipes/log/log-znodes.js'
import { PERMIT_LOGS } from '../../recipes/limits/permit-znodes.js'
import { KAZOO_LABEL, LABEL, MESSAGES } from '../../recipes/common/znode-names.js'
import type { ZnodeEntry } from '../../app/view/whole-state.js'
import { queueOf } from '../queue-paths.js'
import { ignore } from '../../app/api/ignored-errors.js'

export type RecipeKind =
  | 'lock'
  | 'readWriteLock'
  | 'semaphore'
  | 'election'
  | 'queue'
  | 'doubleBarrier'
  | 'simpleLock'
  | 'barrier'
  | 'schedule'
  | 'shards'
  | 'group'
  | 'rateLimiter'
  | 'topic'
  | 'store'

/** One znode of a recipe. It is a holder or a waiting contender. */
export interface Contender {
  readonly znode: string
  readonly name: string
  readonly sequence: number
  readonly role: 'reader' | 'writer' | undefined
  readonly session: number
  readonly czxid: number
  readonly ctime: number
}

/** The recipe that a znode belongs to, and the znode's part in it. */
export interface RecipeZnode {
  readonly kind: RecipeKind
  /** The path with which the recipe was created. */
  readonly path: string
  /** Missing if the znode only shows that the recipe exists. */
  readonly contender?: Contender
  /**
   * kazoo uses one label for locks, write locks and election candidates. `kazooLockZnodes` decides
   * which recipes the znode belongs to.
   */
  readonly isKazooLock?: boolean
}

/**
 * Matches the label (the znode's name without its sequence number) of a double barrier's member.
 * The session id at the start distinguishes it from the label of a member of a `GroupMembership`. A
 * client and a temporary barrier each add a number.
 */
const MEMBER_OF_BARRIER = new RegExp(`^(?:\\d+-){1,3}${LABEL.member}$`)

/**
 * These recipes have fixed paths, which may be below a namespace. The first group is the recipe's
 * path.
 */
const SCHEDULE = /^(.*\/schedules\/[^/]+)$/
const SCHEDULE_CANDIDATE = new RegExp(
  `^(.*/schedules/[^/]+)/turns/[^/]*${LABEL.candidate}\\d{10,}$`,
)
const SHARD = new RegExp(`^(.*/shards/[^/]+)/(?:owners/(\\d+)|members/${LABEL.member}\\d{10,})$`)

const TOPIC_END = `/${MESSAGES}`

const KINDS: readonly (readonly [end: string, kind: RecipeKind, role?: 'reader' | 'writer'])[] = [
  [LABEL.lock, 'lock'],
  [LABEL.candidate, 'election'],
  [LABEL.permit, 'semaphore'],
  [LABEL.reader, 'readWriteLock', 'reader'],
  [LABEL.writer, 'readWriteLock', 'writer'],
  [KAZOO_LABEL.reader, 'readWriteLock', 'reader'],
]

/**
 * Returns the name that a program passed to `shared.queue`, `schedule`, `store` or `limit` for this
 * path; `undefined` for other paths.
 */
export function givenNameOf(path: string): string | undefined {
  const [, name] = /^\/(?:queues|schedules|stores|limits)\/([^/]+)$/.exec(path) ?? []
  try {
    return name && decodeName(name)
  } catch (error) {
    ignore(error, 'decode a name', 'BAD_ARGUMENTS')
    return undefined
  }
}

/** @returns `undefined` if the znode does not belong to a recipe that this file knows. */
export function recipeZnodeOf(path: string, znode: ZnodeEntry): RecipeZnode | undefined {
  const queue = queueOf(path, znode.data)
  if (queue !== undefined) return { kind: 'queue', path: queue }
  // A client's receipts (lib/client/session/receipts.ts) look like simple locks.
  if (znode.owner !== 0 && path.includes('/vivarium-receipt-')) return undefined
  // The records of workers (recipes/queue/working/suspects.ts) look like barriers.
  if (path.startsWith('/zookeeper/crashes/')) return undefined
  const slash = path.lastIndexOf('/')
  if (path.startsWith('store-', slash + 1) || path.startsWith('limits-', slash + 1)) {
    const last = path.slice(slash + 1)
    const kind = (parseZnodeName(last) ?? parseUploadName(last))?.kind
    if (kind !== undefined)
      return { kind: kind === 'store' ? kind : 'rateLimiter', path: path.slice(0, slash) || '/' }
  }
  // Only ephemerals can be contenders. This quick test excludes most znodes.
  if (znode.owner === 0) return persistentZnodeOf(path)
  const name = path.slice(slash + 1)
  const parent = slash === 0 ? '/' : path.slice(0, slash)
  const { owner: session, czxid, ctime } = znode
  const numbered = parseContender(parent, name)
  const sequence = numbered?.sequence ?? czxid
  const contender = { znode: path, name, session, czxid, ctime, role: undefined, sequence }
  return (
    fixedPathZnodeOf(contender) ??
    (numbered === undefined
      ? singleZnodeOf(parent, znode, contender)
      : sequentialZnodeOf(parent, numbered.label, contender))
  )
}

/**
 * Our locks, elections and read-write locks all wait for a kazoo lock at their path. So the kazoo
 * lock is reported as a contender in each of these recipes that exists at the path, or as a plain
 * lock if none does.
 */
export function kazooLockZnodes(
  lock: RecipeZnode,
  exists: (kind: RecipeKind) => boolean,
): readonly RecipeZnode[] {
  const writer = lock.contender && { contender: { ...lock.contender, role: 'writer' as const } }
  const candidates: readonly RecipeZnode[] = [
    lock,
    { ...lock, kind: 'election' },
    { ...lock, kind: 'readWriteLock', ...writer },
  ]
  const found = candidates.filter(({ kind }) => exists(kind))
  return found.length === 0 ? [lock] : found
}

/**
 * Recognizes the persistent znode of a schedule, the messages of a topic, and the log of a rate
 * limiter.
 */
function persistentZnodeOf(path: string): RecipeZnode | undefined {
  if (path.endsWith(TOPIC_END))
    return { kind: 'topic', path: path.slice(0, -TOPIC_END.length) || '/' }
  if (path.includes('/schedules/') && SCHEDULE.test(path)) return { kind: 'schedule', path }
  if (!path.startsWith(`${PERMIT_LOGS}/%2F`)) return undefined
  const own = path
    .slice(PERMIT_LOGS.length + 1)
    .replaceAll('%2F', '/')
    .replaceAll('%25', '%')
  return { kind: 'rateLimiter', path: own }
}

/** Recognizes the ephemerals of schedules and shards. */
function fixedPathZnodeOf(contender: Contender): RecipeZnode | undefined {
  const [, schedule] = SCHEDULE_CANDIDATE.exec(contender.znode) ?? []
  if (schedule !== undefined) return { kind: 'schedule', path: schedule, contender }
  const [, path, shard] = SHARD.exec(contender.znode) ?? []
  if (path === undefined) return undefined
  if (shard === undefined) return { kind: 'shards', path }
  return { kind: 'shards', path, contender: { ...contender, sequence: Number(shard) } }
}

/** Recognizes a sequential ephemeral by its label. */
function sequentialZnodeOf(
  path: string,
  label: string,
  contender: Contender,
): RecipeZnode | undefined {
  if (MEMBER_OF_BARRIER.test(label)) return { kind: 'doubleBarrier', path, contender }
  // An addition to a counter exists only for a moment.
  if (label.endsWith(`-${LABEL.addition}`)) return undefined
  if (label.endsWith(KAZOO_LABEL.lock)) return { kind: 'lock', path, contender, isKazooLock: true }
  const [, kind = 'group', role] = KINDS.find(([end]) => label.endsWith(end)) ?? []
  return { kind, path, contender: { ...contender, role } }
}

/**
 * Recognizes a recipe that is a single ephemeral without children. `SimpleLock` has null as its
 * data, `Barrier` an empty string. An ephemeral of the application may look the same. A barrier
 * without an owner looks like any other znode, and is not recognized. An ephemeral with data looks
 * like the member of a group.
 */
function singleZnodeOf(parent: string, { data }: ZnodeEntry, contender: Contender): RecipeZnode {
  if (data !== undefined && data.length > 0) return { kind: 'group', path: parent, contender }
  return { kind: data === undefined ? 'simpleLock' : 'barrier', path: contender.znode, contender }
}
