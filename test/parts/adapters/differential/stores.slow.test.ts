/**
 * Runs each script against the library's own store, and against ours. The results must be equal.
 * The scripts mark each intended difference, and the adapters' doc comments list them.
 * `VIVARIUM_SEEDS=300` runs more seeds.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Random } from '../../../../lib/core/base/random.js'
import { Child, rootPath, temporaryDirectory } from '../../../support.js'
import { IS_THOROUGH } from '../../../thorough.js'
import { simulated } from '../../client/simulated.js'
import { LIBRARIES } from './libraries.js'
import { textOf } from './script.js'
import type { Library, Plan, Script } from './script.js'

type Perform = (worker: number, call: unknown) => Promise<string>
type Wait = (ms: number) => unknown

const SEEDS = Number(process.env['VIVARIUM_SEEDS'] ?? (IS_THOROUGH ? 40 : 2))
const UNIT_MS = 10_000

// Keyv 6 without a namespace warns in each script, because it shares its path.
process.removeAllListeners('warning')

/** The libraries see a time that only the script moves. */
async function play(
  { steps }: Script<unknown, unknown>,
  perform: Perform,
  wait?: Wait,
): Promise<string[]> {
  const [now, { setImmediate }] = [Date.now.bind(Date), globalThis]
  const start = now()
  let passedMs = 0
  Date.now = () => start + passedMs
  // While a library waits for the next tick, a simulation would run for many seconds.
  if (wait) Object.assign(globalThis, { setImmediate: process.nextTick.bind(process) })
  try {
    const lines: string[] = []
    for (const [index, step] of steps.entries()) {
      if ('waitUnits' in step) {
        passedMs += step.waitUnits * UNIT_MS
        await wait?.(passedMs)
      } else {
        const { method } = step.call as { method: string }
        lines.push(
          `${index} at ${step.worker}: ${method} → ${await perform(step.worker, step.call)}`,
        )
      }
    }
    return lines
  } finally {
    Date.now = now
    Object.assign(globalThis, { setImmediate })
  }
}

async function ownResults(
  library: Library,
  script: Script<unknown, unknown>,
  unitMs: number,
): Promise<string[]> {
  const own = await library.open(script.settings, unitMs)
  return play(script, (_, call) => own(call).then(textOf))
}

/** The workers are a client and up to two replicas. */
async function compare(t: ExecutionContext, library: Library, seed: number): Promise<string[]> {
  const plan: Plan = { unitMs: UNIT_MS, workers: seed % 4 < 2 ? 3 : 1, mayWait: true }
  const script = library.scriptOf(new Random(seed), plan)
  const expected = await ownResults(library, script, UNIT_MS)
  const { world, client, other } = await simulated(t, { seed })
  const all = seed % 2 === 0 ? [other, client] : [client, other]
  const sessions = [...all, await world.join(2)].slice(0, plan.workers)
  const workers = await Promise.all(
    sessions.map((zk) => library.open(script.settings, UNIT_MS, { zk, path: '/store' })),
  )
  await other.sync()
  const start = world.now
  const perform: Perform = (worker, call) => {
    // Virtual time jumps to the next event while a library waits for a tick. So an event must
    // always be near.
    let timer: unknown
    const tick = (): void => void (timer = other.clock.setTimer(1, tick))
    tick()
    return workers[worker]!(call)
      .then(textOf)
      .finally(() => other.clock.clearTimer(timer))
  }
  const results = await play(script, perform, (ms) => world.advance(start + ms - world.now))
  // The script may not have awaited its last call.
  await world.advance(500)
  await world.close()
  t.deepEqual(results, expected, `seed ${seed}: ${textOf(script.settings)}`)
  return results
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  test.serial(
    `${name} gives the results of its own store, at one worker and at several`,
    async (t) => {
      t.timeout(120_000 + SEEDS * 5000)
      const lines: string[] = []
      for (let seed = 1; seed <= SEEDS; seed += 1) lines.push(...(await compare(t, library, seed)))
      const missing = library.expected.filter(
        (pattern) => !lines.some((line) => pattern.test(line)),
      )
      t.deepEqual(missing, [])
    },
  )
}

test.serial('each library gives the results of its own store in two real processes', async (t) => {
  const dir = temporaryDirectory(t)
  const start = async (): Promise<string> => {
    const child = Child.start(t, rootPath('dist/test/parts/adapters/differential/worker.js'), [dir])
    await child.said('ready', 100_000)
    return `http://127.0.0.1:${child.lines[0]}`
  }
  const urls = [await start(), await start()]
  const plan: Plan = { unitMs: 3_600_000, workers: urls.length, mayWait: false }
  for (const [index, [name, library]] of Object.entries(LIBRARIES).entries()) {
    const script = library.scriptOf(new Random(index), plan)
    const given = { name, settings: script.settings, unitMs: plan.unitMs, path: `/store-${index}` }
    const results = await play(script, async (worker, call) => {
      const body = JSON.stringify({ ...given, call })
      return (await fetch(urls[worker]!, { method: 'POST', body })).text()
    })
    t.deepEqual(results, await ownResults(library, script, plan.unitMs), name)
  }
})
