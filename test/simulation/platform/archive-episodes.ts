/**
 * All disks are lost, go back in time, or seem lost, while the service has an archive. Only a drill
 * may need an operator.
 */
import { Listing } from '../../../lib/app/archive/listing.js'
import { demand } from '../sim/observation.js'
import { begin } from './episodes.js'
import { becomesHealthy, leaderOf } from './health.js'
import { SERVICE } from './platform.js'
import type { Platform } from './platform.js'
import type { SimulatedArchive } from './simulated-archive.js'

type Episode = (platform: Platform, archive: SimulatedArchive) => Promise<void>

export const ARCHIVED: readonly Episode[] = [
  scaleToZero,
  crashAll,
  startUnseen,
  returnToSnapshots,
  drill,
  changeSecret,
  forbidFounding,
  rollArchiveBack,
]

/** A write is in the archive after this time. */
const SAVED_MS = 75_000
const RESTORE_MS = 120_000

/** The successors may start while the last saves are still in flight. */
async function scaleToZero(platform: Platform, archive: SimulatedArchive): Promise<void> {
  await restores(platform, await endAll(platform, archive))
}

/** Returns the acknowledged writes. */
async function endAll(platform: Platform, archive: SimulatedArchive): Promise<string[]> {
  const written = await writesOf(platform)
  await platform.until(SAVED_MS, () => listingOf(archive).generation > 0)
  const spreadMs = platform.random.pick([0, 20, 500])
  for (const each of platform.instances) {
    each.leave()
    await platform.pass(spreadMs * platform.random.next())
  }
  await platform.until(RESTORE_MS, () => platform.instances.length === 0)
  return [...written.keys()]
}

/** The first instances find an archive that they can only list. */
export async function beginReadOnly(platform: Platform, archive: SimulatedArchive): Promise<void> {
  archive.isReadOnly = true
  await begin(platform, platform.options.founders, 0)
  await platform.until(RESTORE_MS, () => archive.refusals.length > 0)
  demand(platform.ledger.ensembles.size === 0, 'founding', () => 'the archive is read-only')
  archive.isReadOnly = false
}

/**
 * All disks come back from snapshots. An only instance may restart before it reaches the archive.
 * Three further generations then prune.
 */
async function returnToSnapshots(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const { random, ledger } = platform
  const { clusterId } = await becomesHealthy(platform)
  const rewindLedger = ledger.snapshot(clusterId)
  const snapshots = platform.instances.map(({ machine }) => {
    const { disk } = machine
    return { machine, disk: disk.copy(random), remembered: archive.remembered.get(disk) }
  })
  await platform.pass(SAVED_MS)
  for (const each of platform.instances) platform.kill(each)
  await platform.pass(3000)
  const saved = archive.paths()
  rewindLedger()
  const isCutOff = snapshots.length === 1 && random.chance(0.7)
  archive.fails = Number(isCutOff)
  for (const { machine, disk, remembered } of snapshots) {
    machine.disk = disk
    archive.remembered.set(disk, remembered)
    platform.start({ machine })
  }
  const leader = await becomesHealthy(platform)
  if (isCutOff) {
    platform.kill(leader)
    await platform.pass(1500)
    archive.fails = 0
    platform.start({ machine: leader.machine })
  }
  const { generation } = listingOf(archive)
  const hasMoved = (): boolean => (listingOf(archive).newestBackup?.generation ?? 0) > generation
  await platform.until(SAVED_MS, hasMoved)
  for (let count = 0; count < 3; count++) await scaleToZero(platform, archive)
  await platform.until(
    SAVED_MS,
    () => listingOf(archive).newestBackup?.generation === listingOf(archive).generation,
  )
  await platform.pass(10_000)
  const left = archive.paths()
  const lost = [...saved].find((path) => ledger.everAcknowledged.has(path) && !left.has(path))
  demand(lost === undefined, 'pruning', () => `the archive has lost the only copy of ${lost}`)
  demand(/older copy/.test(archive.warnings.join()), 'warnings', () => 'nobody names the snapshot')
}

