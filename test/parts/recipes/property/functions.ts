/**
 * The recipes that keep a lock through a step of the clock: while a function runs and its lease
 * lasts on the monotonic clock, no function starts that it excludes. The functions ignore their
 * signals, and clocks step.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { leaseMarginMs } from '../../../../lib/core/base/time-budget.js'
import {
  Lock,
  Locks,
  Queue,
  ReadWriteLock,
  Semaphore,
  SimpleLock,
  schedule,
  shards,
} from '../../../../lib/recipes/index.js'
import type { LockHandle } from '../../../../lib/recipes/index.js'
import type { Property, Trial, User } from './frame.js'
import { singletonOnce } from '../singleton-once.js'

const RUN_MS_MAX = 1500
/** An unused queue keeps its watches for less than this time. */
const IDLE_MS = 45_000
const PERMITS = 2
const JOB_IDS = ['a', 'b']

type Owner = Pick<LockHandle<Coordinator>, 'held' | 'session'>

/** Runs for a while as an owner of `name`, of which there may be `permits` at a time. */
export type Work = (name: string, owner: Owner, permits?: number) => Promise<void>

/** Uses a recipe once, or until the signal is aborted. */
type Use = (session: Coordinator, work: Work, signal: AbortSignal) => Promise<unknown>

export const USES: readonly Use[] = [
  (session, work, signal) =>
    new Lock(session, '/lock').with((lock) => work('lock', lock), { signal }),
  (session, work, signal) =>
    new SimpleLock(session, '/simple/lock').with((lock) => work('simple lock', lock), { signal }),
  (session, work, signal) =>
    new ReadWriteLock(session, '/both').write.with((lock) => work('write lock', lock), { signal }),
  (session, work, signal) =>
    new Locks(session, '/web').request('a', { signal }, (lock) => work('web lock', lock)),
  (session, work, signal) =>
    new Semaphore(session, '/semaphore', PERMITS).with(
      (permit) => work('semaphore', permit, PERMITS),
      { signal },
    ),
  (session, work, signal) =>
    singletonOnce(session, 'job', (_, run) => work('singleton', run), { signal }),
  (session, work, signal) =>
    schedule(session, 'job', '* * * * * *', (_, run) => work('schedule', run), { signal }),
  (session, work, signal) =>
    shards(session, 'job', 2, (_, run) => work(`shard ${run.shard}`, run), { signal }),
  (session, work, signal) =>
    new Queue(session, '/queue').consume((_, item) => work(`job ${item.id}`, item), {
      deaths: Infinity,
      signal,
    }),
]

class Functions {
  readonly counts = { 'ran on after a loss': 0 }
  readonly #trial: Trial
  readonly #running = new Map<Owner, string>()
  readonly #leases = new WeakMap<Owner, LeaseWatch>()
  /** The owners whose functions were running when one too many started. */
  readonly #overtaken: { readonly name: string; readonly owners: readonly Owner[] }[] = []

  constructor(trial: Trial) {
    this.#trial = trial
  }

  async run(user: User<Coordinator>, name: string, owner: Owner, permits = 1): Promise<void> {
    const others = [...this.#running].flatMap(([other, its]) => (its === name ? [other] : []))
    if (owner.held && others.filter(({ held }) => held).length >= permits)
      this.#trial.fail(`${name} is held too often at one instant`)
    const keepers = others.filter((other) => !this.#leases.get(other)!.hasRunOut)
    for (const owners of choices(keepers, permits)) this.#overtaken.push({ name, owners })
    const lease = new LeaseWatch(owner)
    this.#leases.set(owner, lease)
    this.#running.set(owner, name)
    user.achieved += 1
    await user.sleep(user.dice.integer(RUN_MS_MAX)).catch(() => undefined)
    this.#running.delete(owner)
    lease.stop()
    if (!owner.held && owner.session!.alive) this.counts['ran on after a loss'] += 1
  }

  /** A session that is alive now has also lived when its function was overtaken. */
  violation(): string | undefined {
    const found = this.#overtaken.find(({ owners }) =>
      owners.every(({ session }) => session!.alive),
    )
    return found && `${found.name} was entered while a function of a living session ran`
  }
}

/** Tells whether an owner may have lost its lock by more than the wall clock. */
class LeaseWatch {
  readonly #session: Coordinator
  readonly #gaps: number
  #wasEnding: boolean

  constructor({ session, held }: Owner) {
    this.#session = session!
    this.#gaps = this.#session.scope.leaseGaps
    this.#wasEnding = !held
    this.#session.on('lapse', this.#look)
  }

  get hasRunOut(): boolean {
    if (!this.#session.alive) this.#look()
    return this.#wasEnding || this.#session.scope.leaseGaps !== this.#gaps
  }

  stop(): void {
    this.#session.off('lapse', this.#look)
  }

  readonly #look = (): void => {
    const { lease, clock, timeoutMs } = this.#session.scope.core
    this.#wasEnding ||= lease.until - clock.mono() <= leaseMarginMs(timeoutMs)
  }
}

/** Returns all ways to choose `count` of the things. */
function choices<T>(things: readonly T[], count: number): T[][] {
  if (count === 0) return [[]]
  return things.flatMap((first, at) =>
    choices(things.slice(at + 1), count - 1).map((rest) => [first, ...rest]),
  )
}

export const functionsProperty: Property<Coordinator> = {
  name: 'functions',
  clients: true,
  clocks: true,
  start: (trial) => {
    const functions = new Functions(trial)
    return {
      isUnfair: true,
      counts: functions.counts,
      use: async (user) => {
        const ending = new AbortController()
        const work: Work = (name, owner, permits) => functions.run(user, name, owner, permits)
        const repeat = async (use: Use): Promise<void> => {
          while (user.goesOn()) await user.unlessLost(use(user.session, work, ending.signal))
        }
        const ended = Promise.allSettled(USES.map(repeat))
        const queue = new Queue(user.session, '/queue')
        try {
          while (user.goesOn()) {
            await user.unlessExpired(queue.put('', { id: user.dice.pick(JOB_IDS) }))
            await user.sleep(500)
          }
        } finally {
          ending.abort('enough')
          await ended
        }
        for (const result of await ended)
          if (result.status === 'rejected' && result.reason !== 'enough') throw result.reason
      },
      violation: () => functions.violation(),
      finish: (_, advance) => advance(IDLE_MS),
      leftover: (session) => {
        const folders = ['/lock', '/simple', '/both', '/semaphore', '/singletons/job']
        return [...folders, '/schedules/job/turns', '/shards/job/owners'].find(
          (path) => (session.existsSync(path)?.numChildren ?? 0) > 0,
        )
      },
    }
  },
}
