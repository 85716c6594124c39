/**
 * `npm run long -- survive`: eight processes, three votes; then twelve processes and one vote.
 * Prints how long the others had to wait.
 */
import { expectProgress } from '../../progress.js'
import { survival } from './survival-run.js'
import type { Blow, SurvivalOptions } from './survival-run.js'

const RUNS: readonly (SurvivalOptions & { readonly title: string })[] = [
  { title: '8 processes, size 3', workers: 8, size: 3, single: 3, whole: true },
  { title: '12 processes, size 1', workers: 12, size: 1, single: 10, whole: false },
]

function tell({ killed, shortestGapMs, longestGapMs }: Blow): void {
  const gap = `${Math.round(shortestGapMs)} to ${Math.round(longestGapMs)} ms`
  console.log(`  killed the process of replica ${killed.join(', ')}: the others waited ${gap}`)
}

for (const { title, ...options } of RUNS) {
  const teardowns: (() => unknown)[] = []
  console.log(title)
  try {
    const scope = { teardown: (run: () => unknown) => void teardowns.unshift(run) }
    const { writes, left, digest } = await survival(scope, { ...options, tell })
    console.log(
      `  ${left} are left; none of ${writes} resolved writes is lost; all have digest ${digest}`,
    )
    expectProgress('writes', writes, options.single)
  } finally {
    for (const teardown of teardowns) await teardown()
  }
}
