/**
 * `SharedTopic`, the pub/sub channel behind `shared.topic`: the recipe `Topic`, with listeners that
 * run as background work.
 */
import { checkFunction } from '../app/api/arguments.js'
import { namedPath } from '../recipes/common/named-paths.js'
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import { refuseSurplusArguments } from '../app/api/surplus-arguments.js'
import { storedForm } from '../recipes/state/stored-form.js'
import { Topic } from '../recipes/topic/topic.js'
import { fromLine, toLine } from '../recipes/topic/topic-messages.js'
import type { Subscription } from '../recipes/topic/topic-subscription.js'
import { deliver, inBackground } from './background.js'
import type { Running } from './background.js'
import type { Check } from './named-objects.js'
import type { OpenService } from './open-service.js'

/** A subscription from {@link SharedTopic.subscribe}. Call `stop` to unsubscribe. */
export interface RunningSubscription extends Running {
  /**
   * Resolves when the listener gets the messages of all processes. On a replica it does so from the
   * start. A client (the option `connect` of `open`) may miss the messages of other processes until
   * then.
   *
   * @throws A `TimeoutError` if the ensemble does not answer within the timeout.
   */
  ready(options?: TimeoutOptions): Promise<this>
}

/**
 * A publish/subscribe (pub/sub) channel between all processes. Get it from {@link Shared.topic}.
 * Each current subscriber gets each message once, and all get the same order. Messages are not kept
 * for later subscribers.
 *
 * @typeParam T The value that subscribers get.
 * @typeParam Input The value that `publish` takes. It differs from `T` if `validate` converts
 *   values.
 */
export class SharedTopic<T = unknown, Input = T> {
  /** The znode of the topic: `/topics/<name>`, with the name encoded by {@link encodeName}. */
  readonly path: string
  readonly #service: OpenService
  readonly #name: string
  readonly #check: Check<T> | undefined
  readonly #topic: Topic

  /** @internal Called only by `Shared`. */
  constructor(service: OpenService, name: string, check: Check<T> | undefined) {
    this.path = namedPath('topics', name)
    this.#service = service
    this.#name = name
    this.#check = check
    this.#topic = new Topic(service.session, this.path)
  }

  /**
   * Broadcasts a message to the current subscribers in all processes, including this one. Resolves
   * when the message is durable, and does not wait for the subscribers. If there are none, nobody
   * gets the message.
   *
   * @param value A value of up to 512 KiB, of which each subscriber gets its own copy. It may
   *   contain JSON's types, dates, bytes, maps, sets and BigInts. Anything else is refused.
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value or an option is invalid.
   * @throws ZooKeeperError `BAD_DATA`, or the error that `validate` throws, if `validate` refuses
   *   the value.
   * @throws A `TimeoutError` if nothing was written within the timeout, or ZooKeeperError
   *   `OUTCOME_UNKNOWN` if the write may still take effect.
   * @example
   * ```ts
   * import { open } from 'vivarium'
   *
   * const shared = await open()
   * const changes = shared.topic<{ key: string }>('cache invalidation')
   * await changes.publish({ key: 'user 17' })
   * await shared.close()
   * ```
   */
  publish(value: Input, options?: TimeoutOptions): Promise<void> {
    return this.#service.write({ kind: 'topic', name: this.#name }, this.path, options, (given) => {
      const check = this.#check
      return this.#topic.publish(check ? storedForm(check, fromLine(toLine(value))) : value, given)
    })
  }

  /**
   * Calls `listener` for each message that is published after this call, in the same order in all
   * processes. If the listener returns a promise, the next message waits for it. On a client, await
   * the subscription's `ready()` to be sure of the messages of other processes.
   *
   * If the listener throws, or `validate` refuses a message, the error goes to the option `onError`
   * of `open`, and the next message follows. `onError` also gets ZooKeeperError `MESSAGES_MISSED`
   * if messages may be missing: the process was blocked or cut off for long, or more than 32 MiB
   * were waiting for the listener. Reload your state or drop your cache then.
   *
   * @returns The handle that unsubscribes.
   * @throws TypeError (`BAD_ARGUMENTS`) if `listener` is not a function.
   * @example
   * ```ts
   * import { EventEmitter, once } from 'node:events'
   * import { open } from 'vivarium'
   *
   * const shared = await open()
   * const news = shared.topic<string>('news')
   * const local = new EventEmitter()
   * const subscription = await news.subscribe((text) => local.emit('news', text)).ready()
   *
   * const [[text]] = await Promise.all([once(local, 'news'), news.publish('hello')])
   * console.log(text) // prints: hello
   * await subscription.stop()
   * await shared.close()
   * ```
   */
  subscribe(listener: (value: T) => unknown): RunningSubscription {
    checkFunction('a listener', listener)
    const service = this.#service
    const context = { kind: 'topic', name: this.#name } as const
    const onMissed = (error: unknown): void => service.report(error, context)
    let messages: Subscription<unknown>
    const running = inBackground(service, context, async (signal) => {
      messages = this.#topic.subscribe({ signal, onMissed })
      for await (const value of messages)
        await deliver(service, context, () =>
          listener(this.#check ? this.#check(value) : (value as T)),
        )
    })
    const subscription: RunningSubscription = {
      ...running,
      ready: (options) =>
        service.callWithSignal(this.path, options, (signal) =>
          messages.ready({ signal }).then(() => subscription),
        ),
    }
    return subscription
  }
}

refuseSurplusArguments(SharedTopic.prototype, {
  rejecting: ['publish(value, options)'],
  throwing: ['subscribe(listener)'],
})
