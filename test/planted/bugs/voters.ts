/** Bugs in who has a vote, and in changes of the voters. */
import type { Bug } from '../bug.js'

export const VOTERS: readonly Bug[] = [
  {
    name: 'voteless-counts',
    description: 'a wiped database has a vote at once',
    edits: [
      [
        'core/zab/member.js',
        'if (!voter || !this.voterIds.includes(member.replicaId)) return false; return this.history.registry.matches(member.replicaId, member);',
        'return this.voterIds.includes(member.replicaId);',
      ],
    ],
    checks: [
      { kind: 'script', name: 'a-wiped-voter-cannot-vote' },
      { kind: 'script', name: 'a-stale-leader-gets-no-quorum-with-a-wiped-voter' },
      { kind: 'script', name: 'a-damaged-log-is-replaced-by-a-snapshot-not-truncated' },
      { kind: 'script', name: 'a-wiped-majority-cannot-bootstrap-again' },
      { kind: 'explorer', space: 'wiped-voter', budget: { breaks: 1, asks: 1 } },
    ],
  },
  {
    name: 'old-copy-votes',
    description: 'a database that was restored from an old copy keeps its vote',
    edits: [
      [
        'core/zab/registry-log.js',
        'if (incarnation > newest.incarnation) return false;',
        'if (incarnation >= 0) return false;',
      ],
    ],
    checks: [{ kind: 'script', name: 'an-old-copy-of-a-database-has-no-vote' }],
  },
  {
    name: 'vote-before-durable',
    description: 'a database says that it has its vote before that is on its disk',
    edits: [
      [
        'core/zab/history.js',
        'return this.#meta.voter && this.#journal.isDurable(this.#voterTicket);',
        'return this.#meta.voter;',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 2 }],
  },
  {
    name: 'own-first-list',
    description: 'a new database takes the list of voters from its own options',
    edits: [
      ['core/zab/following.js', 'this.#withFirstVoters(message.registry)', 'message.registry'],
    ],
    checks: [{ kind: 'script', name: 'wrong-options-of-a-new-database-define-no-majority' }],
  },
  {
    name: 'changes-overlap',
    description: 'the voters change again before the last change is decided',
    edits: [
      [
        'core/replica/leader/voter-change.js',
        "if (history.registry.isChangedAfter(history.committed)) return refusal('RECONFIG_IN_PROGRESS');",
        '',
      ],
    ],
    checks: [
      { kind: 'script', name: 'voters-change-one-at-a-time' },
      { kind: 'explorer', space: 'removed-voters', budget: { asks: 2 } },
    ],
  },
  {
    name: 'newcomer-without-vote',
    description: 'a voter is added before its database has a vote',
    edits: [
      [
        'core/replica/leader/voter-change.js',
        'if (newcomer !== undefined && !this.#leading.hasVote(newcomer)) return this.#grant(newcomer);',
        '',
      ],
    ],
    checks: [
      { kind: 'script', name: 'a-proposed-voter-counts-for-the-quorum-at-once' },
      { kind: 'explorer', space: 'new-voter', budget: { asks: 1 } },
    ],
  },
  {
    name: 'own-removal',
    description: 'a leader proposes its own removal',
    edits: [
      [
        'core/replica/leader/voter-change.js',
        'if (!ids.includes(this.#zab.options.id))',
        'if (ids.length === 0)',
      ],
    ],
    checks: [{ kind: 'explorer', space: 'removed-leader', budget: { asks: 1, crashes: 1 } }],
  },
  {
    name: 'follower-commits-voter-change',
    description: 'a leader sends COMMITIFDURABLE for a change of the voters',
    edits: [['core/zab/broadcast.js', 'history.registry.changedAt > history.committed', 'false']],
    checks: [{ kind: 'script', name: 'only-the-leader-commits-a-change-of-the-voters' }],
  },
  {
    name: 'epoch-kept-beside-newcomer',
    description: 'the only voter keeps its epoch although it has granted a vote to a second one',
    edits: [['core/zab/epoch-choice.js', '[...voterIds, ...holders]', 'voterIds']],
    checks: [{ kind: 'simulator', needs: ['voterChanges', 'alone', 'keptEpochs'], seed: 8673 }],
  },
  {
    name: 'promises-outlive-removal',
    description: 'a removed voter waits for a leader with a newer epoch than it has promised',
    edits: [['core/zab/following.js', 'return !isRemoved ||', 'return true ||']],
    checks: [{ kind: 'script', name: 'a-voter-removed-while-away-stops-despite-a-newer-promise' }],
  },
  {
    name: 'vote-after-removal',
    description: 'a leader restores the vote of a voter that was just removed',
    edits: [['core/replica/leader/proposer.js', 'vote && !isRemoved', 'vote']],
    checks: [{ kind: 'script', name: 'a-removed-voter-gets-no-vote-back' }],
  },
  {
    name: 'endless-hand-over',
    description: 'a leader hands over before its epoch has decided a txn',
    edits: [['core/replica/leader/voter-change.js', 'if (isNewEpoch)', 'if (false)']],
    checks: [{ kind: 'script', name: 'two-voters-that-remove-themselves-keep-a-leader' }],
  },
]
