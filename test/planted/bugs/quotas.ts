/** Bugs in the reserve with which workers empty a queue under a full hard quota. */
import type { Bug, Check } from '../bug.js'

const FULL_QUOTA: Check = { kind: 'recipe', name: 'queue-full-quota', seed: 1 }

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
]
