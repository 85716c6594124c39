/**
 * `npm run long -- sweep [flags] [TRIAL …]` makes each system call of each phase fail. The exit
 * code is 1 if a trial violates a rule of trial.ts. With names of trials, it runs only those, and
 * prints their calls and the subject's output. sweep.ts explains the names.
 *
 *   --scenes REGEXP   only these scenes, such as 'shared,slow' or 'backup|close'
 *   --match REGEXP    only the trials with such a name, such as ',sync,.*once'
 *   --exhaustive      each call fails with each of its errors (see `faultsOf`)
 *   --sample N        only N of the trials
 *   --seed N          chooses the order, and so the sample
 *   --list            prints the names, and runs no trial
 *   --checkout DIR    tests the library of another built checkout, such as that of a release
 *   --lanes N         the number of trials at a time (8)
 *   --hang-seconds N  a call that takes this long hangs (60)
 */
import { createHash } from 'node:crypto'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import '../../guard.js'
import { expectProgress } from '../../progress.js'
import { SCENES, Sweep } from './sweep.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    scenes: { type: 'string', default: '' },
    match: { type: 'string', default: '' },
    exhaustive: { type: 'boolean', default: false },
    sample: { type: 'string', default: 'Infinity' },
    seed: { type: 'string', default: '1' },
    list: { type: 'boolean', default: false },
    checkout: { type: 'string', default: '.' },
    lanes: { type: 'string', default: '8' },
    'hang-seconds': { type: 'string', default: '60' },
  },
})

interface Counts {
  trials: number
  /** The trials in which the call came, and failed. Timing decides how many calls a phase makes. */
  struck: number
  violations: number
}

const counts: Record<string, Counts> = {}
const total: Counts = { trials: 0, struck: 0, violations: 0 }

async function chooseTrials(sweep: Sweep): Promise<string[]> {
  const scenes = SCENES.filter((scene) => new RegExp(values.scenes).test(scene))
  const all = await Promise.all(
    scenes.map((scene) => sweep.trialsOf(scene, values.exhaustive).catch(skipScene)),
  )
  const matching = all.flat().filter((name) => new RegExp(values.match).test(name))
  return shuffled(matching).slice(0, Number(values.sample))
}

function skipScene({ message }: Error): string[] {
  console.log(`VIOLATION ${message}`)
  total.violations += 1
  return []
}

/** Each kind of call of each phase has one trial before any has another, so a sample is broad. */
function shuffled(names: readonly string[]): string[] {
  const turns = new Map<string, number>()
  return names
    .map((name) => `${createHash('sha1').update(`${values.seed} ${name}`).digest('hex')} ${name}`)
    .toSorted()
    .map((line) => {
      const kind = line.split(',').slice(2, 5).join()
      turns.set(kind, (turns.get(kind) ?? 0) + 1)
      return { name: line.split(' ')[1]!, turn: turns.get(kind)! }
    })
    .toSorted((left, right) => left.turn - right.turn)
    .map(({ name }) => name)
}

async function runTrial(sweep: Sweep, name: string): Promise<void> {
  const { calls, violation, output } = await sweep.run(name)
  const ofCall = (counts[name.split(',')[3]!] ??= { trials: 0, struck: 0, violations: 0 })
  for (const each of [ofCall, total]) {
    each.trials += 1
    each.struck += Number(calls.some((call) => call.startsWith('!')))
    each.violations += Number(violation !== undefined)
  }
  if (positionals.length > 0) console.log(`${name}\n${around(calls).join(', ')}\n${output}`)
  if (violation !== undefined) console.log(`VIOLATION ${name} ${violation.replaceAll('\n', ' ')}`)
  if (total.trials % 50 === 0) console.log(`${total.trials} trials, ${seconds()} s`)
}

/** The calls around the first one that has failed. */
function around(calls: readonly string[]): readonly string[] {
  const first = calls.findIndex((call) => call.startsWith('!'))
  return calls.slice(Math.max(first - 15, 0), first + 15)
}

function seconds(): number {
  return Math.round(performance.now() / 1000)
}

const teardowns: (() => unknown)[] = []
async function tearDown(): Promise<void> {
  for (const teardown of teardowns.splice(0).toReversed()) await teardown()
}

function report(): void {
  console.table({ ...Object.fromEntries(Object.entries(counts).toSorted(byName)), total })
  console.log(`${seconds()} s`)
}

function byName([left]: [string, Counts], [right]: [string, Counts]): number {
  return left.localeCompare(right)
}

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => {
    report()
    // The trials that the end of their processes breaks show nothing.
    console.log = () => undefined
    void tearDown().finally(() => process.exit(1))
  })

try {
  const sweep = await Sweep.start(
    { teardown: (teardown) => void teardowns.push(teardown) },
    {
      checkout: resolve(values.checkout),
      lanes: Number(values.lanes),
      hangMs: Number(values['hang-seconds']) * 1000,
    },
  )
  const names = positionals.length > 0 ? positionals : await chooseTrials(sweep)
  console.log(values.list ? names.toSorted().join('\n') : `${names.length} trials to run`)
  if (!values.list) {
    await Promise.all(names.map((name) => runTrial(sweep, name)))
    report()
    expectProgress('trials with a failed call', total.struck, names.length / 2)
    if (total.violations > 0) process.exitCode = 1
  }
} finally {
  await tearDown()
}
