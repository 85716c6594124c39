/**
 * Dead letters: queue items whose processing has failed for good. `<queue>/dead/<name>` has the original data of the
 * item. Its child `failure` has the error as JSON.
 */
import { assert } from '../../core/base/assert.js'
import { codeOf } from '../../core/base/kind.js'
import { explain } from '../../core/base/explanation.js'
import { joinPath, nameOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { itemCreation, multiInFolders, pathIn, tagCreations } from './queue-folders.js'
import { fetchChildren, fetchZnode, withZnode } from '../common/reads.js'
import type { Znode } from '../common/reads.js'
import { dateOf } from '../common/date.js'
import { DEAD_LETTERS, keyStartIn, parseItemName } from '../common/znode-names.js'

interface Failure {
  readonly error: string
  readonly attempts: number
}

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

  /** Called only by `Queue`, with the znode and its child. */
  constructor(
    session: Coordinator,
    path: string,
    queue: string,
    [{ data, stat }, failure]: readonly [Znode, Znode],
  ) {
    const { error, attempts } = JSON.parse(String(failure.data)) as Failure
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
    // The name of a dead letter is that of its item, a hyphen and the item's token.
    const item = parseItemName(nameOf(this.path).replace(/-\d+$/, ''))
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
        itemCreation(this.#queue, anew, found.data, czxid),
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
    return [op.delete(`${this.path}/failure`), op.delete(this.path)]
  }
}

/** Returns the operations that create the dead letter. */
export function deadLetterOps(path: string, data: Buffer, error: unknown, attempts: number): Op[] {
  const failure: Failure = { error: explain(error), attempts }
  return [op.create(path, data), op.create(`${path}/failure`, JSON.stringify(failure))]
}

/** Returns the oldest first. Leaves out the dead letters that other processes remove meanwhile. */
export async function deadLettersOf(
  session: Coordinator,
  queue: string,
  signal: AbortSignal | undefined,
): Promise<DeadLetter[]> {
  const names = await fetchChildren(session, joinPath(queue, DEAD_LETTERS), signal)
  const fetching = names.map(async (name) => {
    const path = pathIn(queue, DEAD_LETTERS, name)
    const [letter, failure] = await Promise.all([
      fetchZnode(session, path, signal),
      fetchZnode(session, `${path}/failure`, signal),
    ])
    return letter && failure ? [new DeadLetter(session, path, queue, [letter, failure])] : []
  })
  const letters = (await Promise.all(fetching)).flat()
  return letters.sort((left, right) => left.time.getTime() - right.time.getTime())
}
