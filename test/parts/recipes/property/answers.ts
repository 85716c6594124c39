/**
 * Every call gets its own true answer: also if its path is deleted, cleans itself up or is
 * restored, and if an ACL protects that path.
 */
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { acl } from '../../../../lib/index.js'
import {
  Cache,
  Config,
  ConfigSet,
  Counter,
  Queue,
  RateLimiter,
  Store,
  Topic,
} from '../../../../lib/recipes/index.js'
import type * as frame from './frame.js'
import type { Property, Trial } from './frame.js'
import { schema } from '../../../schema.js'

type Subject = frame.Subject<Coordinator>
type User = frame.User<Coordinator>

const NO_CHECKS = { violation: () => undefined, leftover: () => undefined }
/** A client drops the copy of an unused store within this time. */
const REST_MS = 45_000
/** A write whose call has failed takes effect within this time, or never. */
const LATE_MS_MAX = 5000

/** Repeats a step. `isLegal` tells which errors the step may have. */
async function repeat(
  user: User,
  step: () => Promise<unknown>,
  isLegal: (code: string | undefined, hasExpired: boolean) => boolean,
): Promise<void> {
  while (user.goesOn()) {
    const { id } = user.session
    try {
      await step()
      user.achieved += 1
    } catch (error) {
      if (!isLegal(codeOf(error), user.session.id !== id || id === 0)) throw error
    }
    await user.sleep(user.dice.integer(user.dice.chance(0.5) ? 20 : 600))
  }
}

function isLostAtExpiry(code: string | undefined, hasExpired: boolean): boolean {
  return code === 'OUTCOME_UNKNOWN' && hasExpired
}

/** Each user has numbers of its own, so it recognizes the result of another user. */
function startOwnResult(trial: Trial): Subject {
  let users = 0
  return {
    ...NO_CHECKS,
    // A distant client must read before its first write, and the deletions can come faster.
    isUnfair: true,
    onBackup: () => () => undefined,
    use: (user) => {
      const own = 1000 * (users += 1) + 999
      const store = new Store(user.session, '/results', { ttl: 500 })
      const limiter = new RateLimiter(user.session, '/results', { limit: own, interval: 500 })
      const step = async (): Promise<void> => {
        // The path also begins again often, so that the positions of its batches repeat.
        if (user.dice.chance(0.1)) return user.session.patient.deleteRecursive('/results')
        const [sum, { remaining }] = await Promise.all([
          store.add(`k${own}`, own),
          limiter.consume(`k${own}`),
        ])
        if (sum % own !== 0) trial.fail(`an addition of ${own} has got the sum ${sum}`)
        if (remaining >= own || remaining < own - 999)
          trial.fail(`a key with the limit ${own} has ${remaining} points left`)
      }
      // A client reads its result after the txn, and an operator may delete it first.
      const isLegal = (code: string | undefined, hasExpired: boolean): boolean =>
        code === 'NO_NODE' || (code === 'OUTCOME_UNKNOWN' && (hasExpired || user.isClient))
      return repeat(user, step, isLegal).finally(() => store.close())
    },
    finish: (_, advance) => advance(REST_MS),
  }
}

/** One value that all users overwrite with numbers that never repeat. 0 stands for no value. */
class Register {
  /** A read that begins now must not return a value whose write had ended before this time. */
  floor = 0
  readonly #now: () => number
  /** When the last write of each value has ended; `Infinity` if it may still take effect. */
  readonly #ends = new Map([[0, 0]])
  #deletions = 0

  constructor(now: () => number) {
    this.#now = now
  }

