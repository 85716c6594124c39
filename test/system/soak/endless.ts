/** The recipes that a worker starts once and uses for its whole life. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Session } from 'vivarium'
import {
  Cache,
  Config,
  ConfigSet,
  GroupMembership,
  LeaderElection,
  PersistentEphemeral,
  Queue,
  schedule,
  shards,
  singleton,
} from 'vivarium/recipes'
import type { Journal } from './journal.js'
import { schema } from '../../schema.js'

const SHARDS = 8
const TICK_MS = 500

/** The names under which the owners note their holds. Each must have an owner in the end. */
export const OWNED: readonly string[] = [
  'singleton',
  'leader',
  ...Array.from({ length: SHARDS }, (_, shard) => `shard ${shard}`),
]

/** What the endless recipes of one worker show. */
export interface Sight {
  /** The calls that have ended, with their errors. */
  readonly ended: readonly string[]
  /** The process ids in the group. */
  readonly members: readonly number[]
  /** The number of persistent ephemerals in the cache. */
  readonly present: number
  /** The latest mark in the config, in its iterator and in the config set. */
  readonly marks: readonly unknown[]
}

export class Endless {
  readonly #ended: string[] = []
  readonly #journal: Journal
  readonly #group: GroupMembership
  readonly #cache: Cache
  readonly #config: Config<number>
  readonly #set: ConfigSet
  #iterated: number | undefined

  constructor(zk: Session, journal: Journal) {
    this.#journal = journal
    this.#group = new GroupMembership(zk, '/workers')
    this.#cache = new Cache(zk, '/present')
    this.#config = new Config(zk, '/mark', { validate: schema(Number), initial: 0 })
    this.#set = new ConfigSet(zk, '/marks')
    void this.#group.join(process.pid)
    const options = { sessionTimeout: zk.timeout }
    new PersistentEphemeral(zk.replica, `/present/${process.pid}`, '', options).on(
      'failed',
      (error) => this.#ended.push(`PersistentEphemeral: ${String(error)}`),
    )
    const calls = {
      singleton: singleton(zk, 'ticks', (signal, run) =>
        this.#own('singleton', signal, () => run.held),
      ),
      shards: shards(zk, 'parts', SHARDS, (signal, run) =>
        this.#own(`shard ${run.shard}`, signal, () => run.held),
      ),
      schedule: schedule(
        zk,
        'seconds',
        '* * * * * *',
        (_, { time }) => journal.note('time', time.toISOString()),
        { missed: 'skip' },
      ),
      consume: this.#consume(zk),
      campaign: this.#lead(zk),
      iterator: this.#iterate(),
    }
    for (const [name, call] of Object.entries(calls)) {
      const onEnd = (error: unknown): void => void this.#ended.push(`${name}: ${String(error)}`)
      call.then(onEnd, onEnd)
    }
  }

  get sight(): Sight {
    return {
      ended: this.#ended,
      members: [...this.#group.members.values()].map(({ metadata }) => Number(metadata)),
      present: [...this.#cache.keys()].filter((path) => path !== '/present').length,
      marks: [this.#config.value, this.#iterated, this.#set.values?.['mark']],
    }
  }

  /** Writes a value that all workers must show soon. */
  async mark(mark: number): Promise<void> {
    await Promise.all([this.#config.set(mark), this.#set.change({ mark })])
  }

  async #own(name: string, signal: AbortSignal, isHeld: () => boolean): Promise<void> {
    const tick = (): Promise<void> => delay(TICK_MS, undefined, { signal }).catch(() => undefined)
    while (!signal.aborted) await this.#journal.hold(name, 1, isHeld, tick)
  }

  /** Every fifth item fails at its first attempt. */
  #consume(zk: Session): Promise<never> {
    return new Queue(zk, '/jobs').consume(
      async (data, { attempt }) => {
        await delay(50)
        if (attempt === 1 && Number(data) % 5 === 0) throw new Error('the first attempt fails')
        this.#journal.note('done', String(data))
      },
      { attempts: 5, deaths: Infinity, retryDelay: 200, concurrency: 2 },
    )
  }

  async #lead(zk: Session): Promise<never> {
    for (;;) {
      const leadership = await new LeaderElection(zk, '/leader').campaign()
      await this.#own('leader', leadership.signal, () => leadership.isLeader)
    }
  }

  async #iterate(): Promise<void> {
    for await (const mark of this.#config) this.#iterated = mark
  }
}
