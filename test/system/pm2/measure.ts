/** Plays one scenario on a fresh service under load, and counts what went wrong. */
import { eventually, freePorts, pause, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import { ask, Load } from './load.js'
import { untilRunning } from './scenarios.js'
import type { Scenario } from './scenarios.js'
import { Site } from './site.js'
import { SUPERVISORS } from './supervisors.js'
import type { Side } from './supervisors.js'

/** The time under load before and after a scenario. */
const CALM_MS = 1500
const PROBE_MS = 30_000

export interface Result {
  readonly sent: number
  readonly refused: number
  readonly failures: readonly string[]
  /** Attempts of healthy jobs that started and never finished. */
  readonly cutOff: number
  /** Attempts of healthy jobs after their first one. */
  readonly repeated: number
  /** The versions that answer at the end. */
  readonly serving: string
}

export async function measure(
  scope: Scope,
  scenario: Scenario,
  side: Side,
  workers: number,
): Promise<Result> {
  const site = new Site(temporaryDirectory(scope), await freePorts(1))
  await site.switchTo({ version: 'old' })
  const supervisor = SUPERVISORS[side](scope, site)
  await supervisor.start(workers, scenario.hasLongJobs)
  await untilRunning(site, workers)
  const load = new Load(site.port)
  scope.teardown(() => load.stop())
  await pause(CALM_MS)
  await scenario.play({ site, supervisor, load, workers })
  await pause(CALM_MS)
  await load.stop()
  const serving = await servingVersions(site.port, workers)
  if (!scenario.hasCrashes) await untilJobsFinish(site)
  await supervisor.stop()
  const started = site.journal('started')
  const cutOff = started.length - site.journal('finished').length
  const repeated = started.length - new Set(started).size
  const { sent, refused, failures } = load
  return { sent, refused, failures, cutOff, repeated, serving }
}

/** Asks often enough to reach every worker, and tries again while none answers. */
async function servingVersions(port: number, workers: number): Promise<string> {
  for (const end = performance.now() + PROBE_MS; performance.now() < end;) {
    const answers = await Promise.allSettled(Array.from({ length: 4 * workers }, () => ask(port)))
    const versions = answers.flatMap((each) => ('value' in each ? each.value.version : []))
    if (versions.length > 0) return [...new Set(versions)].sort().join(' and ')
    await pause(300)
  }
  return 'none'
}

function untilJobsFinish(site: Site): Promise<void> {
  return eventually('every accepted job finishes', () => {
    const finished = new Set(site.journal('finished'))
    return finished.size > 0 && site.journal('put').every((job) => finished.has(job))
  })
}
