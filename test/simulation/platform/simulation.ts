/** One run of the platform. The seed decides the options, the episodes and their faults. */
import { Random } from '../../../lib/core/base/random.js'
import { Trace } from '../../../lib/testing/trace.js'
import { demand, Violation } from '../sim/observation.js'
import { ARCHIVED, beginReadOnly } from './archive-episodes.js'
import { CARELESS } from './careless-episodes.js'
import { BEARABLE, begin, DISASTERS, ORDERLY, storm } from './episodes.js'
import type { Episode } from './episodes.js'
import { becomesHealthy, becomesTidy } from './health.js'
import type { LookUpFaults } from './name-server.js'
import { repair } from './operator.js'
import { Platform } from './platform.js'

export interface Report {
  violation: string | undefined
  /** The longest wait of a write in an orderly episode. */
  longestWaitMs: number
  /** The numbers of episodes by name, and of other events. */
  readonly counts: Map<string, number>
}

const EPISODES = 5
const ORDERLY_WAIT_MS = 1000
const NEIGHBOR = 'blog'
const BAD_LOOKUPS: readonly LookUpFaults[] = [
  {},
  { staleMs: 10_000 },
  { omits: 0.4 },
  { omits: 1 },
  { fails: 0.5 },
  { staleMs: 5000, omits: 0.2, fails: 0.2 },
]

export async function simulate(seed: number, trace: Trace = new Trace()): Promise<Report> {
  const random = new Random(seed)
  const size = random.pick([1, 2, 3, 3, 3, 3, 5, 5])
  const founders = random.pick([1, Math.min(2, size), size])
  const platform = new Platform(
    { seed, size, founders, zones: random.range(1, 3), hasArchive: seed % 9 < 3 },
    trace,
  )
  const report: Report = { violation: undefined, longestWaitMs: 0, counts: new Map() }
  platform.note(JSON.stringify(platform.options))
  try {
    await (platform.options.hasArchive === true ? playWithArchive : play)(platform, report)
  } catch (error) {
    const text = error instanceof Violation ? error.message : `error: ${(error as Error).stack}`
    report.violation = `${text}\n  at ${(platform.now / 1000).toFixed(3)} s`
  }
  const clusterIds = [...platform.ledger.ensembles.keys()]
  const revivals = clusterIds.filter((each) => each.includes('-')).length
  report.counts.set('foundings', clusterIds.length - revivals).set('revivals', revivals)
  report.counts.set('writes', platform.writers.writes)
  return report
}

async function play(platform: Platform, report: Report): Promise<void> {
  const { random, options } = platform
  const hasNeighbor = random.chance(0.3)
  await disaster(platform, async () => {
    await begin(platform, random.range(options.founders, 6), random.pick([0, 500, 3000]))
    if (random.chance(0.4)) await storm(platform)
  })
  for (let count = 0; count < EPISODES; count += 1) {
    const group = random.pick([ORDERLY, ORDERLY, BEARABLE, CARELESS, DISASTERS])
    const episode = random.pick(group)
    const { name } = episode
    platform.note(`episode ${name}`)
    report.counts.set(name, (report.counts.get(name) ?? 0) + 1)
    if (hasNeighbor) moveNeighbor(platform)
    if (group === DISASTERS) await disaster(platform, episode)
    else if (group !== ORDERLY) await bearable(platform, episode)
    else report.longestWaitMs = Math.max(report.longestWaitMs, await orderly(platform, episode))
  }
  await becomesTidy(platform)
}

/** The archive fails during ordinary episodes, which must not notice that. Then it is needed. */
async function playWithArchive(platform: Platform, report: Report): Promise<void> {
  const { random, options, archive } = platform
  if (random.chance(0.2)) await beginReadOnly(platform, archive)
  else await begin(platform, random.range(options.founders, 5), 0)
  for (let count = 0; count < 2; count += 1) {
    const ordinary = random.pick([...ORDERLY, ...BEARABLE, ...CARELESS])
    const archived = random.pick(ARCHIVED)
    for (const { name } of [ordinary, archived])
      report.counts.set(name, (report.counts.get(name) ?? 0) + 1)
    platform.note(`episodes ${ordinary.name} and ${archived.name}`)
    await becomesHealthy(platform)
    archive.fails = random.pick([0, 0.3, 1])
    await bearable(platform, ordinary)
    archive.fails = 0
    await archived(platform, archive)
    archive.checkPruning()
    const alarm = archive.warnings.splice(0).find((text) => /older copy|saves there too/.test(text))
    demand(
      alarm === undefined || archived.name === 'returnToSnapshots',
      'warnings',
      () => `${alarm}`,
    )
  }
  await becomesTidy(platform)
}

/** Returns the longest wait of a write. */
async function orderly(platform: Platform, episode: Episode): Promise<number> {
  const { writers } = platform
  // The sessions recover from the episode before.
  await platform.pass(3000)
  Object.assign(writers, { failures: 0, longestWaitMs: 0 })
  platform.names.faults = { staleMs: platform.random.pick([0, 1500]) }
  await keepsEnsemble(platform, episode)
  const { failures, longestWaitMs } = writers
  demand(failures === 0, 'orderly', () => `${failures} writes have failed`)
  demand(longestWaitMs < ORDERLY_WAIT_MS, 'orderly', () => `a write has waited ${longestWaitMs} ms`)
  return longestWaitMs
}

function bearable(platform: Platform, episode: Episode): Promise<void> {
  // An instance that is told of no other may found a second ensemble, so these lists are complete.
  platform.names.faults = { staleMs: 1500, fails: platform.random.pick([0, 0.5]) }
  return keepsEnsemble(platform, episode)
}

async function keepsEnsemble(platform: Platform, episode: Episode): Promise<void> {
  const { clusterId } = await becomesHealthy(platform)
  await episode(platform)
  calm(platform)
  const leader = await becomesHealthy(platform)
  demand(leader.clusterId === clusterId, 'durability', () => 'a new ensemble has replaced the old')
}

async function disaster(platform: Platform, episode: Episode): Promise<void> {
  platform.names.faults = platform.random.pick(BAD_LOOKUPS)
  await episode(platform)
  await platform.pass(platform.random.integer(6000))
  calm(platform)
  await repair(platform)
  await becomesHealthy(platform)
}

function calm(platform: Platform): void {
  platform.heal()
  platform.names.faults = {}
}

/** Another service with the same secret takes addresses that are free, and frees others. */
function moveNeighbor(platform: Platform): void {
  const running = platform.instancesOf(NEIGHBOR)
  if (running.length === 0) for (const _ of [1, 2, 3]) platform.start({ service: NEIGHBOR })
  for (const host of running) {
    platform.world.scheduler.after(platform.random.integer(3000), () => {
      if (!host.process.isAlive) return
      platform.kill(host)
      platform.start({ machine: host.machine })
    })
  }
}
