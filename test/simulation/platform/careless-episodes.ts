/**
 * Ordinary deployments of programs that never drain or that crash. None of them may need an
 * operator.
 */
import { TRIAL_MS } from '../../../lib/core/replica/instance/arrivals.js'
import { demand } from '../sim/observation.js'
import { becomeReady, scaleTo, shuffled, stop } from './episodes.js'
import type { Episode } from './episodes.js'
import { becomesHealthy } from './health.js'
import type { InstanceHost } from './instance-host.js'
import { SERVICE } from './platform.js'
import type { Platform } from './platform.js'

export const CARELESS: readonly Episode[] = [
  killCloseTogether,
  rollWithoutDrain,
  tryBrokenVersion,
  undoCrashLoop,
  leaveBeforeSuccessors,
]

const GRACE_MS = 5000
const BACK_OFF_MS_MAX = 20_000
const UNDO_MS = 120_000

/** The old instances are killed one after the other when all new ones are ready. */
async function killCloseTogether(platform: Platform): Promise<void> {
  if (platform.options.size < 3) return
  const old = await steadyInstances(platform, platform.options.size)
  for (const _ of old) await becomeReady(platform, [platform.start()])
  for (const each of old) {
    platform.kill(each)
    // An election with a delayed packet, and the replacement after it, can take a second.
    await platform.pass(platform.random.range(1500, 3000))
  }
}

/** Up to three new instances start together. Each one that gets ready dooms an old one. */
async function rollWithoutDrain(platform: Platform): Promise<void> {
  const { random, world, options } = platform
  if (options.size < 3) return
  const old = await steadyInstances(platform, random.range(3, 5))
  const surge = random.range(1, 3)
  let starting: InstanceHost[] = []
  const isDone = await platform.until(UNDO_MS, () => {
    for (const each of old.splice(0, starting.filter(isReady).length))
      world.scheduler.after(GRACE_MS, () => platform.kill(each))
    starting = starting.filter((each) => !isReady(each))
    while (starting.length < Math.min(surge, old.length)) starting.push(platform.start())
    return old.length === 0
  })
  demand(isDone, 'readiness', () => 'the rollout does not end')
  await platform.pass(GRACE_MS + 1)
}

/**
 * One or two instances of a version that crashes start beside the healthy ones, and are deleted.
 */
async function tryBrokenVersion(platform: Platform): Promise<void> {
  const { random } = platform
  const healthy = await steadyInstances(platform, random.range(1, 3))
  const lifeMs = random.pick([500, 1000, 8000])
  const broken = Array.from({ length: random.range(1, 2) }, () => {
    return crashLoop(platform, platform.start(), lifeMs)
  })
  const hasStopped = await platform.until(
    25_000,
    () => !healthy.every(isReady) && isStuck(platform),
  )
  demand(!hasStopped, 'liveness', () => 'a broken version has stopped the healthy instances')
  for (const remove of broken) remove()
  await platform.pass(GRACE_MS + 1)
}

/**
 * All instances crash soon after each start. The platform deletes one of them for each healthy one
 * that gets ready.
 */
async function undoCrashLoop(platform: Platform): Promise<void> {
  const { random } = platform
  const old = await steadyInstances(platform, random.range(1, 3))
  const lifeMs = random.pick([2000, 4000, 8000])
  const broken = old.map((each) => crashLoop(platform, each, lifeMs))
  await platform.pass(random.range(10_000, 25_000))
  for (const remove of broken) {
    const next = platform.start()
    const isDone = await platform.until(UNDO_MS, () => isReady(next))
    demand(isDone, 'readiness', () => `${next.id} does not end the crash loop`)
    remove()
    await platform.pass(random.integer(2000))
  }
  await platform.pass(GRACE_MS + 1)
}

/** All instances leave. Their successors are listed, but have not started yet. */
async function leaveBeforeSuccessors(platform: Platform): Promise<void> {
  const { random, names, world } = platform
  const old = await steadyInstances(platform, random.range(1, 4))
  for (const { id } of old) {
    const address = `tcp://after-${id}:2888`
    names.add(SERVICE, address)
    world.scheduler.after(random.range(300, 4000), () => {
      names.remove(address)
      platform.start({ address })
    })
  }
  await stop(platform, old)
  await platform.pass(4000)
}

/** Returns that many instances, which have run for a while with right lists. */
async function steadyInstances(platform: Platform, count: number): Promise<InstanceHost[]> {
  platform.names.faults = {}
  await scaleTo(platform, count)
  await becomesHealthy(platform)
  await platform.pass(TRIAL_MS)
  return shuffled(platform)
}

function isReady({ isSettled, status }: InstanceHost): boolean {
  return isSettled && status?.established === true
}

/** True if no instance sees a running majority of its voters. */
function isStuck({ instances }: Platform): boolean {
  return instances.every(({ voterIds }) => {
    return 2 * instances.filter(({ id }) => voterIds.includes(id)).length <= voterIds.length
  })
}

/**
 * Kills the instance `lifeMs` after it has got a leader, and starts it again ever later. Its
 * address stays listed.
 *
 * @returns A function that deletes it. If it still runs after the grace period, it drains.
 */
function crashLoop(platform: Platform, first: InstanceHost, lifeMs: number): () => void {
  const { scheduler } = platform.world
  const { machine, options } = first
  let [host, backOffMs, isDeleted] = [first, 1000, false]
  const watch = (): void => {
    if (host.status?.established === true) scheduler.after(lifeMs, crash)
    else if (host.process.isAlive) scheduler.after(50, watch)
  }
  const crash = (): void => {
    platform.kill(host)
    if (isDeleted) return
    platform.hold(options.address)
    scheduler.after(backOffMs, () => {
      if (isDeleted) return
      platform.release(options.address)
      host = platform.start({ machine, address: options.address })
      watch()
    })
    backOffMs = Math.min(10 * backOffMs, BACK_OFF_MS_MAX)
  }
  watch()
  return () => {
    isDeleted = true
    if (host.process.isAlive) scheduler.after(GRACE_MS, () => host.process.isAlive && host.leave())
    else platform.release(options.address)
  }
}
