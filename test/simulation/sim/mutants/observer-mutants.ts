/** Bugs to plant that treat observers like voters. */
import type { Mutant } from './mutant-list.js'

export const OBSERVER_MUTANTS: readonly Mutant[] = [
  {
    name: 'observers-count',
    bug: 'every acknowledgement counts, from a voter or not',
    file: 'core/zab/learners.js',
    edits: [
      [
        'return this.#zab.counts(learner.link.member, learner.voter);',
        'return learner.link.member.role === "observer" || this.#zab.counts(learner.link.member, learner.voter);',
      ],
    ],
  },
  {
    name: 'observers-told-early',
    bug: 'an observer is synchronized like a voter, with undecided txns',
    file: 'core/zab/learners.js',
    edits: [['(isEstablished || this.isConfigured(learner))', 'learner.id > 0']],
    also: {
      file: 'core/zab/synchronization.js',
      edits: [
        ['isVoter ? history.lastZxid : Math.max(after, history.committed)', 'history.lastZxid'],
      ],
    },
  },
]
