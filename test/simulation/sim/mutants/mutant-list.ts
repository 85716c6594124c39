/** Bugs to plant (mutants.ts): plausible mistakes, as edits of the compiled code. */

import type { FaultKind } from '../faults/kinds.js'
import { FAULT_MUTANTS } from './fault-mutants.js'
import { CONSENSUS_MUTANTS } from './consensus-mutants.js'
import { HANDOVER_MUTANTS } from './handover-mutants.js'
import { OBSERVER_MUTANTS } from './observer-mutants.js'
import { REPLICA_MUTANTS } from './replica-mutants.js'
import { REMOTE_MUTANTS } from './remote-mutants.js'
import { RESULT_MUTANTS } from './result-mutants.js'
import { VOTER_MUTANTS } from './voter-mutants.js'
import { SYNC_MUTANTS } from './sync-mutants.js'

export interface Mutant {
  readonly name: string
  /** Describes the mistake. */
  readonly bug: string
  readonly file: string
  /** Each edit has a text that occurs once in the built file, and its replacement. */
  readonly edits: readonly (readonly [from: string, to: string])[]
  /** The kinds of faults that the bug needs to show. */
  readonly needs?: readonly (
    | FaultKind
    | 'loseMajority'
    | 'voterChanges'
    | 'slots'
    | 'reader'
    | 'publishing'
    | 'alone'
    | 'keptEpochs'
  )[]
  /**
   * Edits of another file. They disable a second safeguard, or an assertion that would detect the
   * bug first.
   */
  readonly also?: Pick<Mutant, 'file' | 'edits'>
}

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'ack-before-persist',
    bug: 'a follower acknowledges entries before they are on its disk',
    file: 'core/zab/following.js',
    edits: [
      [
        'const zxid = history.durableZxid;\n        const voter',
        'const zxid = history.lastZxid;\n        const voter',
      ],
    ],
  },
  {
    name: 'ack-newleader-early',
    bug: 'a learner acknowledges NEWLEADER before its history and its epoch are on its disk',
    file: 'core/zab/following.js',
    edits: [
      [
        "if (!journal.isDurable(ticket))\n            return;\n        this.#phase = { kind: 'acked' };",
        "this.#phase = { kind: 'acked' };",
      ],
      ['            lastZxid: history.durableZxid,\n', '            lastZxid: history.lastZxid,\n'],
    ],
  },
  {
    name: 'ack-own-before-persist',
    bug: 'a leader counts its own proposals before they are on its disk',
    file: 'core/zab/broadcast.js',
    edits: [
      [
        'this.#learners.reachedByQuorum(history.durableZxid, ackedBy',
        'this.#learners.reachedByQuorum(history.lastZxid, ackedBy',
      ],
    ],
  },
  {
    name: 'minority-commits',
    bug: 'one ack less than a majority decides',
    file: 'core/zab/learners.js',
    edits: [
      [
        'return reachedByQuorum(positions, majorityOf(this.#zab.voterIds.length));',
        'return reachedByQuorum(positions, Math.max(1, majorityOf(this.#zab.voterIds.length) - 1));',
      ],
    ],
  },
  {
    name: 'apply-before-commit',
    bug: 'a follower applies proposals before they are committed',
    file: 'core/zab/following.js',
    edits: [
      [
        '        this.#zab.history.append(entries);\n',
        "        this.#zab.history.append(entries);\n        if (phase.kind === 'broadcast') this.#zab.deliver(this.#zab.history.lastZxid);\n",
      ],
    ],
  },
  {
    name: 'forget-trunc',
    bug: 'a learner ignores TRUNC',
    file: 'core/zab/following.js',
    edits: [['history.truncate(from);', ';']],
  },
  {
    name: 'shared-point-by-zxid',
    bug: 'the shared point of two logs is taken from their last zxids alone',
    file: 'core/zab/synchronization.js',
    edits: [
      [
        '        if (leaderEnd !== undefined)\n            return Math.min(leaderEnd, learnerEnd);',
        '        return Math.min(leaderEnds.at(-1), learnerEnd);',
      ],
    ],
  },
  {
    name: 'lead-with-old-history',
    bug: 'elections go by id alone, and a leader goes on when a learner has a more recent history',
    file: 'core/zab/leading.js',
    edits: [['if (isNewer && this.#learners.counts(learner))', 'if (false)']],
    also: {
      file: 'core/zab/election.js',
      edits: [
        [
          '    if (a.zxid !== b.zxid)\n        return a.zxid - b.zxid;\n    return a.leader',
          '    return a.leader',
        ],
      ],
    },
  },
  {
    name: 'old-link-kept',
    bug: 'a leader serves a member’s new link and goes on counting its old one',
    file: 'core/zab/leading.js',
    edits: [
      [
        '            if (learner.id === link.member.replicaId)\n                this.#drop(learner.link.link);',
        '',
      ],
    ],
  },
  {
    name: 'voteless-counts',
    needs: ['wipe'],
    bug: 'a wiped database has a vote at once',
    file: 'core/zab/member.js',
    edits: [
      [
        'if (!voter || !this.voterIds.includes(member.replicaId))\n            return false;\n        return this.history.registry.matches(member.replicaId, member);',
        'return this.voterIds.includes(member.replicaId);',
      ],
    ],
  },
  {
    name: 'settled-too-much',
    bug: 'when a leader is established, a replica forgets requests that the session table does not answer',
    file: 'core/replica/pending-requests.js',
    edits: [['this.#settle(session, known.lastCxid);', 'this.#settle(session, Infinity);']],
  },
  {
    name: 'resubmit-before-uptodate',
    bug: 'a replica sends its requests again when it is synchronized, not when the leader is established',
    file: 'core/zab/following.js',
    edits: [
      [
        '            voter: history.isVoter,\n        });\n    }\n    #onUpToDate',
        "            voter: history.isVoter,\n        });\n        this.#zab.emit({ kind: 'serving', leader: this.leader });\n    }\n    #onUpToDate",
      ],
      [
        "        this.#zab.deliver(committed);\n        this.#zab.emit({ kind: 'serving', leader: this.leader });",
        '        this.#zab.deliver(committed);',
      ],
    ],
  },
  {
    name: 'no-resubmission',
    bug: 'a replica sends only new requests to a new leader',
    file: 'core/replica/pending-requests.js',
    edits: [
      [
        '        this.#fresh = [];\n        return [...this.#creations.values(), ...requests.flat()];',
        '        return this.takeNew();',
      ],
    ],
  },
  {
    name: 'resubmission-out-of-order',
    bug: 'a replica sends its requests again in another order',
    file: 'core/replica/pending-requests.js',
    edits: [['...requests.flat()]', '...requests.flat().toReversed()]']],
  },
  {
    name: 'duplicates-prepared',
    bug: 'a leader prepares a request again which it has seen',
    file: 'core/tree/leader/prepare.js',
    edits: [['request.cxid <= lastCxid', 'request.cxid < lastCxid']],
  },
  {
    name: 'outcomes-not-kept',
    bug: 'the session table forgets an outcome before its View has settled it',
    file: 'core/tree/session-state.js',
    edits: [
      [
        '        if (settled <= this.settled)\n            return;',
        '        settled = this.lastCxid;',
      ],
    ],
  },
  {
    name: 'lease-from-confirmation',
    needs: ['pauseProcess'],
    bug: 'a lease counts from the moment at which its confirmation arrives',
    file: 'app/view/heartbeats.js',
    edits: [['core.confirm(sent);', 'core.confirm(this.now());']],
  },
  {
    name: 'half-a-timeout',
    needs: ['pauseReplica'],
    bug: 'a new leader gives the sessions that it finds half of their timeout',
    file: 'core/replica/leader/proposer.js',
    edits: [
      ['this.#open(now, id, timeoutMs);\n', 'this.#open(now - timeoutMs / 2, id, timeoutMs);\n'],
    ],
  },
  {
    name: 'ephemerals-stay',
    bug: 'closeSession misses ephemerals that are proposed but not yet decided',
    file: 'core/tree/leader/overlay.js',
    edits: [['if (!listed.has(path) && this.get(path)?.owner === id)', 'if (false)']],
    also: {
      file: 'core/tree/tree.js',
      edits: [
        [
          "assert(session.ephemerals.size === 0, 'the ephemerals of a session must be deleted before it ends');",
          '',
        ],
      ],
    },
  },
  {
    name: 'watch-after-settling',
    bug: 'watches fire after the request is settled',
    file: 'app/view/view.js',
    edits: [
      [
        'this.localState.fire(applied.changes, entry.zxid);\n        this.#sessions.onTxn(entry, applied);',
        'this.#sessions.onTxn(entry, applied);\n        this.localState.fire(applied.changes, entry.zxid);',
      ],
    ],
  },
  {
    name: 'watch-stays',
    bug: 'a one-shot watch is not taken out of the table',
    file: 'core/tree/watches.js',
    edits: [
      [
        '            if ((modes & ONE_SHOT) !== 0)\n                this.#clear(table, path, watcher, ONE_SHOT);',
        '',
      ],
    ],
  },
  {
    name: 'no-difference',
    bug: 'a View that is caught up by a snapshot fires no watches',
    file: 'app/session/state/local-state.js',
    edits: [['return difference(before, next, this.watches, next.lastZxid);', 'return [];']],
  },
  {
    name: 'read-before-write',
    bug: 'an asynchronous read does not wait for the session’s writes',
    file: 'app/session/lifecycle/session-core.js',
    edits: [
      [
        'if (this.#queue.length > 0)\n            return this.#wait(path, evaluate, signal, owner, trace);',
        '',
      ],
    ],
  },
  {
    name: 'sequence-from-count',
    bug: 'sequence numbers are taken from the number of existing children',
    file: 'core/tree/leader/prepare-operation.js',
    edits: [['sequence(parent.created)', 'sequence(parent.numChildren)']],
  },
  {
    name: 'half-a-multi',
    bug: 'a failed multi leaves its partial changes in the overlay',
    file: 'core/tree/leader/prepare.js',
    edits: [['overlay.rollbackToSavepoint();', 'overlay.releaseSavepoint();']],
  },
  {
    name: 'snapshot-without-sessions',
    bug: 'a snapshot omits the outcomes that its sessions have not confirmed',
    file: 'core/tree/session-state.js',
    edits: [['outcomes: this.outcomes,', 'outcomes: [],']],
  },
  ...CONSENSUS_MUTANTS,
  ...RESULT_MUTANTS,
  ...FAULT_MUTANTS,
  ...REPLICA_MUTANTS,
  ...OBSERVER_MUTANTS,
  ...HANDOVER_MUTANTS,
  ...REMOTE_MUTANTS,
  ...SYNC_MUTANTS,
  ...VOTER_MUTANTS,
]
