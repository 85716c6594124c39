/** Bugs in what spares a store's wake-ups, and a job's txns and znodes. */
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
    name: 'shared-token',
    description: 'the jobs of a batch get the same token',
    edits: [['core/tree/leader/prepare.js', 'firstToken + chosen', 'firstToken']],
    checks: [{ kind: 'recipe', name: 'queue', seed: 3 }],
  },
  {
    name: 'unwritten-tokens-unpadded',
    description: 'a consumer without written tokens gets no empty txns for them',
    edits: [['core/replica/leader/tokens.js', 'writesTokens === true ? zxid', 'true ? zxid']],
    checks: [{ kind: 'test', name: 'parts/replica/tokens' }],
  },
  {
    name: 'wills-ignored',
    description: 'the crash of a job without a delivery record is not counted',
    edits: [['core/tree/leader/wills.js', 'if (path === undefined) continue;', 'continue;']],
    checks: [WILLS],
  },
]
