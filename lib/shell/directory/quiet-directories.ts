/**
 * Tells with one system call for each directory that none of its files was created, deleted or
 * replaced, because each of these changes the directory's `ctime`.
 */
import { readdirSync, statSync, statfsSync } from 'node:fs'
import type { Stats } from 'node:fs'
import { Log } from '../logging/log.js'
import { HAS_PROC } from '../platform/system.js'
import { FILE_SYSTEMS } from './published-zxid.js'

const log = new Log('slots')

const XFS = 0x58_46_53_42
/** Two changes within the resolution of `ctime`, which can be a second, get the same time. */
const SETTLE_MS = 1200
/** Changes of a file's contents and new mounts leave `ctime` alone. They wait at most this long. */
const TRUSTED_MS = 10_000

export class QuietDirectories {
  readonly #paths: readonly string[]
  readonly #stats: (Stats | undefined)[] = []
  #changedAt = 0
  #trustedUntil = -Infinity

  constructor(paths: readonly string[]) {
    this.#paths = paths
  }

  /** True if nothing has changed since `trust`. Call it before each examination of the files. */
  check(now: number): boolean {
    for (let at = 0; at < this.#paths.length; at++) {
      const stats = statsOf(this.#paths[at]!)
      if (isSame(stats, this.#stats[at])) continue
      this.#stats[at] = stats
      this.#changedAt = now
      this.#trustedUntil = -Infinity
    }
    return now < this.#trustedUntil
  }

  /**
   * Call this if the examination after `check` has found all files.
   *
   * @param now  The time of that `check`.
   * @param ownDir  The examined directory, to which the first path must still lead.
   */
  trust(now: number, ownDir: string): void {
    if (now - this.#changedAt < SETTLE_MS || !this.#paths.every(showsAllChanges)) return
    if (isSame(statsOf(ownDir), this.#stats[0])) this.#trustedUntil = now + TRUSTED_MS
  }
}

function isSame(one: Stats | undefined, other: Stats | undefined): boolean {
  if (one === undefined || other === undefined) return false
  return one.ctimeMs === other.ctimeMs && one.ino === other.ino && one.dev === other.dev
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch (error) {
    log.failure(error, '%s cannot be examined', path)
    return undefined
  }
}

/**
 * Network file systems may not update `ctime`, and the target of a link is in another directory.
 */
function showsAllChanges(path: string): boolean {
  if (!HAS_PROC) return false
  try {
    const { type } = statfsSync(path)
    if (!FILE_SYSTEMS.has(type) && type !== XFS) return false
    return !readdirSync(path, { withFileTypes: true }).some((entry) => entry.isSymbolicLink())
  } catch (error) {
    log.failure(error, '%s cannot be examined', path)
    return false
  }
}
