/**
 * Dead letters: queue items whose processing has failed for good. `<queue>/dead/<name>` has the original data of the
 * item. Its child `failure` has the error as JSON.
 */
import { explain } from '../base/explanation.js'
import { op } from '../session/op.js'
import type { Op } from '../session/op.js'
import type { Session } from '../session/session.js'
import { childrenOf } from './requests.js'
import { dateOf } from './time.js'
import { ITEM_LABEL } from './znode-names.js'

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
  readonly #session: Session
  readonly #items: string

  /** Called only by `Queue`. */
  constructor(session: Session, path: string, items: string) {
    const { data, stat } = session.getDataSync(path)
    const { error, attempts } = failureAt(session, path)
    this.data = data
    this.error = error
    this.attempts = attempts
    this.time = dateOf(stat.ctime)
    this.path = path
    this.#session = session
    this.#items = items
  }

  /**
   * Puts the item back into the queue, behind all others of its priority. Its attempts are counted from the start
   * again.
   *
   * @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before.
   */
  async retry(): Promise<void> {
    // Keep only `item-<priority>-` of the name. The sequential create appends a new sequence number.
    const [label = ''] = ITEM_LABEL.exec(this.path.slice(this.path.lastIndexOf('/') + 1)) ?? []
    const { data } = this.#session.getDataSync(this.path)
    const anew = op.create(`${this.#items}/${label}`, data, { sequential: true })
    await this.#session.multi([...this.#removal(), anew])
  }

  /** @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before. */
  async delete(): Promise<void> {
    await this.#session.multi(this.#removal())
  }

  #removal(): Op[] {
    return [op.delete(`${this.path}/failure`), op.delete(this.path)]
  }
}

/** Returns the operations that create the dead letter. */
export function deadLetterOps(path: string, data: Buffer, error: unknown, attempts: number): Op[] {
  const failure = { error: explain(error), attempts }
  return [op.create(path, data), op.create(`${path}/failure`, JSON.stringify(failure))]
}

export function deadLettersOf(session: Session, path: string, items: string): DeadLetter[] {
  const names = childrenOf(session, path)
  const letters = names.map((name) => new DeadLetter(session, `${path}/${name}`, items))
  return letters.toSorted((left, right) => left.time.getTime() - right.time.getTime())
}

function failureAt(session: Session, path: string): { error: string; attempts: number } {
  const { data } = session.getDataSync(`${path}/failure`, { encoding: 'utf8' })
  return JSON.parse(data) as { error: string; attempts: number }
}
