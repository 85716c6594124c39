/** What happens to the service in each row of the comparison. */
import { eventually, pause } from '../../support.js'
import { ask } from './load.js'
import type { Load } from './load.js'
import type { Release, Site } from './site.js'
import type { Supervisor } from './supervisors.js'

/** Crashes may go on indefinitely, so both sides are observed for the same time. */
const LATE_CRASH_WINDOW_MS = 12_000
const POISON_WINDOW_MS = 30_000
const HANG_WINDOW_MS = 20_000
const UNREADY_WINDOW_MS = 50_000

interface Trial {
  readonly site: Site
  readonly supervisor: Supervisor
  readonly load: Load
  readonly workers: number
}

export interface Scenario {
  readonly title: string
  /** The version that must serve at the end. */
  readonly version: Release['version']
  /** Workers die or are broken, so some requests and jobs must fail. */
  readonly hasCrashes?: boolean
  /** The port closes, which resets the connections that no worker has taken yet. */
  readonly closesPort?: boolean
  /** Each side is configured to wait for them. */
  readonly hasLongJobs?: boolean
  play(trial: Trial): Promise<void>
}

type Name =
  | 'release'
  | 'crash'
  | 'link'
  | 'kill'
  | 'scale'
  | 'leak'
  | 'stop'
  | 'poison'
  | 'long'
  | 'hang'
  | 'unready'

export const SCENARIOS: Record<Name, Scenario> = {
  release: {
    title: 'a good release',
    version: 'new',
    async play({ site, supervisor }) {
      await site.overwrite({ version: 'new' })
      await supervisor.reload()
    },
  },
  crash: {
    title: 'a release that crashes late',
    version: 'old',
    hasCrashes: true,
    async play({ site, supervisor }) {
      await site.switchTo({ version: 'new', crashesLate: true })
      await Promise.allSettled([supervisor.reload(), pause(LATE_CRASH_WINDOW_MS)])
      if (site.journal('crashing').length === 0) throw new Error('the new release has never run')
    },
  },
  link: { title: 'a switched link', version: 'new', play: switchLink },
  kill: {
    title: 'a switched link, then a killed worker',
    version: 'new',
    hasCrashes: true,
    async play(trial) {
      await switchLink(trial)
      const [oldest] = trial.site.pids()
      if (oldest === undefined) throw new Error('no worker is left')
      process.kill(oldest, 'SIGKILL')
      await untilRunning(trial.site, trial.workers, oldest)
    },
  },
  scale: {
    title: 'scaling up and down',
    version: 'old',
    async play({ site, supervisor, workers }) {
      for (const count of [workers + 2, workers]) {
        await supervisor.scale(count)
        await untilRunning(site, count)
        await pause(1000)
      }
    },
  },
  leak: {
    title: 'a leaking worker',
    version: 'old',
    async play({ site, workers }) {
      const { pid } = await ask(site.port, '/leak')
      await untilRunning(site, workers, pid)
    },
  },
  stop: {
    title: 'a stop',
    version: 'old',
    closesPort: true,
    async play({ site, supervisor, load, workers }) {
      await supervisor.stop()
      await load.stop()
      // A stopped service is meant to refuse connections.
      load.refused = 0
      await untilRunning(site, 0)
      // Only the next start shows whether a job is repeated.
      await supervisor.start(workers)
      await untilRunning(site, workers)
    },
  },
  poison: {
    title: 'ten jobs that kill their worker',
    version: 'old',
    hasCrashes: true,
    async play({ site }) {
      await ask(site.port, '/poison')
      await pause(POISON_WINDOW_MS)
    },
  },
  long: {
    title: 'a release during a job of a minute',
    version: 'new',
    hasLongJobs: true,
    async play(trial) {
      await ask(trial.site.port, '/jobs/long')
      await eventually('the job runs', () => trial.site.journal('started').includes('/jobs/long'))
      await switchLink(trial)
    },
  },
  hang: {
    title: 'a hung worker',
    version: 'old',
    hasCrashes: true,
    async play({ site }) {
      await ask(site.port, '/hang')
      await pause(HANG_WINDOW_MS)
    },
  },
  unready: {
    title: 'a release that never gets ready',
    version: 'old',
    hasCrashes: true,
    async play({ site, supervisor }) {
      await site.switchTo({ version: 'new', isNeverReady: true })
      await Promise.allSettled([supervisor.reload(), pause(UNREADY_WINDOW_MS)])
    },
  },
}

/** Waits until exactly `count` workers run, without the process `replaced`. */
export function untilRunning(site: Site, count: number, replaced?: number): Promise<void> {
  return eventually(`${count} workers run`, () => {
    const pids = site.pids()
    return pids.length === count && pids.every((pid) => pid !== replaced)
  })
}

async function switchLink({ site, supervisor }: Trial): Promise<void> {
  await site.switchTo({ version: 'new' })
  await supervisor.reload()
  await site.deleteOldRelease()
}
