/** Bugs in the change of the voters. */
import type { Mutant } from './mutant-list.js'

export const VOTER_MUTANTS: readonly Mutant[] = [
  {
    name: 'changes-overlap',
    bug: 'the voters change again before the last change is decided',
    file: 'core/replica/leader/voter-change.js',
    edits: [
      [
        "if (history.registry.isChangedAfter(history.committed))\n            return refusal('RECONFIG_IN_PROGRESS');",
        '',
      ],
    ],
    needs: ['voterChanges'],
  },
  {
    name: 'newcomer-without-vote',
    bug: 'a voter is added before its database has a vote',
    file: 'core/replica/leader/voter-change.js',
    edits: [
      [
        'if (newcomer !== undefined && !this.#leading.hasVote(newcomer))\n            return this.#grant(newcomer);',
        '',
      ],
    ],
    needs: ['voterChanges'],
  },
  {
    name: 'epoch-kept-beside-newcomer',
    bug: 'the only voter keeps its epoch although it has granted a vote to a second one',
    file: 'core/zab/epoch-choice.js',
    edits: [['[...voterIds, ...holders]', 'voterIds']],
    needs: ['voterChanges', 'alone', 'keptEpochs'],
  },
  {
    name: 'own-removal',
    bug: 'a leader proposes its own removal',
    file: 'core/replica/leader/voter-change.js',
    edits: [['if (!ids.includes(this.#zab.options.id))', 'if (ids.length === 0)']],
    needs: ['voterChanges'],
  },
]
