/**
 * Quotas limit the number of znodes and the bytes of data in a subtree. As in ZooKeeper, znodes
 * below {@link QUOTA_PATH} set them. The usage is counted as txns are applied. The usage can be
 * recomputed from the znodes, so it is neither stored nor part of the digest.
 *
 * A quota counts its whole subtree, including the top znode. Nested quotas all apply (ZooKeeper
 * checks only the lowest one, and its tools refuse nested ones).
 *
 * @see org.apache.zookeeper.server.DataTree#updateQuotaStat, ZooKeeperServer#checkQuota
 */
import { assert } from '../base/assert.js'
import { QUOTA_RESERVE_BYTES, QUOTA_RESERVE_COUNT } from '../base/limits.js'
import { joinPath, parentOf } from '../protocol/path.js'
import { QUOTA_PATH } from './system-nodes.js'
import type { Znode } from './znode.js'

const PREFIX = `${QUOTA_PATH}/`
const LIMITS = '/zookeeper_limits'
const STATS = '/zookeeper_stats'

/** The number of znodes of a subtree, and the bytes of their data. */
export interface Usage {
  readonly count: number
  readonly bytes: number
}

/** The state of a quota. Objects are replaced, never changed. */
export interface Quota extends Usage {
  readonly limits: QuotaLimits
  /**
   * The part of the usage that the reserve has admitted (protocol/quota-reserve.ts). Whatever
   * shrinks the subtree reduces it. Only the leader counts it, and each new leader begins at zero.
   */
  readonly reserved?: Usage
}

/** The quota that a path had at the savepoint. */
interface Undo {
  readonly path: string
  readonly before: Quota | undefined
}

export class Quotas {
  /** The quotas, keyed by the root path of their subtree. */
  readonly #quotas: Map<string, Quota>
  #undo: Undo[] | undefined = undefined

  constructor(quotas: ReadonlyMap<string, Quota> = new Map()) {
    this.#quotas = new Map(quotas)
  }

  /** The quotas, keyed by the root path of their subtree, in no particular order. */
  get all(): ReadonlyMap<string, Quota> {
    return this.#quotas
  }

  get(path: string): Quota | undefined {
    return this.#quotas.get(path)
  }

  /**
   * Sets a quota's limits from `data` if `path` is its `zookeeper_limits` znode. `usageOf` counts a
   * subtree.
   */
  limit(path: string, data: Uint8Array | undefined, usageOf: (root: string) => Usage): void {
    const root = quotaRoot(path, LIMITS)
    if (root === undefined) return
    const usage = this.#quotas.get(root) ?? usageOf(root)
    this.#set(root, { ...usage, limits: parseLimits(data) ?? NO_LIMITS })
  }

