/**
 * Runs the properties of all recipes in groups, on clients of three Apache servers. Proxies cut the
 * connections of each recipe several times a second, sessions expire, and one server after the
 * other is killed. Afterwards each recipe must make progress, and leave no ephemeral and no watch.
 *
 *   npm run long -- apache-recipes [--seconds 30] [--recipe lock,store] [--seed 1]
 *
 * `--seconds` is each group's time with faults. The seed decides only the choices of users and
 * faults, so a run does not repeat. The exit code is 1 after a violation.
 */
import { parseArgs } from 'node:util'
import { connect } from '../../../../lib/client/index.js'
import type { Client } from '../../../../lib/client/index.js'
import { Random } from '../../../../lib/core/base/random.js'
import { PROPERTIES } from '../../../parts/recipes/property/all.js'
import { QUEUE_VARIANTS } from '../../../parts/recipes/queue-model/property.js'
import { eventually, pause } from '../../../support.js'
import { zooKeeperMissing } from '../apache-zookeeper.js'
import { expectProgress } from '../../../progress.js'
import { Quorum } from './quorum.js'
import { RealTrial } from './real-trial.js'

/** With many more properties at once, each has too few steps on two cores to find anything. */
const GROUP_SIZE = 8
/** The time between the return of a server and the next kill. */
const WHOLE_MS = 3000
/** A client drops the copy of an unused recipe within this time. */
const WATCHES_MS = 45_000
const PROBE_MS = 200
const PROBES = 9
/** A group ends this long after its faults at the latest. */
const REST_MS_MAX = 400_000
/** The faults go on for up to this much longer, until each recipe has had a success during them. */
const EXTRA_MS_MAX = 300_000

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '30' },
    recipe: { type: 'string' },
    seed: { type: 'string', default: '1' },
  },
})
const [faultMs, seed] = [1000 * Number(values.seconds), Number(values.seed)]
if (!(faultMs > 0) || !Number.isSafeInteger(seed))
  throw new Error('expected a positive number for --seconds, and an integer for --seed')
// The store's model needs the txns of a simulated ensemble, and that of blame its processes.
// Apache's quotas have no reserve.
const available = [...PROPERTIES, ...QUEUE_VARIANTS].filter(
  ({ clients, name }) =>
    clients === true && !['store-model', 'queue-blame', 'queue-full-quota'].includes(name),
)
const wanted = (values.recipe?.split(',') ?? available.map(({ name }) => name)).map((name) => {
  const property = available.find((each) => each.name === name)
  if (property === undefined) throw new Error(`no recipe for clients is named ${name}`)
  return property
})
const missing = zooKeeperMissing()
if (missing !== undefined) throw new Error(missing)

const quorum = await Quorum.create()
const failures: string[] = []
const onError = (error: unknown): number =>
  failures.push(`outside: ${error instanceof Error ? error.stack : String(error)}`)
process.on('uncaughtException', onError).on('unhandledRejection', onError)

// The users of a failed group may leave watches, which would fail the next group too.
for (let first = 0; first < wanted.length && failures.length === 0; first += GROUP_SIZE) {
  const overdue = pause(faultMs + EXTRA_MS_MAX + REST_MS_MAX).then(() => {
    throw new Error('the run has not ended')
  })
  await Promise.race([run(wanted.slice(first, first + GROUP_SIZE)), overdue]).catch(onError)
}
await quorum.stop().catch(onError)
for (const failure of failures) console.log(failure)
console.log(failures.length === 0 ? 'no violation' : `${failures.length} violations`)
// After a violation, users may still wait.
process.exit(failures.length === 0 ? process.exitCode : 1)

async function run(group: typeof wanted): Promise<void> {
  const dice = new Random(seed)
  await quorum.whenWhole()
  const servers = quorum.ports.map((port) => `127.0.0.1:${port}`).join()
  const direct = await connect(servers, { resume: true })
  await Promise.all(group.map(({ name }) => direct.create(`/${name}`)))
  const trials = group.map((each) => new RealTrial(each, quorum.ports, seed, dice.fork(each.name)))
  await Promise.all(trials.map((trial) => trial.start()))
  void measureWrites(direct, trials)
  const kills = await killOften(dice, trials)
  await direct.close()
  for (const trial of trials) trial.endFaults()
  await Promise.all(trials.map((trial) => trial.finish()))
  if (trials.every(({ violation }) => violation === undefined)) await checkWatches()
  for (const trial of trials) await trial.inspect().catch((error) => trial.fail(String(error)))
  await Promise.all(trials.map((trial) => trial.close()))
  console.table(Object.fromEntries(trials.map(({ name, counts }) => [name, counts])))
  console.log(`${kills} servers were killed, every second one the leader`)
  expectProgress('kills', kills)
  for (const { name, counts } of trials)
    expectProgress(`successes of ${name} during the faults`, counts.achievedInFaults)
  for (const { name, violation } of trials)
    if (violation !== undefined) failures.push(`${name}: ${violation}`)
}

/** Tells the trials the median of the last writes, until the client is closed. */
async function measureWrites(client: Client, trials: readonly RealTrial[]): Promise<void> {
  const times: number[] = []
  while (client.endReason === undefined) {
    const begin = performance.now()
    await client.sync().catch(() => undefined)
    times.push(performance.now() - begin)
    const last = times.slice(-PROBES).sort((left, right) => left - right)
    for (const trial of trials) trial.writeMs = last[last.length >> 1] ?? 0
    await pause(PROBE_MS)
  }
}

async function killOften(dice: Random, trials: readonly RealTrial[]): Promise<number> {
  const end = performance.now() + faultMs
  for (let kills = 0; ; kills++) {
    const leader = await quorum.whenWhole()
    await pause(WHOLE_MS)
    const isEnough =
      kills > 0 &&
      trials.every(({ achieved, violation }) => achieved > 0 || violation !== undefined)
    if (performance.now() >= end + (isEnough ? 0 : EXTRA_MS_MAX)) return kills
    const victim = (leader + (kills % 2) * dice.range(1, 2)) % quorum.ports.length
    await quorum.kill(victim)
    await pause(dice.integer(2000))
    quorum.start(victim)
  }
}

async function checkWatches(): Promise<void> {
  let count = 0
  const areGone = async (): Promise<boolean> => (count = await quorum.countWatches()) === 0
  await eventually('no watch is left', areGone, WATCHES_MS).catch(() =>
    failures.push(`rest: ${count} watches are left`),
  )
}
