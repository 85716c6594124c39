/**
 * Sets and removes quotas as ZooKeeper's tools do: by znodes below `/zookeeper/quota`.
 * core/tree/quotas.ts counts the usage and enforces the limits.
 *
 * Each change is one multi. It also writes `/zookeeper/quota` itself, on condition that its version
 * is still the one that was read. So if two sessions set quotas at the same time, one of the multis
 * fails and is repeated.
 */
import { MULTI_OPERATIONS_MAX, PATH_BYTES_MAX } from '../../../core/base/limits.js'
import { assert } from '../../../core/base/assert.js'
import { parentOf } from '../../../core/protocol/path.js'
import type { Operation } from '../../../core/protocol/request.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { NO_LIMITS, parseLimits } from '../../../core/tree/quotas.js'
import { QUOTA_PATH } from '../../../core/tree/system-nodes.js'
import type { Znode } from '../../../core/tree/znode.js'
import { badArguments, checkOptions, describe } from '../../api/arguments.js'
import { namesOf } from '../../../core/base/option-set.js'
import type { OptionSet } from '../../../core/base/option-set.js'
import { nothing } from '../../api/outcome.js'
import { refusalError } from '../../api/refusal.js'
import { Namespace } from './namespace.js'

/**
 * The limits of a subtree, for `setQuota`. A soft limit is only displayed. A hard limit rejects
 * every write that would exceed it with `QUOTA_EXCEEDED`, except the few with which workers empty a
 * queue. Each limit is a non-negative integer, or −1 to remove it. An omitted limit keeps its
 * value.
 */
export interface QuotaLimits {
  /** Soft limit on the number of znodes, including the znode with the quota. It is not enforced. */
  readonly count?: number | undefined
  /** Soft limit on the bytes of data in the subtree. It is not enforced. */
  readonly bytes?: number | undefined
  /**
   * Hard limit on the number of znodes, including the znode with the quota. Writes beyond it reject
   * with `QUOTA_EXCEEDED`.
   */
  readonly hardCount?: number | undefined
  /**
   * Hard limit on the bytes of data in the subtree. Writes beyond it reject with `QUOTA_EXCEEDED`.
   */
  readonly hardBytes?: number | undefined
}

/** The result of `getQuota`: the limits that are set, and the current usage. */
export interface Quota extends QuotaLimits {
  /** The current usage of the subtree. */
  readonly used: {
    /** The number of znodes, including the znode with the quota. */
    readonly count: number
    /** The bytes of data of these znodes. */
    readonly bytes: number
  }
}

/** The znodes below `/zookeeper/quota`, as far as they concern one path. */
export interface QuotaZnodes {
  get(path: string): Pick<Znode, 'data' | 'version' | 'numChildren'> | undefined
  /** The paths that have a quota. */
  readonly roots: Iterable<string>
}

/** @param at The path whose quota will change, in the whole tree. */
export type ReadQuotas = (whole: Namespace, at: string) => QuotaZnodes | Promise<QuotaZnodes>

const fromLocalTree: ReadQuotas = ({ core }) => {
  if (core.syncRefusal !== undefined) throw refusalError(core.syncRefusal)
  const { tree } = core.localState
  return { get: (path) => tree.get(path), roots: tree.quotas.all.keys() }
}

const OPTIONS: OptionSet<QuotaLimits> = {
  count: true,
  bytes: true,
  hardCount: true,
  hardBytes: true,
}
const NAMES = namesOf(OPTIONS)
const FIELDS = {
  count: 'count',
  bytes: 'bytes',
  hardCount: 'countHardLimit',
  hardBytes: 'byteHardLimit',
} as const
const RESERVED = '/zookeeper'
/** Codes of errors that can result from a concurrent change of quotas. */
const RACES: ReadonlySet<string> = new Set(['BAD_VERSION', 'NODE_EXISTS', 'NO_NODE', 'NOT_EMPTY'])

/** Sets the given limits and keeps the others. −1 removes a limit. */
export async function setQuota(
  namespace: Namespace,
  path: string,
  limits: QuotaLimits,
  signal: AbortSignal | undefined,
  read: ReadQuotas = fromLocalTree,
): Promise<void> {
  const at = toQuotaTarget(namespace, path)
  const given = checkLimits(limits)
  checkQuotaPath(at)
  await commit(namespace, path, signal, read, (tree) => {
    refuseNested(tree, at, path)
    return [{ kind: 'check', path: at, version: -1 }, ...settingOf(tree, at, given)]
  })
}

