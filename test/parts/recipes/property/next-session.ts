/**
 * Objects that continue in the next session. Each process creates them once, while several of its
 * sessions expire. The job never has two owners, no process has two memberships, no value goes
 * back, and in the end all objects work.
 */
import { codeOf } from '../../../../lib/core/base/kind.js'
import {
  Cache,
  Config,
  ConfigSet,
  GroupMembership,
  singleton,
} from '../../../../lib/recipes/index.js'
import type { Membership, SingletonRun } from '../../../../lib/recipes/index.js'
import type { ReplicaHandle, Session } from '../../../../lib/index.js'
import type { Property, User } from './frame.js'
import { schema } from '../../../schema.js'

const [CONFIG, SET, GROUP, JOB] = ['/config', '/set', '/group', 'job']
/**
 * The number of writes by which a shown value may be older, because others write at the same time.
 */
const BEHIND_MAX = 20

/** The objects of one process. */
class Belongings {
  /** True after the first session was closed. The objects have ended then. */
  isOver = false
  readonly #number: number
  readonly #config: Config<number>
  readonly #set: ConfigSet
  readonly #cache: Cache<'json'>
  readonly #group: GroupMembership
  readonly #ending = new AbortController()
  #membership: Membership | undefined
  #version = -1
  /** The value in the latest `change` event. */
  #told = 0

  constructor(session: Session, number: number, runs: Set<SingletonRun>) {
    this.#number = number
    this.#config = new Config(session, CONFIG, { validate: schema(Number), initial: 0 })
    this.#config.on('end', (error) => (this.isOver = codeOf(error) !== 'SESSION_EXPIRED'))
    this.#config.on('change', (value) => (this.#told = value))
    this.#set = new ConfigSet(session, SET)
    this.#cache = new Cache(session, SET, { encoding: 'json' })
    this.#group = new GroupMembership(session, GROUP)
    this.#group.on('resume', () => this.#join())
    this.#join()
    const job = async (signal: AbortSignal, run: SingletonRun): Promise<void> => {
      runs.add(run)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      runs.delete(run)
    }
    const { signal } = this.#ending
    singleton(session, JOB, job, { signal, resume: true }).catch(() => undefined)
  }

  /** Returns a violation in words. */
  violation(): string | undefined {
    const { version = -1 } = this.#config
    if (version < this.#version) return `version ${version} is shown after ${this.#version}`
    this.#version = version
    const numbers = [...this.#group.members.values()].map(({ metadata }) => metadata)
    if (new Set(numbers).size === numbers.length) return undefined
    return `a process is two members: ${numbers.join()}`
  }

  /** True if all objects show a recent value, and the process is a member. */
  works(newest: number): boolean {
    const shown = [
      this.#config.value,
      this.#told,
      this.#set.values?.['a'],
      this.#cache.get(`${SET}/a`)?.data,
    ]
    const members = [...this.#group.members.values()].map(({ metadata }) => metadata)
    return (
      shown.every((one) => Number(one) >= newest - BEHIND_MAX) && members.includes(this.#number)
    )
  }

  close(): void {
    for (const one of [this.#config, this.#set, this.#cache, this.#group]) one.close()
    this.#ending.abort('enough')
    // This membership may have been lost and replaced. `leave` ends the new one too.
    this.#membership?.leave().catch(() => undefined)
  }

  /** Joins until this has succeeded once. After that the group joins again by itself. */
  #join(): void {
    if (this.#membership !== undefined) return
    this.#group.join(this.#number).then(
      (membership) => (this.#membership = membership),
      () => undefined,
    )
  }
}

export const nextSession: Property = {
  name: 'next-session',
  start: () => {
    const belongings = new Map<ReplicaHandle, Belongings>()
    const runs = new Set<SingletonRun>()
    let made = 0
    let newest = 0
    const belongingsOf = ({ session }: User): Belongings => {
      const known = belongings.get(session.replica)
      if (known?.isOver === false) return known
      known?.close()
      made += 1
      const own = new Belongings(session, made, runs)
      belongings.set(session.replica, own)
      return own
    }
    return {
      use: async (user) => {
        while (user.goesOn()) {
          const own = belongingsOf(user)
          newest += 1
          await write(user.session, newest)
          const hasOwner = [...runs].some(({ held }) => held)
          if (hasOwner && own.works(newest)) user.achieved += 1
          await user.sleep(user.dice.integer(200))
        }
        if (user.isStopping) belongings.get(user.session.replica)?.close()
      },
      violation: () => {
        const owners = [...runs].filter(({ held }) => held)
        if (owners.length > 1) return `${owners.length} own the job`
        for (const own of belongings.values()) {
          const wrong = own.violation()
          if (wrong !== undefined) return wrong
        }
        return undefined
      },
      leftover: (session) => {
        const names = [GROUP, `/singletons/${JOB}`].flatMap((path) => {
          return session.existsSync(path) === null ? [] : session.getChildrenSync(path).children
        })
        return names.length === 0 ? undefined : names.join(', ')
      },
    }
  },
}

async function write(session: Session, value: number): Promise<void> {
  const text = String(value)
  for (const path of [CONFIG, `${SET}/a`]) {
    await session.createPath(path, text)
    await session.setData(path, text)
  }
}
