/** Bugs in elections, and in the choice and promise of an epoch. */
import type { Bug } from '../bug.js'

export const ELECTION: readonly Bug[] = [
  {
    name: 'lead-with-old-history',
    description:
      'elections go by id alone, and a leader goes on when a learner has a more recent history',
    edits: [
      ['core/zab/leading.js', 'if (isNewer && this.#learners.counts(learner))', 'if (false)'],
      [
        'core/zab/election.js',
        'if (a.zxid !== b.zxid) return a.zxid - b.zxid; return a.leader',
        'return a.leader',
      ],
    ],
    checks: [
      { kind: 'script', name: 'an-entry-of-an-old-epoch-is-committed-only-with-the-new-epoch' },
      { kind: 'explorer', space: 'synchronization', budget: { elections: 1 } },
    ],
  },
  {
    // A leader whose epoch is in no log can then change the voters, as in the bug of Raft's
    // single-server changes.
    name: 'adopted-epochs-ignored',
    description: 'a leader compares only the last zxids, and ignores the adopted epochs',
    edits: [
      [
        'core/zab/election.js',
        'if (a.currentEpoch !== b.currentEpoch) return a.currentEpoch - b.currentEpoch; return a.lastZxid',
        'return a.lastZxid',
      ],
    ],
    checks: [{ kind: 'explorer', space: 'two-lists', budget: { elections: 1 } }],
  },
  {
    name: 'votes-without-epochs',
    description: 'the comparison of votes ignores the adopted epochs too',
    edits: [
      [
        'core/zab/election.js',
        'if (a.currentEpoch !== b.currentEpoch) return a.currentEpoch - b.currentEpoch; return a.lastZxid',
        'return a.lastZxid',
      ],
      ['core/zab/election.js', 'if (a.epoch !== b.epoch) return a.epoch - b.epoch; if', 'if'],
    ],
    checks: [
      { kind: 'script', name: 'a-leader-changes-voters-only-after-a-quorum-adopted-its-epoch' },
    ],
  },
  {
    name: 'rumours-count',
    description: 'a member becomes a candidate by the vote of another, without its own',
    edits: [
      [
        'core/zab/looking.js',
        'if (vote.leader !== id || id === this.#zab.options.id || !isEligible)',
        'if (id === this.#zab.options.id || !isEligible)',
      ],
      ['core/zab/election.js', 'if (!supporters.includes(vote.leader)) return false;', ''],
      ['core/zab/election.js', '&& voting.includes(vote.leader)', ''],
    ],
    checks: [{ kind: 'script', name: 'a-vote-counts-only-from-its-sender' }],
  },
  {
    name: 'everybody-stands',
    description: 'a voter that reaches no majority stands for election',
    edits: [
      [
        'core/zab/looking.js',
        'return this.#hasBallot() && this.#reachable().length >= majorityOf(voterIds.length);',
        'return this.#hasBallot() && voterIds.length > 0;',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-member-that-reaches-no-majority-is-no-candidate' }],
  },
  {
    name: 'wrong-log-leads',
    description: 'a member that needs a snapshot because its log is wrong stands for election',
    edits: [['core/zab/looking.js', 'if (this.#zab.history.needsSnapshot) return false;', '']],
    checks: [
      { kind: 'script', name: 'two-diverged-logs-are-replaced-by-the-third' },
      { kind: 'explorer', space: 'wrong-log', budget: { breaks: 1 } },
    ],
  },
  {
    name: 'wrong-log-ends-earlier',
    description:
      'a member with a wrong log reports an empty log instead of its last acknowledged zxid',
    edits: [
      [
        'core/zab/looking.js',
        'zxid: history.lastZxid };',
        'zxid: history.needsSnapshot ? 0 : history.lastZxid };',
      ],
      [
        'core/zab/following.js',
        'lastZxid: history.lastZxid, voter: history.isVoter, empty',
        'lastZxid: history.needsSnapshot ? 0 : history.lastZxid, voter: history.isVoter, empty',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-diverged-voter-votes-for-no-shorter-log' }],
  },
  {
    name: 'majority-forms',
    description: 'a majority of empty voters forms a cluster',
    edits: [
      [
        'core/zab/learners.js',
        'return empty.size === voterIds.length;',
        'return empty.size >= majorityOf(voterIds.length);',
      ],
      [
        'core/zab/election.js',
        'supporters.length === voterIds.length &&',
        'supporters.length >= majorityOf(voterIds.length) &&',
      ],
    ],
    checks: [{ kind: 'script', name: 'an-interrupted-bootstrap-can-be-repeated' }],
  },
  {
    name: 'nobody-is-missing',
    description: 'a member does not report that it waits for a majority that has lost its data',
    edits: [
      ['core/zab/looking.js', "...voteless.map((id) => votelessText(id, verdict === '')),", ''],
    ],
    checks: [{ kind: 'simulator', needs: ['loseMajority'], seed: 56 }],
  },
  {
    name: 'silence-is-no-sign',
    description: 'a follower waits for its leader for ever',
    edits: [
      [
        'core/zab/following.js',
        'return heardAt + (this.isServing ? silenceMs : initMs);',
        'return this.isServing ? Infinity : heardAt + initMs;',
      ],
    ],
    checks: [{ kind: 'script', name: 'followers-leave-a-leader-that-they-cannot-hear' }],
  },
  {
    name: 'deposed-leader-followed',
    description: 'an observer follows a leader with an older epoch than its last leader',
    edits: [['core/zab/following.js', 'epoch < currentEpoch', 'epoch < 0']],
    checks: [{ kind: 'script', name: 'an-observer-follows-no-older-leader' }],
  },
  {
    name: 'observers-lead',
    description: 'a looking voter follows a self-declared leader that is in no list of voters',
    edits: [['core/zab/looking.js', 'if (!this.#isElector(sender, message)) return;', '']],
    checks: [{ kind: 'script', name: 'an-observer-influences-no-decision' }],
  },
  {
    name: 'observers-promise',
    description: 'the accepted epochs of observers influence the new epoch',
    edits: [
      [
        'core/zab/learners.js',
        'this.all().filter((learner) => this.isBound(learner))',
        'this.all()',
      ],
    ],
    checks: [{ kind: 'script', name: 'an-observer-influences-no-decision' }],
  },
  {
    name: 'promise-twice',
    description: 'a learner reports a repeated promise of an epoch as a new one',
    edits: [
      [
        'core/zab/following.js',
        'return this.#sendAckEpoch(false);',
        'return this.#sendAckEpoch(true);',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 14 }],
  },
  {
    name: 'promise-before-persist',
    description: 'a learner promises an epoch before that is on its disk',
    edits: [
      [
        'core/zab/following.js',
        "if (!this.#zab.journal.isDurable(ticket)) return; this.#phase = { kind: 'epochAcked' }; this.#sendAckEpoch(true);",
        "this.#phase = { kind: 'epochAcked' }; this.#sendAckEpoch(true);",
      ],
      [
        'core/zab/following.js',
        "this.#phase = { kind: 'epochAsked', ticket };",
        "this.#phase = { kind: 'epochAsked', ticket }; this.#ackEpoch(ticket);",
      ],
    ],
    checks: [{ kind: 'script', name: 'an-epoch-is-promised-to-one-leader' }],
  },
  {
    name: 'epoch-told-early',
    description: 'a leader announces its epoch before its own promise is on its disk',
    edits: [
      [
        'core/zab/leading.js',
        "if (this.#phase.kind === 'discovery' && !this.#zab.journal.isDurable(this.#phase.ticket)) return;",
        '',
      ],
      [
        'core/zab/leading.js',
        "this.#phase = { kind: 'discovery', ticket: history.setMeta({ acceptedEpoch: this.#epoch }) };",
        "this.#phase = { kind: 'discovery', ticket: history.setMeta({ acceptedEpoch: this.#epoch }) }; for (const learner of this.#learners.all()) this.#sendEpoch(learner);",
      ],
    ],
    checks: [{ kind: 'script', name: 'an-epoch-is-promised-to-one-leader' }],
  },
  {
    name: 'epoch-before-history',
    description: 'a learner adopts the epoch when it promises it',
    edits: [
      [
        'core/zab/following.js',
        'history.setMeta({ acceptedEpoch: epoch })',
        'history.setMeta({ acceptedEpoch: epoch, currentEpoch: epoch })',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-new-epoch-and-its-history-are-one-disk-write' }],
  },
  {
    name: 'epoch-not-durable',
    description: 'a leader is established before it has adopted its own epoch durably',
    edits: [
      [
        'core/zab/leading.js',
        'if (!journal.isDurable(ticket)) return; if (!this.#learners.isQuorum((learner) => learner.isSynchronized',
        'if (!this.#learners.isQuorum((learner) => learner.isSynchronized',
      ],
    ],
    checks: [{ kind: 'explorer', space: 'new-leader', budget: {} }],
  },
  {
    name: 'epoch-kept-among-voters',
    description: 'a restarted leader keeps its epoch although there are other voters',
    edits: [
      [
        'core/zab/epoch-choice.js',
        '[...voterIds, ...holders].every((id) => id === options.id)',
        'true',
      ],
      ['core/zab/leading.js', 'each.history?.fresh === true', 'each.history !== undefined'],
    ],
    checks: [{ kind: 'simulator', needs: ['crash', 'keptEpochs'], seed: 1 }],
  },
  {
    name: 'decided-when-elected',
    description: 'a leader commits its whole log as soon as a quorum has promised the epoch',
    edits: [
      [
        'core/zab/leading.js',
        'const newLeader = history.setMeta({ currentEpoch: this.#epoch });',
        'this.#zab.deliver(history.lastZxid); const newLeader = history.setMeta({ currentEpoch: this.#epoch });',
      ],
    ],
    checks: [
      { kind: 'script', name: 'an-entry-of-an-old-epoch-is-committed-only-with-the-new-epoch' },
    ],
  },
  {
    name: 'log-loaded-into-state',
    description: 'a replica starts with its whole log applied, decided or not (as ZooKeeper does)',
    edits: [
      [
        'core/zab/leading.js',
        'this.#zab.tellOthers(undefined); for (const [number, info]',
        'this.#zab.deliver(this.#zab.history.lastZxid); this.#zab.tellOthers(undefined); for (const [number, info]',
      ],
    ],
    checks: [{ kind: 'script', name: 'an-uncommitted-log-tail-leaves-no-trace' }],
  },
]
