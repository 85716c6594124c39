/**
 * A process that creates one object of each recipe, once. After a question by message, it reports
 * each recipe as soon as an operation that began after the question has succeeded. It also reports
 * every run of its job and every `resume`.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'vivarium'
import {
  Cache,
  Config,
  ConfigSet,
  GroupMembership,
  LeaderElection,
  PersistentEphemeral,
  singleton,
} from 'vivarium/recipes'
import type { Leadership, SingletonRun } from 'vivarium/recipes'
import { schema } from '../../schema.js'

export type Told =
  | { readonly kind: 'ready' }
  | { readonly kind: 'works'; readonly recipe: string }
  | { readonly kind: 'resumes'; readonly recipe: string }
  /** This process had the job at that time, by the clock of the machine. */
  | { readonly kind: 'job'; readonly token: number; readonly at: number }

const [, , dir = '', size, timeout] = process.argv
const number = process.pid

function tell(told: Told): void {
  process.send?.(told)
}

const zk = await join({ dir, size: Number(size), sessionTimeout: Number(timeout) })
const config = new Config(zk, '/config', { validate: schema(Number), initial: 0 })
const set = new ConfigSet(zk, '/set')
const cache = new Cache(zk, '/set', { encoding: 'json' })
const group = new GroupMembership(zk, '/group')
const here = new PersistentEphemeral(zk.replica, `/here-${number}`, '', {
  sessionTimeout: zk.timeout,
})
await Promise.all([config.ready(), here.ready(), group.join(number)])
config.on('resume', () => tell({ kind: 'resumes', recipe: 'Config' }))
set.on('resume', () => tell({ kind: 'resumes', recipe: 'ConfigSet' }))
cache.on('resume', () => tell({ kind: 'resumes', recipe: 'Cache' }))
group.on('resume', () => tell({ kind: 'resumes', recipe: 'GroupMembership' }))
here.on('resume', () => tell({ kind: 'resumes', recipe: 'PersistentEphemeral' }))

let run: SingletonRun | undefined
const job = async (signal: AbortSignal, given: SingletonRun): Promise<void> => {
  run = given
  while (!signal.aborted) {
    // The time is read before `held`, because the process may be stopped between any two
    // instructions.
    const at = Date.now()
    if (given.held) tell({ kind: 'job', token: given.token, at })
    await delay(10)
  }
}
singleton(zk, 'job', job, { resume: true }).catch(() => undefined)

let leadership: Leadership | undefined
const lead = async (): Promise<void> => {
  for (;;) {
    leadership = await new LeaderElection(zk, '/leader').campaign({ resume: true })
    const { signal } = leadership
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
}
lead().catch(() => undefined)

/** Each function rejects until its recipe works. Only one process has the job, and one leads. */
const CHECKS: Readonly<Record<string, () => Promise<unknown>>> = {
  Config: () => config.update((value) => value + 1),
  ConfigSet: () => set.change({ [number]: Date.now() }),
  Cache: async () => check((await cache.ready()).live),
  GroupMembership: async () => {
    await group.ready()
    const members = [...group.members.values()].map(({ metadata }) => metadata)
    check(members.includes(number))
  },
  PersistentEphemeral: async () => check((await here.ready()) === here.token),
  singleton: async () => {
    check(run?.held === true)
    await run?.session.sync()
  },
  LeaderElection: async () => {
    check(leadership?.isLeader === true)
    await leadership?.session.sync()
  },
}

function check(isRight: boolean): void {
  if (!isRight) throw new Error('not yet')
}

process.on('message', () => {
  for (const [recipe, begin] of Object.entries(CHECKS)) {
    const again = async (): Promise<void> => {
      for (;;) {
        try {
          await begin()
          return tell({ kind: 'works', recipe })
        } catch {
          await delay(5)
        }
      }
    }
    void again()
  }
})
process.once('disconnect', () => process.exit())
tell({ kind: 'ready' })