  /** Removes the quota that the deleted znode at `path` had set, if any. */
  unlimit(path: string): void {
    if (this.#quotas.size === 0) return
    const root = quotaRoot(path, LIMITS)
    if (root !== undefined) this.#set(root, undefined)
  }

  /** Adds to the usage of all quotas that contain `path`. */
  count(path: string, count: number, bytes: number): void {
    if (this.#quotas.size === 0) return
    for (const root of this.#rootsAbove(path)) {
      const before = this.#quotas.get(root)
      assert(before !== undefined, 'the root path of a quota must be in the quota table')
      const { limits, reserved } = before
      const after = { limits, count: before.count + count, bytes: before.bytes + bytes }
      const rest = reserved && added(reserved, Math.min(count, 0), Math.min(bytes, 0))
      this.#set(root, rest ? { ...after, reserved: rest } : after)
    }
  }

  /** Paths of the quotas whose hard limits this increase at `path` would exceed. */
  exceeded(path: string, count: number, bytes: number): string[] {
    if (this.#quotas.size === 0) return []
    return this.#rootsAbove(path).filter((root) => {
      const quota = this.#quotas.get(root)
      assert(quota !== undefined, 'the root path of a quota must be in the quota table')
      const { countHardLimit, byteHardLimit } = quota.limits
      if (count !== 0 && countHardLimit >= 0 && quota.count + count > countHardLimit) return true
      return bytes !== 0 && byteHardLimit >= 0 && quota.bytes + bytes > byteHardLimit
    })
  }

  /**
   * Charges the net growth since the savepoint to the reserve of each exceeded quota. The
   * reserve begins at the present usage, which may be far above a limit that was lowered.
   *
   * @returns False if a reserve is too small. The caller must then roll back.
   */
  chargeReserves(): boolean {
    const atSavepoint = new Map(this.#undo?.toReversed().map(({ path, before }) => [path, before]))
    for (const [root, before] of atSavepoint) {
      const after = this.#quotas.get(root)
      if (before === undefined || after === undefined) continue
      const { countHardLimit, byteHardLimit } = after.limits
      const charge = (field: keyof Usage, limit: number): number => {
        const growth = after[field] - before[field]
        return limit >= 0 && after[field] > limit ? growth : Math.min(growth, 0)
      }
      const reserved = added(
        before.reserved ?? { count: 0, bytes: 0 },
        charge('count', countHardLimit),
        charge('bytes', byteHardLimit),
      )
      if (reserved.count > QUOTA_RESERVE_COUNT || reserved.bytes > QUOTA_RESERVE_BYTES) return false
      this.#set(root, { ...after, reserved })
    }
    return true
  }

  /** The changes after this call can be rolled back. */
  setSavepoint(): void {
    this.#undo = []
  }

  releaseSavepoint(): void {
    this.#undo = undefined
  }

  rollbackToSavepoint(): void {
    const undo = this.#undo ?? []
    this.#undo = undefined
    for (const { path, before } of undo.toReversed()) this.#put(path, before)
  }

  #set(path: string, quota: Quota | undefined): void {
    this.#undo?.push({ path, before: this.#quotas.get(path) })
    this.#put(path, quota)
  }

  #put(path: string, quota: Quota | undefined): void {
    if (quota === undefined) this.#quotas.delete(path)
    else this.#quotas.set(path, quota)
  }

  #rootsAbove(path: string): string[] {
    const roots: string[] = []
    for (let root = path; root !== '/'; root = parentOf(root)) {
      if (this.#quotas.has(root)) roots.push(root)
    }
    return roots
  }
}

function added(usage: Usage, count: number, bytes: number): Usage {
  return { count: Math.max(usage.count + count, 0), bytes: Math.max(usage.bytes + bytes, 0) }
}

/** The znodes from which quotas are counted. */
export interface CountedTree {
  readonly quotas: Quotas
  get(path: string): Znode | undefined
}

/**
 * If `path` is the `zookeeper_stats` znode of a quota, returns the quota's current usage as text.
 * Readers get this text instead of the znode's stored data. Returns `undefined` for every other
 * znode.
 */
export function quotaStatsData(tree: CountedTree, path: string): Uint8Array | undefined {
  if (tree.quotas.all.size === 0) return undefined
  const root = quotaRoot(path, STATS)
  const quota = root === undefined ? undefined : tree.quotas.get(root)
  return quota && formatUsage(quota.count, quota.bytes)
}

/**
 * False if `path` is a quota's limits or stats znode, and either the quota is for `/` or `data`
 * cannot be parsed.
 */
export function isQuotaData(path: string, data: Uint8Array | undefined): boolean {
  if (!path.startsWith(PREFIX) || !(path.endsWith(LIMITS) || path.endsWith(STATS))) return true
  if (path.lastIndexOf('/') < PREFIX.length) return false
  return parseLimits(data) !== undefined
}

/**
 * True if `Session.setQuota` has set the quota of `root`. That method leaves the quota's
 * `zookeeper_stats` znode without data, whereas ZooKeeper's tools write data there.
 */
