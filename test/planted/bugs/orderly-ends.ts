/** Bugs by which an orderly end of a process counts as a crash, or frees its jobs too early. */
import type { Bug } from '../bug.js'

const DISPATCHER = 'recipes/queue/working/dispatcher.js'
const CHECKS = [{ kind: 'test', name: 'parts/recipes/queue/orderly-ends' }] as const

export const ORDERLY_ENDS: readonly Bug[] = [
  {
    name: 'runs-not-excused',
    description: 'a shutdown does not excuse the runs of its jobs',
    edits: [['recipes/queue/working/owners.js', 'isExcused !== true &&', '']],
    checks: CHECKS,
  },
  {
    name: 'running-jobs-released',
    description: 'a shutdown releases jobs whose functions still run',
    edits: [[DISPATCHER, "this.#tell('excuse')", "this.#tell('leave')"]],
    checks: CHECKS,
  },
  {
    name: 'take-in-flight-not-excused',
    description: 'a shutdown forgets the jobs that it has requested',
    edits: [[DISPATCHER, '(this.#isTaking || this.#attempts.size > 0)', 'this.#attempts.size > 0']],
    checks: CHECKS,
  },
]
