/**
 * What a platform does to a healthy ensemble. The kind of an episode says how well the ensemble
 * must tolerate it.
 */
import { clockZxid, COUNTER_MAX, epochOf, formatZxid } from '../../../lib/core/protocol/zxid.js'
import { majorityOf } from '../../../lib/core/zab/election.js'
import { Disk } from '../../../lib/testing/disk.js'
import { demand } from '../sim/observation.js'
import { becomesHealthy, leaderOf } from './health.js'
import type { InstanceHost } from './instance-host.js'
import { SERVICE } from './platform.js'
import type { Platform } from './platform.js'

export type Episode = (platform: Platform) => Promise<void>

const INSTANCES_MAX = 9
const READY_MS = 20_000
const EPOCH_MS = 300_000

/** No write may fail or wait long, and no instance may wait for its timeout. */
export const ORDERLY: readonly Episode[] = [scale, roll, drainAllButOne]
/** The same ensemble must become healthy by itself. */
export const BEARABLE: readonly Episode[] = [killMinority, rollByKilling, restartAll, split]
/** The ensemble may need its operator. */
export const DISASTERS: readonly Episode[] = [loseMajority, loseAll, storm]

function scale(platform: Platform): Promise<void> {
  return scaleTo(platform, platform.random.range(1, INSTANCES_MAX))
}

export async function scaleTo(platform: Platform, count: number): Promise<void> {
  while (platform.instances.length < count) platform.start()
  await stop(platform, shuffled(platform).slice(count))
}

/**
 * Replaces every instance. The new ones start before or after the old ones end, and with their
 * disks or without.
 */
async function roll(platform: Platform): Promise<void> {
  const { random, instances } = platform
  const isSurge = instances.length === 1 || random.chance(0.6)
  const keepsDisks = !isSurge && random.chance(0.5)
  const step = random.range(1, Math.min(3, isSurge ? 3 : instances.length - 1))
  const old = random.chance(0.5) ? instances : shuffled(platform)
  while (old.length > 0) {
    const batch = old.splice(0, step)
    if (!isSurge) await stop(platform, batch)
    const started = batch.map(({ machine }) => platform.start(keepsDisks ? { machine } : {}))
    await becomeReady(platform, started)
    if (isSurge) await stop(platform, batch)
  }
}

function drainAllButOne(platform: Platform): Promise<void> {
  return stop(platform, shuffled(platform).slice(1))
}

export async function becomeReady(
  platform: Platform,
  hosts: readonly InstanceHost[],
): Promise<void> {
  await platform.until(READY_MS, () => hosts.every(({ isSettled }) => isSettled))
  const late = hosts.find(({ isSettled }) => !isSettled)
  demand(late === undefined, 'readiness', () => `${late?.id} is not ready in time`)
}

export async function stop(platform: Platform, hosts: readonly InstanceHost[]): Promise<void> {
  const spreadMs = platform.random.pick([0, 0, 20, 500])
  for (const host of hosts) {
    host.leave()
    await platform.pass(spreadMs * platform.random.next())
  }
  await platform.until(READY_MS, () => hosts.every(({ process }) => !process.isAlive))
  const late = hosts.find(({ state }) => state !== 'left')
  demand(late === undefined, 'leaving', () => `${late?.id} has not been released in time`)
}

/** Kills any observers, and as many voters as the ensemble can spare. Some of them return. */
async function killMinority(platform: Platform): Promise<void> {
  const { random } = platform
  const voterIds = leaderOf(platform)?.voterIds ?? []
  const voters = shuffled(platform).filter(({ id }) => voterIds.includes(id))
  const observers = platform.instances.filter((each) => !voters.includes(each))
  const victims = [
    ...voters.slice(majorityOf(voterIds.length)),
    ...observers.filter(() => random.chance(0.3)),
  ]
  for (const each of victims) platform.kill(each, random.pick([0, 5000]))
  await platform.pass(random.integer(10_000))
  for (const each of victims) if (random.chance(0.8)) replace(platform, each)
}

/** Kills the next instance as soon as the replacement of the last one is ready. */
async function rollByKilling(platform: Platform): Promise<void> {
  const voterIds = leaderOf(platform)?.voterIds ?? []
  const voters = platform.instances.filter(({ id }) => voterIds.includes(id))
  if (voters.length <= majorityOf(voterIds.length)) return
  for (const each of shuffled(platform).slice(0, 4)) {
    platform.kill(each, platform.random.pick([0, 5000]))
    await becomeReady(platform, [platform.start()])
  }
}

