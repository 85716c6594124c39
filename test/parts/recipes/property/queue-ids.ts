/**
 * The property of a queue's ids and of `cancel`. The queue's model (../queue-model) checks more,
 * but it needs the committed txns. This property searches for the order of the calls, so it also
 * works at Apache ZooKeeper.
 */
import { Queue } from '../../../../lib/recipes/index.js'
import type {
  ConsumeOptions,
  Consumer,
  QueueItem,
  RetryDelay,
} from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type * as frame from './frame.js'
import { adds, finds, findsAny, removes, removesAny, unexplained } from './id-history.js'
import type { Call, Effect } from './id-history.js'
import { REST_MS, strayIn } from '../queue-model/stored-state.js'

type Property = frame.Property<Coordinator>
type User = frame.User<Coordinator>
type Item = QueueItem<Coordinator>

const PATH = '/tagged/jobs'
/** The ids change after this time, so that the history of each stays short. */
const ID_MS = 1000
/** Ends the data of an item that never becomes due, so that every `cancel` must remove it. */
const NEVER_DUE = '!'

/** An item's data is its id, a colon and a number. */
function groupOf(data: string): string {
  return data.slice(0, data.indexOf(':'))
}

export async function consumeDuring(
  queue: Queue<Coordinator>,
  consumer: Consumer<Coordinator>,
  options: ConsumeOptions<number | RetryDelay>,
  during: () => Promise<void>,
): Promise<void> {
  const ending = new AbortController()
  const consuming = queue.consume(consumer, { ...options, signal: ending.signal })
  consuming.catch(() => undefined)
  try {
    await during()
  } finally {
    ending.abort('enough')
    await consuming.catch((reason: unknown) => {
      if (reason !== 'enough') throw reason
    })
  }
}

/** Like `Promise.all`, but no call is still running when it rejects. */
async function allEnded(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls)
  await Promise.all(calls)
}

/** Records the calls for each id, and the times at which its items were held. */
class Ids {
  readonly #calls = new Map<string, Call[]>()
  /** Each with the latest instant at which it was held. */
  readonly #held = new Map<Item, number>()
  #instant = 0
  #items = 0

  put(user: User, queue: Queue<Coordinator>, id: string, after?: Call): [Call, Promise<void>] {
    const { dice } = user
    const isNeverDue = dice.integer(4) === 0
    const data = `${id}:${(this.#items += 1)}${isNeverDue ? NEVER_DUE : ''}`
    const key = !isNeverDue && dice.integer(3) === 0 ? 'key' : undefined
    const delay = isNeverDue ? 3_600_000 : dice.integer(2) * dice.integer(dice.pick([10, 600]))
    const call = this.#begin(id, `put ${data}`, adds(data), after)
    const putting = queue.put(data, { id, key, delay }).then((path) => {
      if (path === undefined) Object.assign(call, { text: `refused ${data}`, effect: findsAny })
      this.#end(call)
    })
    return [call, putting]
  }

  cancel(queue: Queue<Coordinator>, id: string, after?: Call): [Call, Promise<void>] {
    const call = this.#begin(id, 'cancel', removesAny, after)
    const cancelling = queue.cancel(id).then((isRemoved) => {
      const effect: Effect = (place) => place?.endsWith(NEVER_DUE) !== true && place
      if (!isRemoved) Object.assign(call, { text: 'vain cancel', effect })
      this.#end(call)
    })
    return [call, cancelling]
  }

  async remove(item: Item, removal: () => Promise<void>): Promise<void> {
    const data = String(item.data)
    const call = this.#begin(groupOf(data), `remove ${data}`, removes(data))
    await removal()
    this.#end(call)
  }

  onGiven(item: Item): void {
    if (!item.held) return
    this.#recordHeld(item, (this.#instant += 1))
    this.#held.set(item, (this.#instant += 1))
  }

