/**
 * `Topic`: all subscribers see one order, which keeps the order of each publisher. No message comes
 * twice, and none is left out without a report. Besides the usual faults, the znode is deleted,
 * snapshots replace local states, restores lose messages, and subscribers come and go.
 */
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Topic } from '../../../../lib/recipes/index.js'
import { namesIn } from '../support.js'
import type { Property, Trial, User } from './frame.js'

/** The number of the publisher, and that of its message. */
type Message = readonly [from: number, count: number]

/** A replica or a thread that falls behind needs a snapshot. */
const SHORT_LOG = { logBytesBeforeSnapshot: 4000, logBytesRetained: 500, viewCreditBytes: 4000 }

/**
 * A client reads a message when its copy shows one moment. It may need a new connection for that.
 */
const CLIENT_LAG_MS = 20_000
/** After this time, a client that has published has no watch. */
const REST_MS = 11_000

/** What all subscribers have seen. */
class Order {
  readonly #next = new Map<string, string>()
  readonly #before = new Map<string, string>()
  /** The messages whose `publish` has resolved, and those that a restore may have removed. */
  readonly published = new Set<string>()
  readonly doubtful = new Set<string>()
  readonly begun = new Set<string>()

  onRestore(): void {
    for (const id of this.begun) this.doubtful.add(id)
  }

  /** @returns false if another subscriber has seen a different neighbour of one of the two. */
  link(first: string, second: string): boolean {
    if (this.doubtful.has(first) || this.doubtful.has(second)) return true
    const isKnown = (map: Map<string, string>, key: string, value: string): boolean =>
      (map.get(key) ?? map.set(key, value).get(key)) === value
    return isKnown(this.#next, first, second) && isKnown(this.#before, second, first)
  }
}

class Subscriber {
  readonly #trial: Trial
  readonly #order: Order
  readonly #counts = new Map<number, number>()
  /** The publishers of which a message has come since the last gap. */
  readonly #followed = new Set<number>()
  readonly seen = new Set<string>()
  gaps = 0
  #last: string | undefined

  constructor(trial: Trial, order: Order) {
    this.#trial = trial
    this.#order = order
  }

  readonly onMissed = (): void => {
    this.gaps += 1
    this.#last = undefined
    this.#followed.clear()
  }

  take([from, count]: Message): void {
    const id = `${from}.${count}`
    if (count <= (this.#counts.get(from) ?? 0)) this.#trial.fail(`${id} came late or twice`)
    if (this.#last !== undefined && !this.#order.link(this.#last, id))
      this.#trial.fail(`${id} follows ${this.#last} for one subscriber, but not for another`)
    const first = this.#followed.has(from) ? this.#counts.get(from)! + 1 : count
    for (let skipped = first; skipped < count; skipped++) {
      const { published, doubtful } = this.#order
      if (published.has(`${from}.${skipped}`) && !doubtful.has(`${from}.${skipped}`))
        this.#trial.fail(`${id} came without ${from}.${skipped}, and without a gap`)
    }
    this.#followed.add(from)
    this.#counts.set(from, count)
    this.seen.add(id)
    this.#last = id
  }
}

async function publishAll(
  trial: Trial,
  user: User<Coordinator>,
  from: number,
  order: Order,
  subscriber: Subscriber | undefined,
): Promise<void> {
  const { session, dice } = user
  const topic = new Topic<Message>(session, '/topic')
  const pauseMs = trial.seed % 4 < 2 ? 400 : 12_000
  let count = 0
  const publish = async (afterMs: number): Promise<void> => {
    if (afterMs > 0) await user.sleep(afterMs)
    const gaps = subscriber?.gaps
    const message = [from, (count += 1)] as const
    const id = message.join('.')
    order.begun.add(id)
    try {
      await topic.publish(message)
    } catch (error) {
      // NO_NODE: a later message has overtaken this one. OUTCOME_UNKNOWN: a snapshot hides the end
      // of the session.
      if (codeOf(error) === 'NO_NODE' || codeOf(error) === 'OUTCOME_UNKNOWN') return
      throw error
    }
    user.achieved += 1
    order.published.add(id)
    await user.sleep(1)
    const isMissing = (): boolean =>
      subscriber !== undefined &&
      subscriber.gaps === gaps &&
      !subscriber.seen.has(id) &&
      !order.doubtful.has(id)
    const end = user.now + (user.isClient ? CLIENT_LAG_MS : 0)
    while (isMissing() && user.now < end) await user.sleep(10)
    if (isMissing()) trial.fail(`${id} was committed, and its own session did not get it`)
  }
  while (user.goesOn()) {
    const calls = Array.from({ length: dice.range(1, 5) }, () => publish(dice.integer(3)))
    if (pauseMs === 400 && dice.chance(0.05))
      session.delete('/topic/topic-messages').catch(() => undefined)
    if (trial.hasClients && dice.chance(0.01))
      session.deleteRecursive('/topic/topic-messages').catch(() => undefined)
    await Promise.all(calls)
    await user.sleep(dice.integer(pauseMs))
  }
}

export const topicProperty: Property<Coordinator> = {
  name: 'topic',
  clients: true,
  bounds: SHORT_LOG,
  start: (trial) => {
    const order = new Order()
    let users = 0
    return {
      onBackup: () => () => order.onRestore(),
      use: async (user) => {
        const from = (users += 1)
        // Publishers keep their messages only while a client subscribes. So there must be times
        // without one.
        if (user.isClient && user.dice.chance(0.3))
          return publishAll(trial, user, from, order, undefined)
        const subscriber = new Subscriber(trial, order)
        const topic = new Topic<Message>(user.session, '/topic')
        const messages = topic.subscribe({ onMissed: subscriber.onMissed })
        const read = async (): Promise<void> => {
          for await (const message of messages) subscriber.take(message)
        }
        const publishing = publishAll(trial, user, from, order, subscriber)
        await Promise.all([read(), publishing.finally(() => void messages.return())])
      },
      violation: () => undefined,
      finish: (_, advance) => advance(trial.hasClients ? REST_MS : 0),
      leftover: (session) => {
        if (session.scope.core.localState.onSnapshot.size > 0) return 'a listener for snapshots'
        const entries = namesIn(session, '/topic/topic-messages/subscribers')
        return entries.length > 0 ? `the entries ${entries.join(', ')}` : undefined
      },
    }
  },
}
