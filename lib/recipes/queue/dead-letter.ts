/** `DeadLetter`, the handle of a job that has failed for good. */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { publicWrite } from '../common/call-lifecycle.js'
import type { Found, Listed } from './listing.js'
import { OpenQueue } from './stored/open-queue.js'
import { labelOf } from './working/attempt.js'

/**
 * An entry of the dead-letter queue: an item that has failed too often, has crashed too many
 * processes, or was given up with {@link QueueItem.bury}. It stays until it is retried or deleted,
 * or the option `keepDead` removes it.
 */
export class DeadLetter {
  /** The job's payload. */
  readonly data: Buffer
  /** The error's message with its `code`, `cause` and `errors`. A full state stores none. */
  readonly error: string
  /** Up to 1,000 characters of the stack trace. */
  readonly stack: string | undefined
  /** The `name` option of `put`, if there was one. */
  readonly name: string | undefined
  /** The `id` option of `put`, if there was one. A dead letter does not block that id. */
  readonly id: string | undefined
  /** The `key` option of `put`, if there was one. */
  readonly key: string | undefined
  /** The time of the `put`. */
  readonly createdAt: Date | undefined
  /** The number of attempts to process the job. */
  readonly attempts: number
  /** The time at which the job became a dead letter. */
  readonly time: Date
  /** A name for messages: the queue's path and the job's number. There is no such znode. */
  readonly path: string
  readonly #session: Coordinator
  readonly #queue: string
  readonly #job: readonly [number: number, version: string]

  /** @internal */
  constructor({ session, path }: OpenQueue, { job, version }: Found, listed: Listed) {
    this.data = listed.data
    this.error = listed.error ?? ''
    this.stack = listed.stack
    this.name = listed.name
    this.id = listed.id
    this.key = listed.key
    this.createdAt = listed.createdAt
    this.attempts = listed.attempts
    this.time = listed.failedAt!
    this.#session = session
    this.#queue = path
    this.path = listed.path
    this.#job = [job.number, version]
  }

  /**
   * Puts the job back, behind all others of its priority and of its key, with no attempt used.
   *
   * @throws ZooKeeperError `NODE_EXISTS` if another job with its id is in the queue.
   * @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before.
   */
  retry(): Promise<void> {
    return changeLetter(OpenQueue.of(this.#session, this.#queue), this.#job, 'retry')
  }

  /**
   * Deletes the dead letter permanently.
   *
   * @throws ZooKeeperError `NO_NODE` if the dead letter was put back or deleted before.
   */
  delete(): Promise<void> {
    return changeLetter(OpenQueue.of(this.#session, this.#queue), this.#job, 'remove')
  }
}

/** Implements `retry` and `delete`. */
export function changeLetter(
  { session, path, writes }: OpenQueue,
  job: readonly [number: number, version: string],
  change: 'retry' | 'remove',
): Promise<void> {
  const name = `the dead letter ${labelOf(path, job[0])}`
  const writing = writes
    .send(change === 'retry' ? [change, ...job] : [change, ...job, 'dead'])
    .then((result) => {
      if (result === false) throw new ZooKeeperError('NO_NODE', `${name} is gone`, { path })
      if (result !== 'conflict') return
      const message = `${name} stays, because another item with its id is in the queue`
      throw new ZooKeeperError('NODE_EXISTS', message, { path })
    })
  return publicWrite(session, path, undefined, writing)
}