/**
 * A restored copy runs beside the service with the same archive, and is still there while the
 * service is scaled to zero.
 */
async function drill(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const leader = await becomesHealthy(platform)
  // Beside an owner that has been silent for long, a drill looks like a real restore.
  await platform.pass(15_000)
  await platform.until(SAVED_MS, () => listingOf(archive).newestBackup !== undefined)
  const restart = archive.startDrill(leader)
  await platform.pass(platform.random.pick([5000, 25_000]))
  const written = await endAll(platform, archive)
  if (platform.random.chance(0.5)) restart(true)
  await platform.pass(platform.random.pick([12_000, 45_000]))
  restart(false)
  await platform.pass(10_000)
  const saved = [...archive.files.keys()].filter((name) => name.includes('.other-d'))
  demand(saved.length > 0, 'durability', () => 'the restored copy has no backup')
  await restores(platform, written, async () => {
    const refusals = archive.refusals.length
    const isRefused = (): boolean => /outlived/.test(archive.refusals.slice(refusals).join())
    const hasSavedLast = listingOf(archive).laterBackup !== undefined
    await beginSome(platform)
    if (!hasSavedLast) return
    // This drill looks like a move to another machine, so the operator must say that it was a test.
    await platform.until(RESTORE_MS, isRefused)
    demand(isRefused(), 'founding', () => 'the later backup of the copy was ignored')
    for (const name of saved) archive.files.delete(name)
  })
}

/** The successors may be another environment. */
async function changeSecret(platform: Platform, archive: SimulatedArchive): Promise<void> {
  await platform.until(SAVED_MS, () => listingOf(archive).newestBackup !== undefined)
  const written = await endAll(platform, archive)
  const before = listingOf(archive).kept.length
  archive.secret += ' and another'
  await restores(platform, written)
  const isWarned = platform.instances.some(({ warnings }) => /another secret/.test(warnings.join()))
  demand(isWarned, 'warnings', () => 'nobody names the other secret')
  demand(listingOf(archive).kept.length > before, 'pruning', () => 'no backup was kept')
}

/** Instances with `founders: 0` leave the restore to others. */
async function forbidFounding(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const written = await endAll(platform, archive)
  const waiting = platform.start({ founders: 0 })
  await platform.pass(40_000)
  demand(!waiting.hasData, 'founding', () => '`founders` is 0')
  platform.kill(waiting)
  await restores(platform, written)
}

/** The archive goes back to the time before the last restore, while the ensemble runs. */
async function rollArchiveBack(platform: Platform, archive: SimulatedArchive): Promise<void> {
  await platform.until(SAVED_MS, () => listingOf(archive).newestBackup !== undefined)
  const snapshot = new Map(archive.files)
  await scaleToZero(platform, archive)
  await platform.pass(20_000)
  archive.files.clear()
  for (const [name, file] of snapshot) archive.files.set(name, file)
  await platform.pass(SAVED_MS)
  demand(/rolled back/.test(archive.warnings.join()), 'warnings', () => 'nobody names the rollback')
  await scaleToZero(platform, archive)
}

function listingOf({ files }: SimulatedArchive): Listing {
  return new Listing([...files.keys()])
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

/**
 * Empty instances see only each other and the archive. They must not replace the running ensemble.
 */
async function startUnseen(platform: Platform, archive: SimulatedArchive): Promise<void> {
  const { instances: old, names, ledger } = platform
  await platform.until(SAVED_MS, () => listingOf(archive).generation > 0)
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

function beginSome(platform: Platform): Promise<void> {
  const { random, options } = platform
  return begin(platform, random.range(options.founders, 5), random.pick([0, 500]))
}

async function restores(
  platform: Platform,
  paths: readonly string[],
  start = beginSome,
): Promise<void> {
  const { ledger } = platform
  const lastToken = ledger.lastZxidOf(SERVICE)
  await start(platform)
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
