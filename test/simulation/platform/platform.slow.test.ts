/**
 * Some seeds of the platform, and a short story for each rule of instances.
 * `npm run long -- platform` runs 500 seeds.
 */
import test from 'ava'
import { IS_THOROUGH } from '../../thorough.js'
import { CARELESS } from './careless-episodes.js'
import { begin, stop } from './episodes.js'
import { becomesHealthy, leaderOf } from './health.js'
import type { InstanceHost } from './instance-host.js'
import { revive } from './operator.js'
import { Platform, SERVICE } from './platform.js'
import { simulate } from './simulation.js'

function emptyPlatform(founders = 3): Platform {
  return new Platform({ seed: 1, size: 3, founders, zones: 1 })
}

async function platformWith(count: number): Promise<Platform> {
  const platform = emptyPlatform()
  await begin(platform, count, 0)
  await becomesHealthy(platform)
  await platform.pass(1000)
  return platform
}

function votersOf(platform: Platform): InstanceHost[] {
  return platform.instances.filter(({ id }) => leaderOf(platform)?.voterIds.includes(id))
}

/** CI has seeds with few instances, which take the least time. */
const SEEDS = IS_THOROUGH ? Array.from({ length: 40 }, (_, index) => index + 1) : [5, 23]

for (const seed of SEEDS) {
  test(`instances keep their ensemble on a changing platform: seed ${seed}`, async (t) => {
    const { violation } = await simulate(seed)
    t.is(violation, undefined, `replay with: npm run long -- platform --seed ${seed}`)
  })
}

test('empty instances found nothing while a listed address is silent', async (t) => {
  const platform = emptyPlatform()
  platform.names.add(SERVICE, 'tcp://silent:2888')
  await begin(platform, 3, 0)
  await platform.pass(4000)
  t.is(platform.ledger.ensembles.size, 0)
  platform.names.remove('tcp://silent:2888')
  t.is((await becomesHealthy(platform)).voterIds.length, 3)
})

test('with founders 0, empty instances found nothing', async (t) => {
  const platform = emptyPlatform(0)
  await begin(platform, 3, 0)
  await platform.pass(4000)
  t.is(platform.ledger.ensembles.size, 0)
})

for (const lost of [1, 3]) {
  test(`instances with traces of lost data join, but never found: ${lost} of 3`, async (t) => {
    const platform = await platformWith(3)
    const machines = platform.instances.map(({ machine }) => machine)
    for (const each of platform.instances) platform.kill(each)
    // The database that replaces a missing one has no cluster id, and is marked as damaged.
    for (const { disk } of machines.slice(0, lost)) disk.rot = 'meta'
    for (const machine of machines) platform.start({ machine })
    await platform.pass(60_000)
    t.is(platform.ledger.ensembles.size, 1)
    t.deepEqual(
      platform.instances.map(({ hasVote }) => hasVote),
      machines.map(() => lost === 1),
    )
  })
}

test('a founding that breaks off before its first txn begins again', async (t) => {
  const platform = emptyPlatform()
  await begin(platform, 3, 0)
  const isBegun = ({ clusterId }: InstanceHost): boolean => clusterId !== ''
  await platform.world.scheduler.runUntil(5000, () => platform.instances.some(isBegun))
  const clusterId = platform.instances.find(isBegun)?.clusterId
  for (const each of platform.instances) if (!isBegun(each)) platform.kill(each)
  await begin(platform, 2, 0)
  t.not((await becomesHealthy(platform)).clusterId, clusterId)
})

test('two ensembles that meet both warn, and stay apart', async (t) => {
  const platform = emptyPlatform(1)
  platform.names.faults = { omits: 1 }
  await begin(platform, 2, 0)
  await platform.pass(3000)
  platform.names.faults = {}
  await platform.pass(12_000)
  t.true(platform.instances.every(({ warnings }) => /two ensembles/.test(warnings.join())))
  t.is(new Set(platform.instances.map(({ clusterId }) => clusterId)).size, 2)
})

