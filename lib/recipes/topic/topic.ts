/**
 * `Topic`, the public publish/subscribe class. Messages are znode writes (topic-messages.ts), so
 * they have the order of the replicated log. topic-publisher.ts sends them, and
 * topic-subscription.ts receives them.
 */
import { joinPath } from '../../core/protocol/path.js'
import {
  badArguments,
  checkInteger,
  checkOptions,
  checkSignal,
  describe,
} from '../../app/api/arguments.js'
import { attempt } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { checkRecipeArgs, reportIfDropped } from '../common/call-lifecycle.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import { checkTimeoutOptions } from '../common/timeouts.js'
import { toLine } from './topic-messages.js'
import { publish } from './topic-publisher.js'
import { TopicSubscription } from './topic-subscription.js'
import type { SubscribeOptions, Subscription } from './topic-subscription.js'
import { MESSAGES } from '../common/znode-names.js'
import { checkArgumentCount, refuseSurplusArguments } from '../../app/api/surplus-arguments.js'

/**
 * Publish/subscribe (pub/sub) between processes: broadcasts each message to all current
 * subscribers. Every subscriber gets the messages once and in the same order, or is told that it
 * has missed some.
 *
 * A topic keeps no history for later subscribers, so use a {@link Queue} for work that must not be
 * lost. To protect the messages, create the topic's znode with an ACL first.
 *
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { Topic } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data', resume: true })
 * const logins = new Topic<{ user: string }>(zk, '/logins')
 *
 * const messages = logins.subscribe()
 * await logins.publish({ user: 'u17' })
 * for await (const { user } of messages) {
 *   console.log(user) // prints: u17
 *   break
 * }
 * await zk.close()
 * ```
 */
export class Topic<T = unknown> {
  /** The path of the topic's znode. */
  readonly path: string
  readonly #session: Coordinator
  readonly #messages: string

  /**
   * Creates an object for the topic at `path`. It sends no request, and need not be closed.
   *
   * @param path Keep it within 4,000 bytes, including its namespace, because the topic's own znodes
   *   have longer paths.
   * @throws TypeError (`BAD_ARGUMENTS`) if the path is invalid.
   */
  constructor(session: Coordinator, path: string) {
    checkArgumentCount('new Topic(session, path)', arguments)
    checkRecipeArgs(session, path)
    this.path = path
    this.#session = session
    this.#messages = joinPath(path, MESSAGES)
    session.scope.toTreePath(this.#messages)
  }

  /**
   * Sends a message to all subscribers, and resolves when it is durable. The subscribers of this
   * thread have it by then. The messages and other writes of one session take effect in the order
   * of their calls, also without `await`. The call never waits for slow subscribers, but it waits
   * while there is no leader, unless it has a `timeout`.
   *
   * @param value A value of up to 512 KiB, of which each subscriber gets its own copy. It may
   *   contain JSON's types, dates, bytes, maps, sets and BigInts.
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value contains anything else,
   *   or is too large.
   */
  publish(value: T, options?: TimeoutOptions): Promise<void> {
    return attempt(() => {
      checkTimeoutOptions(options)
      const writing = publish(this.#session, this.#messages, toLine(value), options ?? {})
      return reportIfDropped(this.#session, this.path, options?.signal, writing)
    })
  }

  /**
   * Returns an async iterator over all messages that are published after this call, including those
   * of this session. Bytes arrive as a `Buffer`. On a client, await the subscription's `ready()` to
   * be sure of getting the messages of other sessions.
   *
   * Leaving the loop unsubscribes. When the session is closed, the loop ends after the buffered
   * messages. With a session that has `resume: true`, the subscription continues after an expiry,
   * and also gets the messages from between the two sessions.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid.
   * @throws ZooKeeperError from the loop: `MESSAGES_MISSED` at a gap, unless `onMissed` is given,
   *   or `NO_AUTH` if the session may not read the topic.
   */
  subscribe(options?: SubscribeOptions): Subscription<T> {
    checkOptions(options, { signal: true, onMissed: true, maxBufferBytes: true })
    const { signal, onMissed, maxBufferBytes } = options ?? {}
    checkSignal(signal)
    if (onMissed !== undefined && typeof onMissed !== 'function')
      throw badArguments(`option 'onMissed' must be a function, not ${describe(onMissed)}`)
    if (maxBufferBytes !== undefined)
      checkInteger('maxBufferBytes', maxBufferBytes, Number.MAX_SAFE_INTEGER)
    return new TopicSubscription(this.#session, this.#messages, options ?? {})
  }
}

refuseSurplusArguments(Topic.prototype, {
  rejecting: ['publish(value, options)'],
  throwing: ['subscribe(options)'],
})