export function getQuota(namespace: Namespace, path: string): () => Quota | undefined {
  const at = namespace.toTreePath(path)
  return () => {
    const quota = namespace.core.localState.tree.quotas.get(at)
    if (quota === undefined) return undefined
    const { limits, count, bytes } = quota
    return { ...shownLimits(limits), used: { count, bytes } }
  }
}

/** Returns the limits that the data of a `zookeeper_limits` znode sets. */
export function limitsOfData(data: Uint8Array | undefined): QuotaLimits {
  return shownLimits(parseLimits(data) ?? NO_LIMITS)
}

/** Returns the data of a `zookeeper_limits` znode. */
export function dataOfLimits(limits: QuotaLimits): Uint8Array {
  const { count = -1, bytes = -1, hardCount = -1, hardBytes = -1 } = limits
  return Buffer.from(
    `count=${count},bytes=${bytes}=;byteHardLimit=${hardBytes};countHardLimit=${hardCount}`,
  )
}

function shownLimits(limits: typeof NO_LIMITS): QuotaLimits {
  const shown: { -readonly [Name in keyof QuotaLimits]: QuotaLimits[Name] } = {}
  for (const name of NAMES) if (limits[FIELDS[name]] >= 0) shown[name] = limits[FIELDS[name]]
  return shown
}

/** @throws ZooKeeperError `NO_NODE` if the znode has no quota. */
export async function removeQuota(
  namespace: Namespace,
  path: string,
  signal: AbortSignal | undefined,
  read: ReadQuotas = fromLocalTree,
): Promise<void> {
  const at = namespace.toTreePath(path)
  // The sync is needed because this replica may not know a new quota yet.
  await namespace.submit({ kind: 'sync' }, signal, nothing)
  await commit(namespace, path, signal, read, (tree) => {
    if (tree.get(limitsPath(at)) !== undefined) return removalOf(tree, at)
    throw new ZooKeeperError('NO_NODE', `${path} has no quota`, { path })
  })
}

/**
 * Calls `plan` on the quotas' znodes and sends the operations as one multi. Tries again if a
 * concurrent change of quotas makes the multi fail. That change is applied here before the failure
 * is reported, so the next plan sees it.
 *
 * @throws ZooKeeperError with the code of the failed operation, unless a concurrent change caused
 *   the failure.
 */
async function commit(
  namespace: Namespace,
  path: string,
  signal: AbortSignal | undefined,
  read: ReadQuotas,
  plan: (tree: QuotaZnodes) => Operation[],
): Promise<void> {
  const whole = new Namespace(namespace.target, '', namespace.isPatient)
  for (;;) {
    const reading = read(whole, namespace.toTreePath(path))
    // A replica sends its multi before the call returns, so the multi keeps its place among the
    // session's requests.
    const tree = 'roots' in reading ? reading : await reading
    const operations = [...plan(tree), guard(tree)]
    // A replica cannot decode a longer multi. A client's server decides for itself.
    if (read === fromLocalTree && operations.length > MULTI_OPERATIONS_MAX)
      throw badArguments(
        `a quota may need at most ${MULTI_OPERATIONS_MAX} operations, not ${operations.length}: its path has too many components`,
      )
    try {
      return await whole.submit({ kind: 'multi', operations }, signal, nothing)
    } catch (error) {
      if (!(error instanceof ZooKeeperError) || error.index === undefined) throw error
      const { code, index } = error
      if (index > 0 && RACES.has(code)) continue
      if (index === 0 && operations[0]?.kind !== 'check' && RACES.has(code)) continue
      throw new ZooKeeperError(code, `the quota of ${path} could not be changed: ${code}`, {
        path,
        cause: error,
      })
    }
  }
}

/**
 * Returns an operation that makes the multi fail if another session has changed a quota since
 * `tree` was read.
 */
function guard(tree: QuotaZnodes): Operation {
  const znode = tree.get(QUOTA_PATH)
  assert(znode !== undefined, '/zookeeper/quota must exist')
  return { kind: 'setData', path: QUOTA_PATH, data: znode.data, version: znode.version }
}

