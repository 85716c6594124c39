/** Bugs in the reserve with which workers empty a queue under a full hard quota. */
import type { Bug, Check } from '../bug.js'

const FULL_QUOTA: Check = { kind: 'recipe', name: 'queue-full-quota', seed: 1 }

export const QUOTAS: readonly Bug[] = [
  {
    name: 'delay-without-reserve',
    description: 'the end of a delay must fit into the quota, because it adds no znode',
    edits: [
      [
        'recipes/queue/index/delay-scheduler.js',
        'return withQuotaReserve(',
        'return ((_, send) => send([]))(',
      ],
    ],
    checks: [FULL_QUOTA],
  },
  {
    name: 'reserve-for-all',
    description: 'every multi may use the reserve of a quota',
    edits: [['core/tree/leader/prepare.js', 'asksForQuotaReserve(multi.operations)', 'true']],
    checks: [FULL_QUOTA],
  },
]
