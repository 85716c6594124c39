/**
 * Parses and orders the contenders of a wait queue.
 *
 * Locks, semaphores and elections each have a wait queue: a parent znode with one ephemeral
 * sequential child, a "contender", for each holder and each waiting call. The sequence numbers give
 * the order, and each recipe decides which contenders may proceed. contender-znodes.ts creates and
 * deletes the znodes, and ../locks/waiting.ts does the waiting.
 */
import { joinPath } from '../../core/protocol/path.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { KAZOO_LABEL, LABEL } from './znode-names.js'

/** A sequential create appends at least 10 digits, and more in a parent that had many children. */
const NUMBERED = /^(.*?)(\d{10,})$/

/**
 * Matches an exhausted sequence number. Apache ZooKeeper counts in 32 bits, and then repeats its
 * greatest number or gives negative ones.
 */
export const LAST_NUMBER: RegExp = /^(2147483647|-\d+)$/

/**
 * Returns labels that also match contenders with negative sequence numbers, whose sign is parsed as
 * a part of the label.
 */
export function withAnyNumber(label: string): readonly string[] {
  return [label, `${label}-`]
}

/** The contenders that the recipe `Lock` and the command `vivarium lock` wait for. */
export const LOCK_LABELS: readonly string[] = [LABEL.lock, KAZOO_LABEL.lock]

export interface Contender {
  readonly path: string
  readonly name: string
  /**
   * The part of the name before the sequence number. Clients of other libraries put a prefix of
   * their own in front.
   */
  readonly label: string
  /**
   * A JavaScript number is exact here, because a parent has fewer than 2⁵³ children in its life.
   */
  readonly sequence: number
}

/** @returns `undefined` if the name has no sequence number. Then the znode is not a contender. */
export function parseContender(parent: string, name: string): Contender | undefined {
  const [, label, digits] = NUMBERED.exec(name) ?? []
  if (label === undefined || digits === undefined) return undefined
  return { path: joinPath(parent, name), name, label, sequence: Number(digits) }
}

export function isLabelled({ label }: Contender, labels: readonly string[]): boolean {
  return labels.some((ending) => label.endsWith(ending))
}

/**
 * Returns the contenders in this process's copy of the tree, in the order of their arrival. If a
 * process sees its own znode, it also sees every earlier contender that still exists.
 *
 * @param labels Endings of the labels of the contenders to count. The parent may also have znodes
 *   of other recipes and of the application.
 * @throws ZooKeeperError `NO_NODE` if the parent is missing.
 * @throws ZooKeeperError `CONNECTION_LOSS` while a diverged replica is being repaired.
 * @throws The error that ended the session, if it has ended.
 */
export function contendersOf(
  session: Coordinator,
  parent: string,
  labels: readonly string[],
): Contender[] {
  return contendersAmong(parent, session.local.getChildrenSync(parent).children, labels)
}

/** Like `contendersOf`, for the children that a read has returned. */
export function contendersAmong(
  parent: string,
  names: readonly string[],
  labels: readonly string[],
): Contender[] {
  const contenders: Contender[] = []
  for (const name of names) {
    const contender = parseContender(parent, name)
    if (contender !== undefined && isLabelled(contender, labels)) contenders.push(contender)
  }
  return contenders.sort(
    (left, right) => left.sequence - right.sequence || (left.name < right.name ? -1 : 1),
  )
}

/**
 * The error for a wait queue whose sequence numbers are exhausted (`LAST_NUMBER`), so that a new
 * contender cannot be ordered.
 */
export function sequenceExhausted(path: string, cause?: unknown): Error {
  const message = `the server has no more sequence numbers for ${path}: they begin again when it has deleted the empty znode`
  return refusalError({ code: 'OVERLOADED', message, cause })
}