test('a founder whose founding has broken off joins an older ensemble', async (t) => {
  const platform = await platformWith(3)
  const old = platform.instances
  for (const { options } of old) platform.names.remove(options.address)
  platform.wall += 3_600_000
  const founders = [platform.start(), platform.start(), platform.start()]
  platform.partition((host) => (old.includes(host) ? -1 : 1))
  const hasBegun = (): boolean => founders.some(({ hasVote }) => hasVote)
  t.true(await platform.world.scheduler.runUntil(platform.now + 10_000, hasBegun))
  for (const each of founders) if (!each.hasVote) platform.kill(each)
  platform.heal()
  for (const { options } of old) platform.names.add(SERVICE, options.address)
  t.is((await becomesHealthy(platform)).clusterId, old[0]?.clusterId ?? '')
})

test('observers know the new voter before the leader hands over to it', async (t) => {
  const platform = new Platform({ seed: 1, size: 1, founders: 1, zones: 1 })
  await begin(platform, 3, 0)
  const leader = await becomesHealthy(platform)
  const others = platform.instances.filter((each) => each !== leader)
  leader.leave()
  const isOver = (): boolean => others.every(({ status }) => status?.leader !== leader.id)
  t.true(await platform.world.scheduler.runUntil(platform.now + 10_000, isOver))
  for (const { voterIds } of others) t.true(voterIds.some((id) => id !== leader.id))
})

test('an observer dials a new voter at its stored address, not by an old node descriptor', async (t) => {
  const platform = new Platform({ seed: 1, size: 2, founders: 2, zones: 1 })
  await begin(platform, 4, 0)
  const leader = await becomesHealthy(platform)
  await platform.pass(6000)
  const voters = votersOf(platform)
  const [observer, moved] = platform.instances.filter((each) => !voters.includes(each))
  if (observer === undefined || moved === undefined) return t.fail()
  // Without answers to its probes, the observer keeps the descriptor of the old address.
  const execute = observer.execute.bind(observer)
  observer.execute = (effect): void => (effect.kind === 'probe' ? undefined : execute(effect))
  platform.kill(moved)
  platform.start({ machine: moved.machine, address: 'tcp://moved:2888' })
  await becomesHealthy(platform)
  await stop(
    platform,
    voters.filter((each) => each !== leader),
  )
  t.true(await platform.until(10_000, () => observer.status?.connected.includes(moved.id) === true))
})

test('a spare in another zone gets the vote of a dead voter', async (t) => {
  const platform = await platformWith(3)
  for (const zone of ['b', 'b']) platform.start({ zone })
  await becomesHealthy(platform)
  for (const each of votersOf(platform)) if (each.options.zone === 'b') platform.kill(each)
  await becomesHealthy(platform)
  const zones = votersOf(platform).map(({ options }) => options.zone)
  t.deepEqual(zones.sort(), ['b', 'zone 0', 'zone 0'])
})

test('with fewer instances than size, a ready replacement lets the next voter die', async (t) => {
  const platform = new Platform({ seed: 1, size: 5, founders: 3, zones: 1 })
  await begin(platform, 3, 0)
  await becomesHealthy(platform)
  for (const each of platform.instances.slice(0, 2)) {
    platform.kill(each)
    const replacement = platform.start()
    t.true(await platform.until(10_000, () => replacement.isSettled))
  }
})

test('when all voters leave at once, the only observer takes over', async (t) => {
  const platform = await platformWith(4)
  const { clusterId } = await becomesHealthy(platform)
  await stop(platform, votersOf(platform))
  const leader = await becomesHealthy(platform)
  t.deepEqual([leader.clusterId, leader.voterIds], [clusterId, [leader.id]])
  t.is(platform.writers.failures, 0)
})

test('the ensemble returns when its instances restart at each other’s addresses', async (t) => {
  const platform = await platformWith(3)
  const { clusterId } = await becomesHealthy(platform)
  const { instances } = platform
  for (const each of instances) platform.kill(each)
  for (const [index, { machine }] of instances.entries())
    platform.start({ machine, address: instances.at(index - 1)?.options.address ?? '' })
  t.is((await becomesHealthy(platform)).clusterId, clusterId)
})

