/**
 * Bugs to plant into syncs, which let a read after one miss a committed txn or leave the order of
 * its session.
 */
import type { Mutant } from './mutant-list.js'

export const SYNC_MUTANTS: readonly Mutant[] = [
  {
    name: 'sync-answered-alone',
    needs: ['reader', 'isolateLeader', 'slots'],
    bug: 'a leader answers a sync without a quorum, and so also after it was deposed',
    file: 'core/replica/leader/sync-questions.js',
    edits: [
      ['const isConfirmed = leading', 'const isConfirmed = true || leading'],
      // Its undecided proposals would hold the answer back. Among slots this edit alone is
      // harmless: no follower commits first.
      ['question.zxid = this.#history.lastZxid;', 'question.zxid = this.#history.committed;'],
    ],
  },
  {
    name: 'published-late',
    needs: ['publishing'],
    bug: 'the only voter publishes a zxid one turn after it has committed it',
    file: 'core/replica/leader/leader-state.js',
    edits: [
      [
        'return this.#publication.take(isAlone ? history.committed : undefined);',
        'const { late } = this; this.late = history.committed; return this.#publication.take(isAlone ? late : undefined);',
      ],
    ],
  },
  {
    name: 'published-for-ever',
    needs: ['publishing'],
    bug: 'a voter that stops publishing leaves its last zxid behind',
    file: 'core/replica/leader/publication.js',
    edits: [
      ['if (zxid === this.#published)', 'if (zxid === this.#published || zxid === undefined)'],
    ],
  },
  {
    name: 'sync-misses-early-commit',
    needs: ['reader'],
    bug: 'a leader’s answer to a sync leaves out the txns that a follower may commit by itself',
    file: 'core/replica/leader/sync-questions.js',
    edits: [
      ['question.zxid = this.#history.lastZxid;', 'question.zxid = this.#history.committed;'],
    ],
  },
  {
    name: 'sync-not-repeated',
    bug: 'a replica does not ask a new leader for its syncs again',
    file: 'core/replica/pending-syncs.js',
    edits: [['this.#isDue = this.#rounds.length > 0;', '']],
  },
  {
    name: 'sync-overtaken',
    bug: 'a read behind a sync sees a later write of its session',
    file: 'app/view/view.js',
    edits: [['?.settleSyncs(Infinity);', ';']],
  },
]
