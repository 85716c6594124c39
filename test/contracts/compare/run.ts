/**
 * `npm run long -- compare [--seeds 30] [--first 1] [--stage simulated|replica|client] [--older
 * VERSION] [--newer VERSION]`: runs random programs on the last release and on this build. Ends
 * with 1 if they differ in a way that known.ts does not list.
 */
import { inspect, parseArgs } from 'node:util'
import { TODAY, releasedBuilds } from '../../system/releases/builds.js'
import type { Build } from '../../system/releases/builds.js'
import { expectProgress } from '../../progress.js'
import { compare } from './compare.js'
import { reasonFor } from './known.js'
import { STAGES } from './stage.js'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '30' },
    first: { type: 'string', default: '1' },
    stage: { type: 'string' },
    older: { type: 'string' },
    newer: { type: 'string' },
  },
})
const { builds, missing } = await releasedBuilds()
if (missing !== undefined) throw new Error(missing)
const stages = STAGES.filter((stage) => (values.stage ?? stage) === stage)
if (stages.length === 0)
  throw new Error(`--stage is one of ${STAGES.join(', ')}, not ${values.stage}`)

function released(version: string): Build {
  const build = builds.find(({ name }) => name === version)
  if (build !== undefined) return build
  throw new Error(
    `expected one of the releases ${builds.map(({ name }) => name).join(', ')}, not ${version}`,
  )
}

const older = values.older === undefined ? builds.at(-1)! : released(values.older)
const newer = values.newer === undefined ? TODAY : released(values.newer)
const known = new Map<string, number>()
let [observations, unlisted] = [0, 0]
// The programs provoke warnings, whose texts may change.
process.removeAllListeners('warning')
for (let seed = Number(values.first); seed < Number(values.first) + Number(values.seeds); seed++) {
  for (const stage of stages) {
    const comparison = await compare(older, newer, stage, seed)
    observations += comparison.observations
    for (const difference of comparison.differences) {
      const reason = newer === TODAY ? reasonFor(difference) : undefined
      if (reason !== undefined) {
        known.set(reason, (known.get(reason) ?? 0) + 1)
        continue
      }
      unlisted += 1
      const [before, after] = [difference.older, difference.newer].map((value) =>
        inspect(value, { depth: 4, breakLength: Infinity, compact: true }),
      )
      console.log(`seed ${seed}, ${stage}, ${difference.label}: ${before} -> ${after}`)
    }
  }
}
for (const [reason, count] of known) console.log(`${count} times, as listed: ${reason}`)
console.log(
  `${older.name} and ${newer.name}: ${observations} observations, ${unlisted} unlisted differences`,
)
process.exitCode = unlisted === 0 ? 0 : 1
expectProgress('observations', observations, 10 * Number(values.seeds) * stages.length)