async function restartAll(platform: Platform): Promise<void> {
  const { random } = platform
  const all = shuffled(platform)
  const isOrderly = random.chance(0.5)
  for (const each of all) {
    if (isOrderly) each.leave()
    else platform.kill(each)
  }
  await platform.until(READY_MS, () => platform.instances.length === 0)
  for (const { machine } of all) {
    platform.start({ machine })
    await platform.pass(random.integer(2000))
  }
}

async function split(platform: Platform): Promise<void> {
  const { random } = platform
  for (let count = random.range(1, 3); count > 0; count -= 1) {
    platform.partition(() => random.pick([-1, -1, 0, 1, 1]))
    await platform.pass(random.integer(12_000))
  }
}

async function loseMajority(platform: Platform): Promise<void> {
  const voterIds = leaderOf(platform)?.voterIds ?? []
  const voters = shuffled(platform).filter(({ id }) => voterIds.includes(id))
  const victims = voters.slice(0, platform.random.range(majorityOf(voters.length), voters.length))
  // Some survivors miss the last writes.
  platform.partition((each) => (victims.includes(each) ? 1 : platform.random.pick([-1, 0])))
  await platform.pass(platform.random.integer(1000))
  for (const each of victims) platform.kill(each)
  for (const _ of victims) platform.start()
}

async function loseAll(platform: Platform): Promise<void> {
  const { ledger, options } = platform
  const last = ledger.lastZxidOf(SERVICE)
  // Tokens grow only if the clock has passed five minutes for each election.
  const epochs = epochOf(last) - epochOf(clockZxid(platform.wall + platform.now, COUNTER_MAX))
  platform.wall += Math.max(0, epochs) * EPOCH_MS
  for (const each of platform.instances) platform.kill(each)
  platform.names.faults = {}
  await begin(platform, platform.random.range(options.founders, INSTANCES_MAX), 0)
  const leader = await becomesHealthy(platform)
  await platform.pass(500)
  const first = ledger.ensembles.get(leader.clusterId)?.decided.get(0)?.zxid ?? 0
  demand(first > last, 'tokens', () => `${formatZxid(first)} follows ${formatZxid(last)}`)
  const isWarned = platform.instances.some(({ warnings }) => /new, empty/.test(warnings.join()))
  demand(isWarned, 'warnings', () => 'nobody says that the new ensemble is empty')
}

/** Starts empty instances, each up to `pauseMs` after the one before. */
export async function begin(platform: Platform, count: number, pauseMs: number): Promise<void> {
  for (let left = count; left > 0; left -= 1) {
    platform.start()
    await platform.pass(pauseMs * platform.random.next())
  }
}

/**
 * Does everything at random, and waits for nothing. Half of the blows wait for a founding or a
 * change of the voters.
 */
export async function storm(platform: Platform): Promise<void> {
  const { random } = platform
  const pauseMs = random.pick([30, 500, 4000])
  const votes = (): string =>
    platform.instances.map(({ hasVote, voterIds }) => [hasVote, voterIds]).join()
  const ended: InstanceHost[] = []
  for (let count = random.range(3, 12); count > 0; count -= 1) {
    const before = votes()
    const end = platform.now + (random.chance(0.5) ? 6000 : 0)
    while (platform.now < end && votes() === before) await platform.pass(random.range(1, 12))
    if (votes() === before) await platform.pass(pauseMs * random.next())
    const [victim] = shuffled(platform)
    const blow = victim && random.pick(['start', 'kill', 'replace', 'leave', 'cut', 'heal'])
    if (victim === undefined || blow === 'start') {
      const former = ended.pop()
      if (platform.instances.length < INSTANCES_MAX) replace(platform, former)
    } else if (blow === 'leave') victim.leave()
    else if (blow === 'cut') platform.partition(() => random.pick([-1, -1, 0, 1, 1]))
    else if (blow === 'heal') platform.heal()
    else {
      platform.kill(victim, random.pick([0, 5000]))
      if (blow === 'kill') ended.push(victim)
      else replace(platform, victim)
    }
  }
  await platform.until(READY_MS, () => platform.instances.every(({ state }) => state === 'staying'))
}

/**
 * Starts an instance with a new directory, with the former one, or with the former id and a wiped
 * database.
 */
function replace(platform: Platform, former: InstanceHost | undefined): void {
  const { random, world } = platform
  if (former === undefined || random.chance(0.4)) return void platform.start()
  const { machine } = former
  if (random.chance(0.3)) machine.disk = new Disk(world.random(`disk ${random.uint32()}`))
  platform.start({ machine })
}

export function shuffled({ instances, random }: Platform): InstanceHost[] {
  const ranked = instances.map((host) => ({ host, rank: random.next() }))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ host }) => host)
}