export function isSetBySession(tree: Pick<CountedTree, 'get'>, root: string): boolean {
  const stats = tree.get(QUOTA_PATH + root + STATS)
  return stats !== undefined && stats.data === undefined
}

/** True if `path` is the `zookeeper_limits` znode of a quota. */
export function setsQuota(path: string): boolean {
  return path.startsWith(PREFIX) && quotaRoot(path, LIMITS) !== undefined
}

/** Counts a subtree znode by znode. */
export function countUsage(tree: Pick<CountedTree, 'get'>, root: string): Usage {
  let count = 0
  let bytes = 0
  for (const [, znode] of subtree(tree, root)) {
    count += 1
    bytes += znode.dataLength
  }
  return { count, bytes }
}

/** Counts all quotas of a state from scratch. */
export function countQuotas(tree: Pick<CountedTree, 'get'>): Quotas {
  const quotas = new Quotas()
  for (const [path, { data }] of subtree(tree, QUOTA_PATH)) {
    quotas.limit(path, data, (root) => countUsage(tree, root))
  }
  return quotas
}

function* subtree(
  tree: Pick<CountedTree, 'get'>,
  root: string,
): Generator<readonly [string, Znode]> {
  const waiting = [root]
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    const znode = tree.get(path)
    if (znode === undefined) continue
    yield [path, znode]
    for (const name of znode.children()) waiting.push(joinPath(path, name))
  }
}

/**
 * Maps `/zookeeper/quota/a/b` + `name` to `/a/b`. `undefined` for a path of another form; `/`
 * cannot have a quota.
 */
function quotaRoot(path: string, name: string): string | undefined {
  if (!path.startsWith(PREFIX) || !path.endsWith(name)) return undefined
  const root = path.slice(QUOTA_PATH.length, -name.length)
  return root === '' ? undefined : root
}

/**
 * −1 means no limit. A soft limit is only displayed; a hard limit refuses writes that would exceed
 * it.
 */
export interface QuotaLimits {
  readonly count: number
  readonly bytes: number
  readonly countHardLimit: number
  readonly byteHardLimit: number
}

export const NO_LIMITS: QuotaLimits = Object.freeze({
  count: -1,
  bytes: -1,
  countHardLimit: -1,
  byteHardLimit: -1,
})

/** `parseLimits` rejects a text with more bytes than this. */
const TEXT_BYTES_MAX = 1024

/**
 * Parses the text of ZooKeeper's tools: `count=5,bytes=100`, and for hard limits
 * `count=-1,bytes=-1=;byteHardLimit=100;countHardLimit=5`. The odd `=` makes old parsers ignore the
 * rest. Other pairs, such as `reserve=1`, are ignored.
 *
 * @returns `undefined` if the text is too long or not a list of key=number pairs. Missing data
 *   means no limits.
 * @see org.apache.zookeeper.StatsTrack
 */
export function parseLimits(data: Uint8Array | undefined): QuotaLimits | undefined {
  if (data === undefined || data.length === 0) return NO_LIMITS
  if (data.length > TEXT_BYTES_MAX) return undefined
  const values = new Map<string, number>()
  for (const pair of String.fromCharCode(...data).split(/[,;]+/)) {
    const match = /^([A-Za-z]+)=(-?[0-9]{1,19})?=*$/.exec(pair)
    if (match === null) return undefined
    const [, key = '', value = '-1'] = match
    values.set(key, Number(value))
  }
  const valueOf = (key: keyof QuotaLimits): number => Math.max(-1, values.get(key) ?? -1)
  return {
    count: valueOf('count'),
    bytes: valueOf('bytes'),
    countHardLimit: valueOf('countHardLimit'),
    byteHardLimit: valueOf('byteHardLimit'),
  }
}

/** Formats the usage as ZooKeeper shows it. ASCII. */
export function formatUsage(count: number, bytes: number): Uint8Array {
  const text = `count=${count},bytes=${bytes}`
  return Uint8Array.from(text, (character) => character.charCodeAt(0))
}