  /** Returns the function to call when the write has succeeded. */
  begin(value: number): () => void {
    const start = this.#now()
    this.#ends.set(value, Infinity)
    if (value === 0) this.#deletions += 1
    return () => {
      this.floor = Math.max(this.floor, start)
      if (value !== 0 || (this.#deletions -= 1) === 0) this.#ends.set(value, this.#now())
    }
  }

  allows(value: number, floor: number): boolean {
    return (this.#ends.get(value) ?? -1) >= floor
  }

  /** A restore writes one of the values that the register may have had at the backup. */
  backUp(): () => void {
    const values = [...this.#ends.keys()].filter((value) => this.allows(value, this.floor))
    return () => {
      this.floor = this.#now()
      for (const value of values)
        this.#ends.set(value, Math.max(this.#ends.get(value)!, this.floor))
    }
  }
}

interface Shared {
  write(value: number): Promise<unknown>
  /** Calls `ready`, and then reads. */
  read(): Promise<unknown>
  close(): void
}

const SHARED: Record<string, (session: Coordinator, path: string) => Shared> = {
  '/store': (session, path) => {
    const store = new Store(session, path)
    return {
      write: (value) => store.set('key', value),
      read: async () => (await store.ready()).get('key'),
      close: () => store.close(),
    }
  },
  '/counter': (session, path) => {
    const counter = new Counter(session, path)
    return {
      write: (value) => counter.set(value),
      read: () => counter.ready(),
      close: () => counter.close(),
    }
  },
  '/config-set': (session, path) => {
    const set = new ConfigSet(session, path)
    return {
      write: (value) => set.change({ value }),
      read: async () => (await set.ready())['value'],
      close: () => set.close(),
    }
  },
  '/cache': (session, path) => {
    const cache = new Cache(session, path, { encoding: 'json' })
    const config = new Config(session, path, { validate: schema(Number) })
    return {
      write: (value) => config.set(value),
      read: async () => (await cache.ready()).get(path)?.data,
      close: () => [cache, config].forEach((each) => each.close()),
    }
  },
}

/** After `ready`, a read shows the latest write, deletion or restore. */
function startFresh(trial: Trial): Subject {
  const registers = new Map(Object.keys(SHARED).map((path) => [path, new Register(trial.now)]))
  /** In some runs writes are rare. A wrong copy is then not repaired by the next one. */
  const writeChance = trial.dice.pick([0.03, 0.5])
  let values = 0
  return {
    ...NO_CHECKS,
    onDelete: (path) => registers.get(path)!.begin(0),
    onBackup: () => {
      const restores = [...registers.values()].map((register) => register.backUp())
      return () => restores.forEach((restore) => restore())
    },
    use: (user) => {
      const all = Object.entries(SHARED).map(([path, make]) => {
        return { path, register: registers.get(path)!, shared: make(user.session, path) }
      })
      const use = async ({ path, register, shared }: (typeof all)[number]): Promise<void> => {
        if (user.dice.chance(writeChance)) {
          const onEnd = register.begin((values += 1))
          return shared.write(values).then(onEnd)
        }
        const { floor } = register
        const value = Number((await shared.read()) ?? 0)
        if (!register.allows(value, floor)) trial.fail(`${path} shows the old ${value} after ready`)
      }
      const step = (): Promise<unknown> =>
        Promise.all(all.filter(() => user.dice.chance(0.5)).map(use))
      const isLegal = (code: string | undefined, hasExpired: boolean): boolean =>
        code === 'OUTCOME_UNKNOWN' && (hasExpired || user.isClient)
      return repeat(user, step, isLegal).finally(() => all.forEach(({ shared }) => shared.close()))
    },
    finish: async ([session], advance) => {
      const store = session && new Store(session, '/store')
      await store?.clear()
      store?.close()
      await advance(REST_MS)
    },
  }
}

/**
 * The additions that a number may contain. A deletion removes all that had ended before it began.
 */
class Additions {
  #begun = 0
  #removed = 0
  /** The additions that can no longer take effect after `at`. */
  readonly #ends: { readonly n: number; readonly at: number }[] = []
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  onDelete(): () => void {
    const ended = this.#ends.reduce((sum, { n, at }) => sum + (at <= this.#now() ? n : 0), 0)
    return () => void (this.#removed = Math.max(this.#removed, ended))
  }

  /** Returns a violation. */
  async count(n: number, add: () => Promise<number>): Promise<string | undefined> {
    this.#begun += n
    const removed = this.#removed
    const sum = await add().catch((error: unknown) => {
      this.#ends.push({ n, at: this.#now() + LATE_MS_MAX })
      throw error
    })
    this.#ends.push({ n, at: this.#now() })
    const most = this.#begun - removed
    return sum > most
      ? `the sum is ${sum}, but only ${most} were added since the deletion`
      : undefined
  }
}

/**
 * A late write never brings back what a deletion has removed, and never hits a new znode of the
 * same name.
 */
function startMadeAnew(trial: Trial): Subject {
  const additions = new Map(['/counter', '/config'].map((path) => [path, new Additions(trial.now)]))
  const taken = new Set<string>()
  let items = 0
  return {
    ...NO_CHECKS,
    // The process next to the leader can win every update and every item.
    isUnfair: true,
    onDelete: (path) => additions.get(path)?.onDelete() ?? (() => undefined),
    use: (user) => {
      const { session, dice } = user
      const counter = new Counter(session, '/counter')
      const config = new Config(session, '/config', { validate: schema(Number), initial: 0 })
      const queue = new Queue(session, '/queue')
      const count = async (path: string, add: (n: number) => Promise<number>): Promise<void> => {
        const n = dice.chance(0.2) ? 1000 + dice.integer(100_000) : 1
        const violation = await additions.get(path)!.count(n, () => add(n))
        if (violation !== undefined) trial.fail(`${path}: ${violation}`)
      }
      const take = async (): Promise<void> => {
        await queue.put(`item ${(items += 1)}`)
        const abort = new AbortController()
        void user
          .sleep(300)
          .catch(() => undefined)
          .then(() => abort.abort({ code: 'ABORTED' }))
        const item = String(await queue.take({ signal: abort.signal }))
        if (taken.has(item)) trial.fail(`${item} was taken twice`)
        taken.add(item)
      }
      // A client reads its result after the txn, and an operator may delete it first.
      const unlessUnread = (error: unknown): void => {
        if (!user.isClient || codeOf(error) !== 'OUTCOME_UNKNOWN') throw error
      }
      // Each path also begins again often, so that its versions and names repeat.
      const reset = async (): Promise<void> => {
        const path = dice.pick(['/counter', '/config', '/queue'])
        const onEnd = additions.get(path)?.onDelete()
        await session.patient.deleteRecursive(path)
        onEnd?.()
      }
      const steps = [
        () => count('/counter', (n) => counter.add(n)),
        () => count('/config', (n) => config.update((value) => value + n)),
        () => take().catch(unlessUnread),
        reset,
      ]
      const isLegal = (code: string | undefined, hasExpired: boolean): boolean =>
        code === 'ABORTED' || code === 'NO_NODE' || isLostAtExpiry(code, hasExpired)
      return repeat(user, () => dice.pick(steps)(), isLegal).finally(() => {
        config.close()
        queue.close()
      })
    },
    finish: (_, advance) => advance(REST_MS),
  }
}

/** Every second user may only read. Its writes are refused, also while the others write. */
function startAccess(trial: Trial): Subject {
  const ACL = [...acl.digest('owner', 'password'), ...acl.readOnly]
  /** Only those who may not write use this number. */
  const FORBIDDEN = 1_000_000
  const paths = ['/counter', '/store', '/config', '/set', '/topic']
  let users = 0
  return {
    violation: () => undefined,
    use: async (user) => {
      const { session, dice } = user
      // A session that resumes can have several users, and keeps its identity.
      const isOwner = (users += 1) % 2 === 1 || session.scope.auth.length > 0
      if (isOwner) await session.addAuth('digest', 'owner:password')
      for (const path of paths) await session.patient.createPath(path, '0', { acl: ACL })
      const n = isOwner ? 1 : FORBIDDEN
      const store = new Store(session, '/store', { ttl: 1000 })
      const config = new Config(session, '/config', { validate: schema(Number) })
      const set = new ConfigSet(session, '/set')
      const add = (): Promise<number> => new Counter(session, '/counter').add(n)
      const writes: (() => Promise<unknown>)[] = [
        add,
        add,
        add,
        () => store.add('key', n),
        () => config.set(n),
        () => set.change({ [n]: n }),
      ]
      // At Apache ZooKeeper, a message without a subscriber writes nothing, and is not refused.
      if (isOwner || !session.origin.isZooKeeper())
        writes.push(() => new Topic(session, '/topic').publish(n))
      const step = async (): Promise<void> => {
        const writing = dice.pick(writes)()
        if (isOwner) return void (await writing)
        await writing.then(
          () => trial.fail('a session that may only read has written'),
          (error: unknown) => {
            if (codeOf(error) !== 'NO_AUTH') throw error
          },
        )
      }
      await repeat(user, step, isLostAtExpiry).finally(() => {
        for (const each of [store, config, set]) each.close()
      })
    },
    finish: async ([first], advance) => {
      // Only an owner can remove the expired keys.
      if (first === undefined) return
      await first.addAuth('digest', 'owner:password')
      const store = await new Store(first, '/store').ready()
      store.close()
      await advance(REST_MS)
    },
    leftover: (session) => {
      const { value } = new Counter(session, '/counter')
      return value < FORBIDDEN ? undefined : `the counter stands at ${value}`
    },
  }
}

export const ANSWER_PROPERTIES: readonly Property<Coordinator>[] = [
  { name: 'own-result', clients: true, paths: ['/results'], start: startOwnResult },
  { name: 'fresh', clients: true, paths: Object.keys(SHARED), start: startFresh },
  {
    name: 'made-anew',
    clients: true,
    paths: ['/counter', '/config', '/queue'],
    start: startMadeAnew,
  },
  { name: 'access', clients: true, start: startAccess },
]
