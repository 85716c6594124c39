/** Bugs in what spares a store's wake-ups, and in the wills of stored jobs. */
import type { Bug, Check } from '../bug.js'

const URGENCY: Check = { kind: 'test', name: 'parts/replica/urgency' }
const WILLS: Check = { kind: 'test', name: 'parts/recipes/queue/wills' }

export const FEWER_WRITES: readonly Bug[] = [
  {
    name: 'local-reads-lag',
    description: 'a store with local reads waits for the next batch',
    edits: [['recipes/store/store.js', 'this.#shared.expectLocalReads()', '{}']],
    checks: [URGENCY],
  },
  {
    name: 'lazy-watch-miscounted',
    description: 'the removal of a lazy watch gives up a key that it never had',
    edits: [
      [
        'core/tree/watches.js',
        'this.#countRecursive(path, modes, rest);',
        'this.#countRecursive(path, modes & ~LAZY, rest);',
      ],
    ],
    checks: [URGENCY],
  },
  {
    name: 'wills-ignored',
    description: 'the crash of a job without a delivery record is not counted',
    edits: [['core/tree/leader/wills.js', 'if (path === undefined) continue;', 'continue;']],
    checks: [WILLS],
  },
]
