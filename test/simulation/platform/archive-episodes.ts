/** All disks are lost, or seem so, while the service has an archive. None of these episodes may need an operator. */
import { Listing } from '../../../lib/app/archive/listing.js'
import { demand } from '../sim/observation.js'
import { begin } from './episodes.js'
import { becomesHealthy, leaderOf } from './health.js'
import { SERVICE } from './platform.js'
import type { Platform } from './platform.js'
import type { SimulatedArchive } from './simulated-archive.js'

type Episode = (platform: Platform, archive: SimulatedArchive) => Promise<void>

export const ARCHIVED: readonly Episode[] = [scaleToZero, crashAll, startUnseen]

/** A write is in the archive after this time. */
const SAVED_MS = 75_000
const RESTORE_MS = 120_000

/** The successors may start while the last saves are still on their way. */
async function scaleToZero(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const written = await writesOf(platform)
  await platform.until(SAVED_MS, () => new Listing([...archive.files.keys()]).generation > 0)
  const spreadMs = platform.random.pick([0, 20, 500])
  for (const each of platform.instances) {
    each.leave()
    await platform.pass(spreadMs * platform.random.next())
  }
  await platform.until(RESTORE_MS, () => platform.instances.length === 0)
  await restores(platform, [...written.keys()])
}

/** The archive is unreachable when the successors start, and then fails now and then. */
async function crashAll(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const { random } = platform
  const saved = [...(await writesOf(platform)).keys()]
  await platform.pass(SAVED_MS)
  for (const each of platform.instances) platform.kill(each)
  const [outageMs, refusals] = [random.pick([0, 25_000]), archive.refusals.length]
  const { scheduler } = platform.world
  archive.fails = 1
  scheduler.after(outageMs, () => (archive.fails = 0.1))
  scheduler.after(outageMs + 10_000, () => (archive.fails = 0))
  await restores(platform, saved)
  const isRefused = outageMs === 0 || archive.refusals.length > refusals
  demand(isRefused, 'warnings', () => 'no start has failed during the outage')
  const isWarned = platform.instances.some(({ warnings }) => / s old/.test(warnings.join()))
  demand(isWarned, 'warnings', () => 'nobody says how old the restored state is')
}

/** Empty instances see only each other and the archive. They must not replace the running ensemble. */
async function startUnseen(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const { instances: old, names, ledger } = platform
  await platform.until(SAVED_MS, () => archive.files.size > 0)
  const ensembles = ledger.ensembles.size
  for (const { options } of old) names.remove(options.address)
  for (let count = 0; count < platform.options.founders; count++) platform.start()
  platform.partition((each) => (old.includes(each) ? 1 : -1))
  await platform.pass(45_000)
  demand(ledger.ensembles.size === ensembles, 'founding', () => 'there is a second ensemble')
  for (const { options } of old) names.add(SERVICE, options.address)
  platform.heal()
  await becomesHealthy(platform)
}

/** The map goes on collecting the ensemble's acknowledged writes. */
async function writesOf(platform: Platform): Promise<ReadonlyMap<string, unknown>> {
  const { clusterId } = await becomesHealthy(platform)
  return platform.ledger.ensembles.get(clusterId)!.acknowledged
}

async function restores(platform: Platform, paths: readonly string[]): Promise<void> {
  const { ledger, random, options } = platform
  const lastToken = ledger.lastZxidOf(SERVICE)
  await begin(platform, random.range(options.founders, 5), random.pick([0, 500]))
  await platform.until(RESTORE_MS, () => leaderOf(platform) !== undefined)
  const { clusterId, process } = await becomesHealthy(platform)
  const lost = paths.find((path) => process.replica.loaded?.tree.get(path) === undefined)
  demand(lost === undefined, 'durability', () => `the restored ensemble lacks ${lost}`)
  await platform.pass(500)
  const { decided, acknowledged } = ledger.ensembles.get(clusterId)!
  const areGreater = [...decided.values()].every(({ zxid }) => zxid > lastToken)
  demand(areGreater, 'tokens', () => 'the restored ensemble repeats a token')
  for (const path of paths) acknowledged.set(path, 0)
}
