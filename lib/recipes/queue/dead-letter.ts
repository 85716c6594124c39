/** Dead letters: queue items whose processing has failed for good. */
import { assert } from '../../core/base/assert.js'
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { multiInFolders } from './queue-folders.js'
import { fetchChildren, fetchZnode, withZnode } from '../common/reads.js'
import type { Znode } from '../common/reads.js'
import { dateOf } from '../common/date.js'
import { inSlices } from '../common/slices.js'
import {
  DEAD_LETTERS,
  failurePath,
  itemCreation,
  keyStartIn,
  parseDeadLetter,
  parseFailure,
  pathIn,
  tagCreations,
} from './queue-format.js'

/** An item that has failed for good. */
export class DeadLetter {
  readonly data: Buffer
  /** The message of the error, with its `code`, `cause` and `errors`. */
  readonly error: string
  /** The number of attempts to process the item. */
  readonly attempts: number
  /** The time of the last attempt. */
  readonly time: Date
  readonly path: string
  readonly #session: Coordinator
  readonly #queue: string
  readonly #hasChild: boolean

  /** Called only by `Queue`, with the znode and its child. */
  constructor(
    session: Coordinator,
    path: string,
    queue: string,
    [{ data, stat }, failure]: readonly [Znode, Znode | undefined],
  ) {
    const { error, attempts } = parseFailure(path, failure?.data)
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
   * Puts the item back into the queue, behind all others of its priority and of its key. Its attempts are counted from
   * the start again.
   *
   * @throws ZooKeeperError `NODE_EXISTS` if another item with its id is in the queue. The dead letter then stays.
   * @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before.
   */
  async retry(): Promise<void> {
    const item = parseDeadLetter(this.path)?.item
    assert(item !== undefined, 'the name of a dead letter must begin with that of an item')
    const { path } = this
    await withZnode(this.#session, path, undefined, (found) => {
      if (found === undefined) throw new ZooKeeperError('NO_NODE', `no znode ${path}`, { path })
      const { czxid } = found.stat
      const keyTag = item.keyTag && `${keyStartIn(item.keyTag)}${czxid}.0,`
      const anew = { ...item, keyTag }
      const ops = [
        ...this.#removal(),
        ...tagCreations(this.#queue, anew),
        itemCreation(this.#queue, anew, found.data, `${czxid}.0`),
      ]
      return multiInFolders(this.#session, ops, item.isTemporary)
    }).catch((error: unknown) => {
      if (item.idTag === undefined || codeOf(error) !== 'NODE_EXISTS') throw error
      const message = `the dead letter ${path} stays, because another item with its id is in the queue`
      throw new ZooKeeperError('NODE_EXISTS', message, { path })
    })
  }

  /** @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before. */
  async delete(): Promise<void> {
    await this.#session.patient.multi(this.#removal())
  }

  #removal(): Op[] {
    const child = this.#hasChild ? [op.delete(failurePath(this.path))] : []
    return [...child, op.delete(this.path)]
  }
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