test('one of two survivors revives the ensemble, and the other joins it', async (t) => {
  const platform = new Platform({ seed: 1, size: 1, founders: 1, zones: 1 })
  await begin(platform, 3, 0)
  await becomesHealthy(platform)
  for (const each of votersOf(platform)) platform.kill(each)
  await platform.pass(25_000)
  await revive(platform)
  t.is((await becomesHealthy(platform)).voterIds.length, 1)
})

test('a voter returns with its disk at a new address while the others have a leader', async (t) => {
  const platform = await platformWith(3)
  for (const each of platform.instances) {
    platform.kill(each, 5000)
    await platform.pass(8000)
    const moved = platform.start({ machine: each.machine, address: `tcp://moved-${each.id}:2888` })
    t.true(await platform.until(8000, () => moved.isSettled))
  }
})

for (const episode of CARELESS) {
  test(`the ensemble needs no operator after the episode ${episode.name}`, async (t) => {
    for (const seed of IS_THOROUGH ? [1, 2, 3, 4] : [1]) {
      const platform = new Platform({ seed, size: 3, founders: 1, zones: 1 })
      platform.start()
      const { clusterId } = await becomesHealthy(platform)
      await episode(platform)
      t.is((await becomesHealthy(platform)).clusterId, clusterId)
    }
  })
}

test('only the last instance warns of the only copy, and it waits for none that has left', async (t) => {
  const platform = await platformWith(3)
  const { instances, now } = platform
  for (const each of instances) {
    await stop(platform, [each])
    platform.hold(each.options.address)
  }
  const warned = instances.map(({ warnings }) => /only copy/.test(warnings.join()))
  t.deepEqual(warned, [false, false, true])
  t.true(platform.now - now < 4000)
})

test('the last instance gives up a successor that never starts, and warns unless it has an archive', async (t) => {
  for (const hasArchive of [false, true]) {
    const platform = emptyPlatform(1)
    const last = platform.start({ hasArchive })
    await becomesHealthy(platform)
    platform.hold('tcp://never:2888')
    await stop(platform, [last])
    t.is(/only copy/.test(last.warnings.join()), !hasArchive)
  }
})

test('another spelling of the host name founds nothing, and a new name founds with a warning', async (t) => {
  const platform = emptyPlatform(1)
  const old = platform.start({ isNamed: false })
  await becomesHealthy(platform)
  for (const name of ['shop.internal', 'blog']) platform.names.add(name, old.options.address)
  const respelled = platform.start({ service: 'shop.internal', isNamed: false })
  const named = platform.start({ service: 'blog' })
  await platform.pass(5000)
  t.deepEqual([respelled.hasData, named.hasData], [false, true])
  for (const { warnings } of [respelled, named]) t.regex(warnings.join(), /under the name "shop"/)
  platform.kill(respelled)
  platform.start({ machine: respelled.machine, service: SERVICE })
  t.is((await becomesHealthy(platform)).voterIds.length, 2)
})

test('a voter that leaves just after another has vanished leaves a majority behind', async (t) => {
  const platform = await platformWith(3)
  const leader = await becomesHealthy(platform)
  const [vanished, leaving] = platform.instances.filter((each) => each !== leader)
  platform.partition((each) => (each === vanished ? 1 : -1))
  await platform.pass(50)
  await stop(platform, [leaving!])
  t.deepEqual(leader.voterIds, [leader.id])
})

test('a version that crashes takes no majority from voters that have just restarted', async (t) => {
  const platform = await platformWith(3)
  const old = platform.instances
  for (const each of old) platform.kill(each)
  const restarted = old.map(({ machine, options }) =>
    platform.start({ machine, address: options.address }),
  )
  await platform.until(30_000, () => restarted.every(({ isSettled }) => isSettled))
  await platform.pass(2000)
  const broken = [platform.start(), platform.start()]
  await platform.pass(3000)
  for (const each of broken) platform.kill(each)
  await platform.pass(8000)
  t.truthy(leaderOf(platform))
})

test('a new instance is on trial although its clock is behind', async (t) => {
  const platform = emptyPlatform(1)
  const healthy = platform.start()
  await platform.pass(15_000)
  platform.wall -= 30_000
  platform.start()
  await platform.pass(2000)
  t.deepEqual(healthy.voterIds, [healthy.id])
})
