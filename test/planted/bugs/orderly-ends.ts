/** Bugs by which an orderly end of a process counts as a crash of its jobs. */
import type { Bug } from '../bug.js'

const CHECKS = [{ kind: 'test', name: 'parts/recipes/queue/orderly-ends' }] as const

export const ORDERLY_ENDS: readonly Bug[] = [
  {
    name: 'will-not-revoked',
    description: 'a shutdown removes the delivery records of its jobs, but leaves their wills',
    edits: [
      [
        'recipes/queue/dequeuing/queue-item.js',
        'else excuse(place)',
        'else removeDeliveryRecord(place)',
      ],
    ],
    checks: CHECKS,
  },
  {
    name: 'will-in-flight-not-revoked',
    description: 'a shutdown forgets the locks that it has requested',
    edits: [['recipes/queue/dequeuing/dequeue.js', 'requests.forEach(excuse)', 'undefined']],
    checks: CHECKS,
  },
  {
    name: 'kept-will-not-revoked',
    description: 'a lock that is kept through a step of the clock keeps its will',
    edits: [['recipes/queue/dequeuing/queue-item.js', 'this.#ownership.isKept', 'false']],
    checks: CHECKS,
  },
  {
    name: 'executed-will-stays',
    description: 'a session that survives a lapse leaves the records of its executed wills',
    edits: [['recipes/queue/dequeuing/locked-item.js', 'hasLapsed || ', '']],
    checks: CHECKS,
  },
]
