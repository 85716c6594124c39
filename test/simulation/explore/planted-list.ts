/** Bugs to plant in the core (planted.ts), each with a space in which it must be found. */
import type { Change } from '../plant.js'
import type { Budget } from './row.js'

export interface Planted {
  readonly name: string
  /** Describes the mistake. */
  readonly bug: string
  readonly changes: readonly Change[]
  readonly space: string
  readonly budget: Partial<Budget>
}

export const PLANTED: readonly Planted[] = [
  {
    name: 'ack-newleader-early',
    bug: 'a learner acknowledges NEWLEADER before its history and its epoch are on its disk',
    changes: [
      {
        file: 'core/zab/following.js',
        edits: [
          [
            "if (!journal.isDurable(ticket))\n            return;\n        this.#phase = { kind: 'acked' };",
            "this.#phase = { kind: 'acked' };",
          ],
          [
            "        this.#phase = { kind: 'synchronized', ticket: this.#adoptEpoch(message) };",
            "        this.#phase = { kind: 'synchronized', ticket: this.#adoptEpoch(message) };\n        this.#ackNewLeader(this.#phase.ticket);",
          ],
        ],
      },
    ],
    space: 'new-leader',
    budget: {},
  },
  {
    name: 'voteless-counts',
    bug: 'a wiped database has a vote at once',
    changes: [
      {
        file: 'core/zab/member.js',
        edits: [
          [
            'if (!voter || !this.voterIds.includes(member.replicaId))\n            return false;\n        return this.history.registry.matches(member.replicaId, member);',
            'return this.voterIds.includes(member.replicaId);',
          ],
        ],
      },
    ],
    space: 'wiped-voter',
    budget: { breaks: 1, asks: 1 },
  },
  {
    name: 'minority-decides',
    bug: 'one ack less than a majority decides',
    changes: [
      {
        file: 'core/zab/learners.js',
        edits: [
          [
            'return reachedByQuorum(positions, majorityOf(this.#zab.voterIds.length));',
            'return reachedByQuorum(positions, majorityOf(this.#zab.voterIds.length) - 1);',
          ],
        ],
      },
    ],
    space: 'lost-ack',
    budget: { asks: 1 },
  },
  {
    name: 'own-ack-early',
    bug: 'a leader counts its own proposals before they are on its disk',
    changes: [
      {
        file: 'core/zab/broadcast.js',
        edits: [
          [
            'this.#learners.reachedByQuorum(history.durableZxid, ackedBy',
            'this.#learners.reachedByQuorum(history.lastZxid, ackedBy',
          ],
        ],
      },
    ],
    space: 'lost-ack',
    budget: { asks: 1 },
  },
  {
    name: 'epoch-not-durable',
    bug: 'a leader is established before it has adopted its own epoch durably',
    changes: [
      {
        file: 'core/zab/leading.js',
        edits: [
          [
            'if (!journal.isDurable(ticket))\n            return;\n        if (!this.#learners.isQuorum((learner) => learner.isSynchronized',
            'if (!this.#learners.isQuorum((learner) => learner.isSynchronized',
          ],
        ],
      },
    ],
    space: 'new-leader',
    budget: {},
  },
  {
    name: 'forget-trunc',
    bug: 'a learner ignores TRUNC',
    changes: [{ file: 'core/zab/following.js', edits: [['history.truncate(from);', ';']] }],
    space: 'synchronization',
    budget: { elections: 1 },
  },
  {
    name: 'shared-point-by-zxid',
    bug: 'the shared point of two logs is taken from their last zxids alone',
    changes: [
      {
        file: 'core/zab/synchronization.js',
        edits: [
          [
            '        if (leaderEnd !== undefined)\n            return Math.min(leaderEnd, learnerEnd);',
            '        return Math.min(leaderEnds.at(-1), learnerEnd);',
          ],
        ],
      },
    ],
    space: 'synchronization',
    budget: { elections: 1 },
  },
  {
    name: 'lead-with-old-history',
    bug: 'a leader goes on although a learner has a more recent history',
    changes: [
      {
        file: 'core/zab/leading.js',
        edits: [['if (isNewer && this.#learners.counts(learner))', 'if (false)']],
      },
    ],
    space: 'synchronization',
    budget: { elections: 1 },
  },
  {
    name: 'duplicates-prepared',
    bug: 'a leader prepares a request again which it has seen',
    changes: [
      {
        file: 'core/tree/leader/prepare.js',
        edits: [['request.cxid <= lastCxid', 'request.cxid < lastCxid']],
      },
    ],
    space: 'resubmission',
    budget: { asks: 1, breaks: 1, elections: 1 },
  },
  {
    name: 'settled-too-much',
    bug: 'when a leader is established, a replica forgets requests that the session table does not answer',
    changes: [
      {
        file: 'core/replica/pending-requests.js',
        edits: [['this.#settle(session, known.lastCxid);', 'this.#settle(session, Infinity);']],
      },
    ],
    space: 'resubmission',
    budget: { asks: 1 },
  },
  {
    name: 'wrong-log-leads',
    bug: 'a member whose log is wrong stands for election',
    changes: [
      {
        file: 'core/zab/looking.js',
        edits: [['if (this.#zab.history.needsSnapshot)\n            return false;', '']],
      },
    ],
    space: 'wrong-log',
    budget: { breaks: 1 },
  },
  {
    // A leader whose epoch is in no log may then change the voters. Raft's original single-server
    // changes had this bug.
    name: 'adopted-epochs-ignored',
    bug: 'elections compare only the last zxids and ignore currentEpoch, which makes a change of the voters unsafe',
    changes: [
      {
        file: 'core/zab/election.js',
        edits: [
          [
            'if (a.currentEpoch !== b.currentEpoch)\n        return a.currentEpoch - b.currentEpoch;\n    return a.lastZxid',
            'return a.lastZxid',
          ],
        ],
      },
    ],
    space: 'two-lists',
    budget: { elections: 1 },
  },
  {
    name: 'changes-overlap',
    bug: 'the voters change again before the last change is decided',
    changes: [
      {
        file: 'core/replica/leader/voter-change.js',
        edits: [['if (history.registry.isChangedAfter(history.committed))', 'if (false)']],
      },
    ],
    space: 'removed-voters',
    budget: { asks: 2 },
  },
  {
    name: 'newcomer-without-vote',
    bug: 'a voter is added before its database has a vote',
    changes: [
      {
        file: 'core/replica/leader/voter-change.js',
        edits: [['newcomer !== undefined && !this.#leading.hasVote(newcomer)', 'false']],
      },
    ],
    space: 'new-voter',
    budget: { asks: 1 },
  },
  {
    name: 'own-removal',
    bug: 'a leader proposes its own removal',
    changes: [
      {
        file: 'core/replica/leader/voter-change.js',
        edits: [['if (!ids.includes(this.#zab.options.id))', 'if (ids.length === 0)']],
      },
    ],
    space: 'removed-leader',
    budget: { asks: 1, crashes: 1 },
  },
]