  /** An item is watched as long as it says that it is held, also after its consumer has ended. */
  watch(): void {
    for (const [item, instant] of this.#held) {
      if (item.held) this.#held.set(item, (this.#instant += 1))
      else if (this.#held.delete(item)) this.#recordHeld(item, instant)
    }
  }

  violation(left: readonly string[]): string | undefined {
    const began = this.#instant + 1
    for (const [id, calls] of this.#calls) {
      const [item, second] = left.filter((data) => groupOf(data) === id)
      if (second !== undefined) return `${item} and ${second} are both in the queue`
      const text = `${item ?? 'nothing'} is left`
      const violation = unexplained([...calls, { text, effect: finds(item), began, ended: began }])
      if (violation !== undefined) return violation
    }
    return undefined
  }

  #recordHeld(item: Item, instant: number): void {
    const data = String(item.data)
    const call = { text: `${data} is held`, effect: finds(data), began: instant, ended: instant }
    this.#calls.get(groupOf(data))?.push(call)
  }

  #begin(id: string, text: string, effect: Effect, after?: Call): Call {
    const call = { text, effect, after, began: (this.#instant += 1), ended: Infinity }
    this.#calls.set(id, [...(this.#calls.get(id) ?? []), call])
    return call
  }

  #end(call: Call): void {
    call.ended = this.#instant += 1
  }
}

export const queueIdsProperty: Property = {
  name: 'queue-ids',
  clients: true,
  start: (trial) => {
    const ids = new Ids()
    const left: string[] = []
    const consumerOf =
      (user: User): Consumer<Coordinator> =>
      async (_, item) => {
        const { dice } = user
        ids.onGiven(item)
        await user.sleep(dice.integer(dice.pick([5, 150])))
        const way = dice.integer(8)
        if (!item.held || way < 2) throw new Error('bad luck')
        if (way === 2) await item.requeue({ atEnd: true, delay: dice.pick([0, 5, 200]) })
        else await ids.remove(item, () => (way === 3 ? item.bury('broken') : item.done()))
      }
    /** Makes up to three calls for one id, without waiting in between. */
    const callSome = async (user: User): Promise<void> => {
      const { dice, session } = user
      const id = `${Math.floor((trial.now() + dice.integer(300)) / ID_MS)}.${dice.integer(2)}`
      let last: Call | undefined
      const calls = Array.from({ length: dice.pick([1, 1, 2, 3]) }, () => {
        const queue = new Queue(session, PATH)
        const [call, calling] =
          dice.integer(2) === 0 ? ids.cancel(queue, id, last) : ids.put(user, queue, id, last)
        last = call
        return user.unlessExpired(calling)
      })
      await allEnded(calls)
      user.achieved += 1
      await user.sleep(dice.integer(600))
    }
    return {
      use: async (user) => {
        const queue = new Queue(user.session, PATH)
        const callFor = async (ms: number): Promise<void> => {
          const end = user.now + ms
          while (user.goesOn() && user.now < end) await callSome(user)
        }
        const options = { attempts: 1000, retryDelay: 100, deaths: Infinity, concurrency: 2 }
        while (user.goesOn()) {
          if (user.dice.integer(4) > 0) await callFor(600)
          else await consumeDuring(queue, consumerOf(user), options, () => callFor(600))
        }
      },
      violation: () => {
        ids.watch()
        return undefined
      },
      finish: async (sessions, advance) => {
        if (sessions.length === 0) return
        const queue = new Queue(sessions.at(-1)!, PATH)
        for await (const { data } of queue.list('running')) trial.fail(`${String(data)} still runs`)
        const filter = ({ data }: { data: Buffer }): boolean => left.push(String(data)) > 0
        for (const state of ['delayed', 'waiting'] as const) await queue.clear(state, { filter })
        await queue.clear('dead')
        await advance(REST_MS)
      },
      leftover: (session) => ids.violation(left) ?? strayIn(session, PATH),
    }
  },
}