function settingOf(tree: QuotaZnodes, at: string, given: QuotaLimits): Operation[] {
  const limits = { ...limitsOfData(tree.get(limitsPath(at))?.data) }
  for (const name of NAMES) limits[name] = given[name] ?? limits[name]
  const data = dataOfLimits(limits)
  const operations: Operation[] = missing(tree, QUOTA_PATH + at).map((path) =>
    create(path, undefined),
  )
  const path = limitsPath(at)
  if (tree.get(path) === undefined) operations.push(create(path, data))
  else operations.push({ kind: 'setData', path, data, version: -1 })
  const stats = tree.get(statsPath(at))
  // Leave `zookeeper_stats` without data, whereas ZooKeeper's tools write data there. The leader
  // then enforces this quota even for requests marked `QUOTA_EXEMPT` (isSetBySession in
  // core/tree/quotas.ts).
  if (stats === undefined) operations.push(create(statsPath(at), undefined))
  else if (stats.data !== undefined)
    operations.push({ kind: 'setData', path: statsPath(at), data: undefined, version: -1 })
  return operations
}

/**
 * Returns the operations that delete the quota's znodes, and any ancestors below `/zookeeper/quota`
 * left empty.
 */
function removalOf(tree: QuotaZnodes, at: string): Operation[] {
  const operations: Operation[] = [remove(limitsPath(at))]
  if (tree.get(statsPath(at)) !== undefined) operations.push(remove(statsPath(at)))
  let left = (tree.get(QUOTA_PATH + at)?.numChildren ?? 0) - operations.length
  for (let path = QUOTA_PATH + at; path !== QUOTA_PATH && left === 0;) {
    // The guard must still fit into the multi. The remaining ancestors are empty, and limit
    // nothing.
    if (operations.length === MULTI_OPERATIONS_MAX - 1) break
    operations.push(remove(path))
    path = parentOf(path)
    left = (tree.get(path)?.numChildren ?? 0) - 1
  }
  return operations
}

/**
 * ZooKeeper checks only the quota of a znode's nearest ancestor that has one, so quotas must not be
 * nested.
 */
function refuseNested(tree: QuotaZnodes, at: string, path: string): void {
  for (const other of tree.roots) {
    if (!other.startsWith(`${at}/`) && !at.startsWith(`${other}/`)) continue
    const message = `${path} cannot have a quota: it would be nested with that of ${other}`
    throw new ZooKeeperError('BAD_ARGUMENTS', message, { path })
  }
}

/** Returns the missing znodes from the top down to `path`. */
function missing(tree: QuotaZnodes, path: string): string[] {
  const paths: string[] = []
  for (let at = path; tree.get(at) === undefined; at = parentOf(at)) paths.unshift(at)
  return paths
}

function create(path: string, data: Uint8Array | undefined): Operation {
  return { kind: 'create', path, data, ephemeral: false, sequential: false }
}

function remove(path: string): Operation {
  return { kind: 'delete', path, version: -1 }
}

export function limitsPath(at: string): string {
  return `${QUOTA_PATH}${at}/zookeeper_limits`
}

export function statsPath(at: string): string {
  return `${QUOTA_PATH}${at}/zookeeper_stats`
}

function toQuotaTarget(namespace: Namespace, path: string): string {
  const at = namespace.toTreePath(path)
  if (at !== '/' && at !== RESERVED && !at.startsWith(`${RESERVED}/`)) return at
  throw badArguments(
    `${path} cannot have a quota: quotas are not allowed on the root or in ${RESERVED}`,
  )
}

/** The znodes of a quota have longer paths than the znode that it limits. */
function checkQuotaPath(at: string): void {
  const bytesMax = PATH_BYTES_MAX - Buffer.byteLength(limitsPath(''))
  const bytes = Buffer.byteLength(at)
  if (bytes > bytesMax)
    throw badArguments(`a path with a quota may have at most ${bytesMax} bytes, not ${bytes}`)
}

function checkLimits(limits: unknown): QuotaLimits {
  if (typeof limits !== 'object' || limits === null) {
    throw badArguments(`a quota must be an object, not ${describe(limits)}`)
  }
  checkOptions<QuotaLimits>(limits, OPTIONS)
  const given: { readonly [Name in keyof QuotaLimits]?: unknown } = limits
  for (const name of NAMES) {
    const value = given[name]
    if (value === undefined) continue
    if (Number.isSafeInteger(value) && Number(value) >= -1) continue
    throw badArguments(
      `option '${name}' must be a non-negative integer, or −1 for no limit, not ${describe(value)}`,
    )
  }
  if (NAMES.some((name) => given[name] !== undefined)) return { ...limits }
  throw badArguments(`a quota needs at least one of ${NAMES.join(', ')}`)
}
