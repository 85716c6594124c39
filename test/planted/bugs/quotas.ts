/** Bugs in the rules for the space of a queue. */
import type { Bug, Check } from '../bug.js'

const FULL_QUOTA: Check = { kind: 'recipe', name: 'queue-full-quota', seed: 1 }
const TIGHT_SPACE: Check = { kind: 'test', name: 'parts/recipes/queue/tight-space' }

export const QUOTAS: readonly Bug[] = [
  {
    name: 'log-without-reserve',
    description: "a queue's batches must fit into its quota",
    edits: [['core/tree/leader/prepare.js', 'asksForQuotaReserve(multi.operations)', 'false']],
    checks: [FULL_QUOTA],
  },
  {
    name: 'reserve-for-all',
    description: 'every multi may use the reserve of a quota',
    edits: [['core/tree/leader/prepare.js', 'asksForQuotaReserve(multi.operations)', 'true']],
    checks: [FULL_QUOTA],
  },
  {
    name: 'no-eviction',
    description: 'kept results never make way',
    edits: [['recipes/queue/stored/queue-space.js', 'await trim(command);', '']],
    checks: [{ kind: 'recipe', name: 'queue-eviction', seed: 1 }],
  },
  {
    name: 'refused-job-overtaken',
    description: 'a refused job is retried behind a later one',
    edits: [['recipes/queue/stored/refused-batches.js', 'this.#laterCalls += 1', '{}']],
    checks: [TIGHT_SPACE],
  },
  {
    name: 'max-length-counts-dead',
    description: 'dead letters count towards `maxLength`',
    edits: [
      ['recipes/queue/table/job-rules.js', 'this.jobs.size - this.dead.size', 'this.jobs.size'],
    ],
    checks: [TIGHT_SPACE],
  },
]
