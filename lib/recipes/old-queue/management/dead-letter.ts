/**
 * Reads, retries and deletes dead letters: the items that have failed permanently. A dead letter is
 * a znode with the item's data. Its child `failure` has the error and the job metadata, and is
 * missing if there was no space for it.
 */
import { assert } from '../../../core/base/assert.js'
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { multiInFolders, multiInReserve } from '../znodes/queue-folders.js'
import { fetchChildren, fetchZnode } from '../../common/reads.js'
import type { Znode } from '../../common/reads.js'
import { dateOf } from '../../common/date.js'
import { inSlices } from '../../common/slices.js'
import {
  DEAD_LETTERS,
  NO_HISTORY,
  failurePath,
  itemCreation,
  keyPrefixIn,
  parseDeadLetter,
  parseFailure,
  pathIn,
  markerCreations,
  idAndKeyOf,
} from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import { logJob } from '../queue-log.js'
import { publicWrite } from '../../common/call-lifecycle.js'

/**
 * An entry of the dead-letter queue: an item that has failed too often, has crashed too many
 * processes, or was given up with {@link QueueItem.bury}. It stays until it is retried or deleted,
 * or the option `keepDead` removes it.
 */
export class DeadLetter {
  /** The item's payload. */
  readonly data: Buffer
  /**
   * The error's message with its `code`, `cause` and `errors`, in at most 10,000 characters. A full
   * state stores less, or nothing.
   */
  readonly error: string
  /**
   * Up to 1,000 characters of the stack trace. It is omitted if the shared state was half full, or
   * a quota covers the queue.
   */
  readonly stack: string | undefined
  /**
   * The `id` option of `put`, if there was one. A dead letter does not block a new item with that
   * id.
   */
  readonly id: string | undefined
  /** The `key` option of `put`, if there was one. */
  readonly key: string | undefined
  /** The time of the `put`, if it is known. */
  readonly createdAt: Date | undefined
  /** The number of attempts to process the item. */
  readonly attempts: number
  /** The time at which the item became a dead letter. */
  readonly time: Date
  /** The path of the dead letter's znode. */
  readonly path: string
  readonly #session: Coordinator
  readonly #queue: string
  readonly #hasChild: boolean

  /** @internal Called only by `Queue`, with the znode and its child. */
  constructor(
    session: Coordinator,
    path: string,
    queue: string,
    [{ data, stat }, failure]: readonly [Znode, Znode | undefined],
  ) {
    const { error, attempts, stack, createdAt, rider } = parseFailure(path, failure?.data)
    const { id, key } = idAndKeyOf(parseDeadLetter(path)?.item ?? {}, rider)
    this.id = id
    this.key = key
    this.stack = stack
    this.createdAt = createdAt === undefined ? undefined : dateOf(createdAt)
    this.#hasChild = failure !== undefined
    this.data = data
    this.error = error
    this.attempts = attempts
    this.time = dateOf(stat.ctime)
    this.path = path
    this.#session = session
    this.#queue = queue
  }

  /**
   * Puts the item back into the queue, behind all others of its priority and of its key. It keeps
   * its data and the options of its `put`, except `delay`. Its counts of failures and crashes
   * restart at zero, and its `createdAt` is the time of this call.
   *
   * @throws ZooKeeperError `NODE_EXISTS` if another item with its id is in the queue. The dead
   *   letter then stays.
   * @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before.
   */
  retry(): Promise<void> {
    const retrying = retryDeadLetter(this.#session, this.#queue, this.path, false)
    return publicWrite(this.#session, this.path, undefined, retrying)
  }

  /**
   * Deletes the dead letter permanently.
   *
   * @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before.
   */
  delete(): Promise<void> {
    const deleting = this.#session.patient
      .multi(deadLetterDeletion(this.path, this.#hasChild))
      .then(() => undefined)
    return publicWrite(this.#session, this.path, undefined, deleting)
  }
}

export function deadLetterDeletion(path: string, hasChild: boolean): Op[] {
  return hasChild ? [op.delete(failurePath(path)), op.delete(path)] : [op.delete(path)]
}

/**
 * Implements `DeadLetter.retry`. With `usesReserve`, the write may use the reserve of a tree that
 * has reached its size limit.
 */
export async function retryDeadLetter(
  session: Coordinator,
  queue: string,
  path: string,
  usesReserve: boolean,
  signal?: AbortSignal,
): Promise<void> {
  const item = parseDeadLetter(path)?.item
  assert(item !== undefined, 'the name of a dead letter must begin with that of an item')
  const write = async (found: Znode | undefined, child: Znode | undefined): Promise<unknown> => {
    if (found === undefined) throw new ZooKeeperError('NO_NODE', `no znode ${path}`, { path })
    const unique = `${found.stat.czxid}.0`
    const anew: ItemName = {
      ...item,
      ...NO_HISTORY,
      keyMarker: item.keyMarker && `${keyPrefixIn(item.keyMarker)}${unique},`,
    }
    const ops = [
      ...deadLetterDeletion(path, child !== undefined),
      ...markerCreations(queue, anew, parseFailure(path, child?.data).rider),
      itemCreation(session, queue, anew, found.data, unique),
    ]
    if (usesReserve) return multiInReserve(session, queue, ops, item.isTemporary, signal)
    return multiInFolders(session, ops, item.isTemporary, signal)
  }
  await session.access
    .withZnode(failurePath(path), undefined, (child) =>
      session.access.withZnode(path, undefined, (found) => write(found, child)),
    )
    .catch((error: unknown) => {
      if (item.idMarker === undefined || codeOf(error) !== 'NODE_EXISTS') throw error
      const message = `the dead letter ${path} stays, because another item with its id is in the queue`
      throw new ZooKeeperError('NODE_EXISTS', message, { path })
    })
  logJob({ session, queue, item }, 'is back from the dead letters')
}

/** @returns `undefined` if the dead letter is gone. */
export async function fetchDeadLetter(
  session: Coordinator,
  queue: string,
  path: string,
  signal?: AbortSignal,
): Promise<DeadLetter | undefined> {
  const [failure, letter] = await Promise.all([
    fetchZnode(session, failurePath(path), signal),
    fetchZnode(session, path, signal),
  ])
  return letter && new DeadLetter(session, path, queue, [letter, failure])
}

/** Returns the oldest first. Leaves out the dead letters that other processes remove meanwhile. */
export async function deadLettersOf(
  session: Coordinator,
  queue: string,
  signal: AbortSignal | undefined,
): Promise<DeadLetter[]> {
  const names = await fetchChildren(session, joinPath(queue, DEAD_LETTERS), signal)
  const letters: DeadLetter[] = []
  await inSlices(session, names, async (name) => {
    const path = pathIn(queue, DEAD_LETTERS, name)
    const letter = parseDeadLetter(path) && (await fetchDeadLetter(session, queue, path, signal))
    if (letter !== undefined) letters.push(letter)
  })
  return letters.sort((left, right) => left.time.getTime() - right.time.getTime())
}
