/**
 * Bugs to plant (planted.ts), each with the script whose expectations must then fail. Bugs of the
 * simulator's list are referred to by name.
 */
import { MUTANTS } from '../sim/mutants/mutant-list.js'
import type { Mutant } from '../sim/mutants/mutant-list.js'

export interface Planted {
  readonly mutant: Mutant
  /** Name of the script, without its ending. */
  readonly script: string
}

const ANYBODY_JUDGES: Mutant = {
  name: 'anybody-judges',
  bug: 'a leader loads its disk again because observers or former voters say that its state is wrong',
  file: 'core/replica/leader/leader-state.js',
  edits: [['there = voterIds.filter(', 'there = [...this.#divergent.keys()].filter(']],
}

const OWN: readonly (readonly [script: string, mutant: Mutant])[] = [
  [
    'a-follower-commits-when-its-disk-completes-a-quorum',
    {
      name: 'follower-commits-before-fsync',
      bug: 'a follower obeys COMMITIFDURABLE before its fsync',
      file: 'core/zab/following.js',
      edits: [['Math.min(this.#decidedIfDurable, durableZxid)', 'this.#decidedIfDurable']],
    },
  ],
  [
    'a-follower-commits-nothing-without-the-other-disks-of-a-quorum',
    {
      name: 'commit-if-durable-before-fsync',
      bug: 'a leader counts its own log for COMMITIFDURABLE before its fsync',
      file: 'core/zab/broadcast.js',
      edits: [['history.durableZxid, (each)', 'history.lastZxid, (each)']],
    },
  ],
  [
    'a-slow-follower-gets-the-commit-of-a-quicker-quorum',
    {
      name: 'no-commit-after-commit-if-durable',
      bug: 'a leader never sends COMMIT after COMMITIFDURABLE',
      file: 'core/zab/broadcast.js',
      edits: [[' && zxid <= learner.acked', '']],
    },
  ],
  [
    'only-the-leader-commits-a-change-of-the-voters',
    {
      name: 'follower-commits-voter-change',
      bug: 'a leader sends COMMITIFDURABLE for a change of the voters',
      file: 'core/zab/broadcast.js',
      edits: [['history.registry.changedAt > history.committed', 'false']],
    },
  ],
  [
    'newleader-is-acked-after-the-fsync',
    {
      name: 'newleader-acked-at-once',
      bug: 'a learner acknowledges NEWLEADER before its fsync',
      file: 'core/zab/following.js',
      edits: [
        [
          "        if (!journal.isDurable(ticket))\n            return;\n        this.#phase = { kind: 'acked' };",
          "        this.#phase = { kind: 'acked' };",
        ],
        [
          '            lastZxid: history.durableZxid,\n',
          '            lastZxid: history.lastZxid,\n',
        ],
        [
          "this.#phase = { kind: 'synchronized', ticket: this.#adoptEpoch(message) };",
          'this.#ackNewLeader(this.#adoptEpoch(message));',
        ],
      ],
    },
  ],
  [
    'a-new-epoch-and-its-history-are-one-disk-write',
    {
      name: 'epoch-before-history',
      bug: 'a learner adopts the epoch when it promises it',
      file: 'core/zab/following.js',
      edits: [
        [
          'history.setMeta({ acceptedEpoch: epoch })',
          'history.setMeta({ acceptedEpoch: epoch, currentEpoch: epoch })',
        ],
      ],
    },
  ],
  [
    'an-epoch-is-promised-to-one-leader',
    {
      name: 'promise-before-persist',
      bug: 'a learner promises an epoch before that is on its disk',
      file: 'core/zab/following.js',
      edits: [
        [
          "if (!this.#zab.journal.isDurable(ticket))\n            return;\n        this.#phase = { kind: 'epochAcked' };\n        this.#sendAckEpoch(true);",
          "this.#phase = { kind: 'epochAcked' };\n        this.#sendAckEpoch(true);",
        ],
        [
          "this.#phase = { kind: 'epochAsked', ticket };",
          "this.#phase = { kind: 'epochAsked', ticket };\n        this.#ackEpoch(ticket);",
        ],
      ],
    },
  ],
  [
    'an-epoch-is-promised-to-one-leader',
    {
      name: 'epoch-told-before-persist',
      bug: 'a leader announces its epoch before its own promise is on its disk',
      file: 'core/zab/leading.js',
      edits: [
        [
          "if (this.#phase.kind === 'discovery' && !this.#zab.journal.isDurable(this.#phase.ticket))\n            return;\n",
          '',
        ],
        [
          "        this.#phase = { kind: 'discovery', ticket: history.setMeta({ acceptedEpoch: this.#epoch }) };",
          "        this.#phase = { kind: 'discovery', ticket: history.setMeta({ acceptedEpoch: this.#epoch }) };\n        for (const learner of this.#learners.all()) this.#sendEpoch(learner);",
        ],
      ],
    },
  ],
  [
    'uptodate-contains-the-commits-during-synchronization',
    {
      name: 'uptodate-of-the-beginning',
      bug: 'UPTODATE commits only the initial history of the epoch, like the paper’s COMMIT-LD',
      file: 'core/zab/leading.js',
      edits: [
        [
          'learner.commitSent = Math.min(this.#zab.history.committed, learner.sent);',
          'learner.commitSent = Math.min(this.#zab.history.committed, learner.acked) - 1;',
        ],
      ],
    },
  ],
  [
    'a-learner-misses-no-proposal-during-synchronization',
    {
      name: 'proposals-to-followers-only',
      bug: 'only followers get proposals, so a learner misses those during its synchronization',
      file: 'core/zab/learners.js',
      edits: [
        [
          "return this.phase === 'newLeaderSent' || this.isSynchronized;",
          "return this.phase === 'serving';",
        ],
      ],
      also: {
        file: 'core/zab/leading.js',
        edits: [
          [
            "        learner.phase = 'serving';\n",
            "        learner.phase = 'serving';\n        learner.sent = this.#zab.history.lastZxid;\n",
          ],
        ],
      },
    },
  ],
  [
    'a-learner-rejects-a-gap-in-the-proposals',
    {
      name: 'gaps-taken',
      bug: 'a learner logs proposals without checking their zxids',
      file: 'core/zab/following.js',
      edits: [
        [
          "            if (!follows(last, zxid))\n                return this.#abandon('the proposals skip a zxid');\n",
          '',
        ],
      ],
      also: {
        file: 'core/zab/history.js',
        edits: [["assert(follows(last, entry.zxid), 'the log must not skip a zxid');", '']],
      },
    },
  ],
  [
    'an-entry-of-an-old-epoch-is-committed-only-with-the-new-epoch',
    {
      name: 'decided-when-elected',
      bug: 'a leader commits its whole log as soon as a quorum has promised the epoch',
      file: 'core/zab/leading.js',
      edits: [
        [
          'const newLeader = history.setMeta({ currentEpoch: this.#epoch });',
          'this.#zab.deliver(history.lastZxid);\n        const newLeader = history.setMeta({ currentEpoch: this.#epoch });',
        ],
      ],
    },
  ],
  [
    'an-uncommitted-log-tail-leaves-no-trace',
    {
      name: 'log-loaded-into-state',
      bug: 'a replica starts with its whole log applied, decided or not (as ZooKeeper does)',
      file: 'core/zab/leading.js',
      edits: [
        [
          '        this.#zab.tellOthers(undefined);\n        for (const [number, info]',
          '        this.#zab.deliver(this.#zab.history.lastZxid);\n        this.#zab.tellOthers(undefined);\n        for (const [number, info]',
        ],
      ],
    },
  ],
  [
    'a-member-refuses-to-truncate-committed-entries',
    {
      name: 'decided-cut',
      bug: 'a learner truncates decided txns if a leader requests it',
      file: 'core/zab/following.js',
      edits: [
        [
          "        if (from < history.committed)\n            return this.#abandon('the DIFF would truncate decided txns');\n",
          '',
        ],
        [
          "this.#phase = { kind: 'diff', from, entries: [] };",
          "this.#phase = { kind: 'diff', from, entries: [] };\n        if (from < history.lastZxid) history.truncate(from);",
        ],
      ],
      also: {
        file: 'core/zab/history.js',
        edits: [["assert(after >= this.#committed, 'a decided txn must not be truncated');", '']],
      },
    },
  ],
  [
    'a-partly-received-snapshot-changes-nothing',
    {
      name: 'snapshot-complete-at-its-end',
      bug: 'a learner installs a snapshot at its last slice, before it has the log and the epoch',
      file: 'core/replica/snapshots/snapshot-receiver.js',
      edits: [
        [
          '        this.#tail = tail;\n        return true;',
          "        this.#tail = tail;\n        this.#journal.write({ kind: 'resetLog', base: tail.start });\n        this.#journal.write({ kind: 'snapshotComplete', snapshot: this.#number, tail: { ...tail, end: tail.start } });\n        return true;",
        ],
      ],
    },
  ],
  [
    'a-slow-snapshot-transfer-does-not-time-out',
    {
      name: 'slices-are-no-progress',
      bug: 'the time limit of a synchronization counts from its start, despite progress',
      file: 'core/zab/leading.js',
      edits: [['            this.#progressAt = this.#zab.now;', '            return;']],
    },
  ],
  [
    'an-old-copy-of-a-database-has-no-vote',
    {
      name: 'old-copies-vote',
      bug: 'a database that was put back from a copy keeps its vote',
      file: 'core/zab/registry-log.js',
      edits: [
        [
          'if (incarnation > newest.incarnation)\n        return false;',
          'if (incarnation >= 0)\n        return false;',
        ],
      ],
    },
  ],
  [
    'a-new-epoch-begins-when-the-zxid-counter-is-used-up',
    {
      name: 'counter-runs-over',
      bug: 'a leader goes on when the counter of its epoch is used up',
      file: 'core/zab/leading.js',
      edits: [
        [
          'return epochOf(next) === this.#epoch && counterOf(next) <= this.#zab.options.counterMax;',
          'return next > 0;',
        ],
      ],
    },
  ],
  [
    'a-vote-counts-only-from-its-sender',
    {
      name: 'rumours-count',
      bug: 'a member becomes a candidate by the vote of another, without its own',
      file: 'core/zab/looking.js',
      edits: [
        [
          'if (vote.leader !== id || id === this.#zab.options.id || !isEligible)',
          'if (id === this.#zab.options.id || !isEligible)',
        ],
      ],
      also: {
        file: 'core/zab/election.js',
        edits: [
          ['    if (!supporters.includes(vote.leader))\n        return false;\n', ''],
          [' && voting.includes(vote.leader)', ''],
        ],
      },
    },
  ],
  [
    'followers-leave-a-leader-that-they-cannot-hear',
    {
      name: 'silence-is-no-sign',
      bug: 'a follower waits for its leader for ever',
      file: 'core/zab/following.js',
      edits: [
        [
          'return heardAt + (this.isServing ? silenceMs : initMs);',
          'return this.isServing ? Infinity : heardAt + initMs;',
        ],
      ],
    },
  ],
  [
    'an-observer-follows-no-older-leader',
    {
      name: 'deposed-leader-followed',
      bug: 'an observer follows a leader with an older epoch than its last leader',
      file: 'core/zab/following.js',
      edits: [['epoch < currentEpoch', 'epoch < 0']],
    },
  ],
  [
    'an-observer-influences-no-decision',
    {
      name: 'observers-promise',
      bug: 'the accepted epochs of observers influence the new epoch',
      file: 'core/zab/learners.js',
      edits: [['this.all().filter((learner) => this.isBound(learner))', 'this.all()']],
    },
  ],
  [
    'a-voter-removed-while-away-stops-despite-a-newer-promise',
    {
      name: 'promises-outlive-removal',
      bug: 'a removed voter waits for a leader with a newer epoch than it has promised',
      file: 'core/zab/following.js',
      edits: [['return !isRemoved || ', 'return true || ']],
    },
  ],
  [
    'a-removed-voter-gets-no-vote-back',
    {
      name: 'vote-after-removal',
      bug: 'a leader restores the vote of a voter that was just removed',
      file: 'core/replica/leader/proposer.js',
      edits: [['vote && !isRemoved', 'vote']],
    },
  ],
  ['an-observer-influences-no-decision', ANYBODY_JUDGES],
  ['a-removed-voter-outvotes-nobody', ANYBODY_JUDGES],
  [
    'an-attach-request-keeps-its-session-alive',
    {
      name: 'expiry-during-attach',
      bug: 'a session expires while its attachment waits for a quorum',
      file: 'core/replica/leader/proposer.js',
      edits: [
        ['this.#leases.touch(now, request.attach.session);', ';'],
        ['this.#overlay.attachedOf(session) === attached', 'true'],
      ],
    },
  ],
  [
    'wrong-options-of-a-new-database-define-no-majority',
    {
      name: 'own-first-list',
      bug: 'a new database takes the list of voters from its own options',
      file: 'core/zab/following.js',
      edits: [['this.#withFirstVoters(message.registry)', 'message.registry']],
    },
  ],
  [
    'two-voters-that-remove-themselves-keep-a-leader',
    {
      name: 'endless-hand-over',
      bug: 'a leader hands over before its epoch has decided a txn',
      file: 'core/replica/leader/voter-change.js',
      edits: [['if (isNewEpoch)', 'if (false)']],
    },
  ],
  [
    'an-observer-influences-no-decision',
    {
      name: 'observers-lead',
      bug: 'a looking voter follows a self-declared leader that is in no list of voters',
      file: 'core/zab/looking.js',
      edits: [['if (!this.#isElector(sender, message))\n            return;\n', '']],
    },
  ],
  [
    'a-majority-in-one-process-may-die-at-once',
    {
      name: 'adopted-keeps-sessions',
      bug: 'a replica that another process hosts keeps the sessions of its own process alive',
      file: 'core/replica/leader/proposer.js',
      edits: [
        [
          '!isKnown && known?.incarnation',
          '!isKnown && member.adopter === undefined && known?.incarnation',
        ],
      ],
      also: {
        file: 'core/tree/leader/prepare.js',
        edits: [['ended.map(', '[].map(']],
      },
    },
  ],
  [
    'a-fuzzy-snapshot-is-exact-after-log-replay',
    {
      name: 'replay-from-the-end',
      bug: 'a replica replays the log from the end of a fuzzy snapshot instead of its start',
      file: 'core/replica/load.js',
      edits: [
        ['between(entries, tail.start, tail.end)', 'between(entries, tail.end - 1, tail.end)'],
      ],
    },
  ],
  [
    'the-log-is-not-trimmed-during-a-snapshot-transfer',
    {
      name: 'log-trimmed-under-a-snapshot',
      bug: 'a leader trims the log during a snapshot transfer',
      file: 'core/replica/snapshots/snapshots.js',
      edits: [['this.#pinnedBySenders()', 'Infinity']],
    },
  ],
  [
    'a-lease-is-confirmed-by-a-quorum',
    {
      name: 'earlier-pings-confirm',
      bug: 'a leader confirms a heartbeat with the answers to an earlier ping',
      file: 'core/replica/leader/leases.js',
      edits: [['ping: pings + 1', 'ping: pings']],
    },
  ],
  [
    'a-paused-leader-expires-no-session-when-it-wakes',
    {
      name: 'own-pause-counts',
      bug: 'a leader counts its own pause towards the session timeouts',
      file: 'core/replica/leader/leases.js',
      edits: [['lease.since += delayMs;', 'lease.since += 0 * delayMs;']],
    },
  ],
  [
    'a-restart-ends-the-sessions-of-the-previous-incarnation',
    {
      name: 'old-sessions-stay',
      bug: 'a restart does not end the sessions of the previous incarnation',
      file: 'core/replica/leader/proposer.js',
      edits: [
        [
          'this.#closeAllOf(member.replicaId, known.incarnation.incarnationKey);',
          'known.incarnation.incarnationKey;',
        ],
      ],
      also: {
        file: 'core/tree/leader/prepare.js',
        edits: [['ended.map(', '[].map(']],
      },
    },
  ],
  [
    'a-diverged-state-is-loaded-again',
    {
      name: 'digests-not-compared',
      bug: 'a replica does not look at the digest in a txn',
      file: 'core/tree/tree.js',
      edits: [['if (this.digest !== txn.digest)', 'if (false)']],
    },
  ],
  [
    'an-interrupted-bootstrap-can-be-repeated',
    {
      name: 'majority-forms',
      bug: 'a majority of empty voters forms a cluster',
      file: 'core/zab/learners.js',
      edits: [
        [
          'return empty.size === voterIds.length;',
          'return empty.size >= majorityOf(voterIds.length);',
        ],
      ],
      also: {
        file: 'core/zab/election.js',
        edits: [
          [
            'supporters.length === voterIds.length &&',
            'supporters.length >= majorityOf(voterIds.length) &&',
          ],
        ],
      },
    },
  ],
  [
    'a-member-that-reaches-no-majority-is-no-candidate',
    {
      name: 'everybody-stands',
      bug: 'a voter that reaches no majority stands for election',
      file: 'core/zab/looking.js',
      edits: [
        [
          'return this.#hasBallot() && this.#reachable().length >= majorityOf(voterIds.length);',
          'return this.#hasBallot() && voterIds.length > 0;',
        ],
      ],
    },
  ],
  [
    'an-invalid-snapshot-closes-the-link',
    {
      name: 'any-snapshot-taken',
      bug: 'a learner accepts a snapshot that is older than its decided txns',
      file: 'core/zab/following.js',
      edits: [['if (end < this.#zab.history.committed)', 'if (false)']],
      also: {
        file: 'core/zab/history.js',
        edits: [
          ["assert(committed >= this.#committed, 'a snapshot must contain all decided txns');", ''],
        ],
      },
    },
  ],
  [
    'power-may-fail-at-every-step-of-a-synchronization',
    {
      name: 'diff-written-as-it-comes',
      bug: 'a learner writes the entries of a DIFF at once, and the epoch later',
      file: 'core/zab/following.js',
      edits: [
        [
          'return this.#collect(phase.entries, phase.from, entries);',
          'return void this.#zab.history.append(entries);',
        ],
        [
          "const last = phase.entries.at(-1)?.zxid ?? (phase.kind === 'diff' ? phase.from : phase.start);",
          "const last = phase.kind === 'diff' ? this.#zab.history.lastZxid : (phase.entries.at(-1)?.zxid ?? phase.start);",
        ],
        [
          '            this.#adoptDiff(phase.from, phase.entries);',
          '            this.#zab.count("diffs");',
        ],
      ],
    },
  ],
  [
    'a-reload-keeps-the-requests-of-a-sessions-present-view',
    {
      name: 'reload-ends-the-owner',
      bug: 'a replica that applies an attachment again drops the later requests of its View',
      file: 'core/replica/pending-requests.js',
      edits: [['this.#ended(body.session, zxid)', 'this.#ended(body.session, Infinity)']],
    },
  ],
  [
    'a-diverged-log-is-replaced-by-a-snapshot',
    {
      name: 'wrong-log-goes-on',
      bug: 'a replica does not ask for a snapshot when its log is wrong',
      file: 'core/zab/following.js',
      edits: [['needsSnapshot: history.needsSnapshot,', 'needsSnapshot: false,']],
    },
  ],
  [
    'a-diverged-voter-votes-for-no-shorter-log',
    {
      name: 'wrong-log-ends-earlier',
      bug: 'a member with a wrong log reports an empty log instead of its last acknowledged zxid',
      file: 'core/zab/looking.js',
      edits: [
        ['zxid: history.lastZxid };', 'zxid: history.needsSnapshot ? 0 : history.lastZxid };'],
      ],
      also: {
        file: 'core/zab/following.js',
        edits: [
          [
            'lastZxid: history.lastZxid,\n            voter: history.isVoter,\n            empty',
            'lastZxid: history.needsSnapshot ? 0 : history.lastZxid,\n            voter: history.isVoter,\n            empty',
          ],
        ],
      },
    },
  ],
  [
    'a-leader-reloads-only-if-a-majority-differs-at-one-zxid',
    {
      name: 'outvoted-by-and-by',
      bug: 'a leader adds up reports of divergence at different zxids',
      file: 'core/replica/leader/leader-state.js',
      edits: [['this.#divergent.get(id) === zxid', 'this.#divergent.has(id)']],
    },
  ],
  [
    'a-leader-checks-its-log-before-it-synchronizes-others',
    {
      name: 'log-not-tried-out',
      bug: 'a leader sends its log without checking it',
      file: 'core/replica/loaded-replica.js',
      edits: [['return verifyUnappliedLog(this.tree, this.history);', 'return;']],
    },
  ],
  [
    'a-resent-attach-request-takes-effect-once',
    {
      name: 'attachment-asked-once',
      bug: 'a replica resends session creations to a new leader, but not attach requests',
      file: 'core/replica/pending-requests.js',
      edits: [
        [
          'return [...this.#creations.values(), ',
          'return [...[...this.#creations.values()].filter((each) => each.attach === undefined), ',
        ],
      ],
    },
  ],
  [
    'a-leader-detects-a-flipped-bit-in-its-digest-before-it-proposes',
    {
      name: 'leads-unchecked',
      bug: 'a replica leads without a check of its state in memory',
      file: 'core/replica/leader/leader-state.js',
      edits: [['checkDigest(tree, this.#zab.history);', '']],
    },
  ],
  [
    'a-leader-detects-a-flipped-bit-in-a-znode-before-it-proposes',
    {
      name: 'changes-unproved',
      bug: 'a leader changes a znode that is corrupted in memory',
      file: 'core/tree/leader/overlay.js',
      edits: [['committed.prove(path, this.tree.lastZxid);', '']],
    },
  ],
  [
    'a-leader-changes-voters-only-after-a-quorum-adopted-its-epoch',
    {
      // A leader whose epoch is in no log can then change the voters, as in the bug of Raft's
      // single-server changes.
      name: 'adopted-epochs-ignored',
      bug: 'a leader is followed by members that have adopted a newer epoch, if their logs are no longer than its own',
      file: 'core/zab/election.js',
      edits: [
        [
          'if (a.currentEpoch !== b.currentEpoch)\n        return a.currentEpoch - b.currentEpoch;\n    return a.lastZxid',
          'return a.lastZxid',
        ],
        ['if (a.epoch !== b.epoch)\n        return a.epoch - b.epoch;\n    if', 'if'],
      ],
    },
  ],
]

/** Mutants of the simulator's list, and the scripts that detect them. */
const SHARED: readonly (readonly [script: string, name: string])[] = [
  ['an-ack-covers-only-durable-entries', 'ack-before-persist'],
  ['a-single-member-answers-after-its-fsync', 'ack-own-before-persist'],
  ['an-entry-of-an-old-epoch-is-committed-only-with-the-new-epoch', 'minority-commits'],
  ['the-longest-log-is-truncated-where-the-histories-diverge', 'forget-trunc'],
  ['a-log-is-truncated-to-the-newest-shared-epoch', 'shared-point-by-zxid'],
  ['an-entry-of-an-old-epoch-is-committed-only-with-the-new-epoch', 'lead-with-old-history'],
  ['the-newer-of-two-links-counts', 'old-link-kept'],
  ['a-wiped-voter-cannot-vote', 'voteless-counts'],
  ['a-stale-leader-gets-no-quorum-with-a-wiped-voter', 'voteless-counts'],
  ['a-damaged-log-is-replaced-by-a-snapshot-not-truncated', 'voteless-counts'],
  ['a-resent-request-takes-effect-once', 'no-resubmission'],
  ['no-znode-is-created-in-a-closing-session', 'ephemerals-stay'],
  ['a-wiped-majority-cannot-bootstrap-again', 'voteless-counts'],
  ['a-new-leader-gives-every-session-its-full-timeout', 'half-a-timeout'],
  ['a-snapshot-contains-the-outcomes-of-requests', 'snapshot-without-sessions'],
  ['a-log-truncation-and-the-new-entries-are-one-disk-write', 'forget-trunc'],
  ['an-observer-does-not-count-for-a-quorum', 'apply-before-commit'],
  ['an-observer-does-not-count-for-a-quorum', 'observers-count'],
  ['observers-get-only-committed-txns', 'observers-told-early'],
  ['requests-of-a-former-view-have-no-effect', 'no-fence'],
  ['one-of-two-concurrent-attach-requests-succeeds', 'stale-attach-succeeds'],
  ['a-remote-session-ends-only-by-its-timeout', 'remote-dies-with-its-process'],
  ['a-remote-session-ends-only-by-its-timeout', 'attached-unheard'],
  ['two-diverged-logs-are-replaced-by-the-third', 'wrong-log-leads'],
  ['voters-change-one-at-a-time', 'changes-overlap'],
  ['a-proposed-voter-counts-for-the-quorum-at-once', 'newcomer-without-vote'],
]

export const PLANTED: readonly Planted[] = [
  ...OWN.map(([script, mutant]) => ({ script, mutant })),
  ...SHARED.map(([script, name]) => ({ script, mutant: shared(name) })),
]

function shared(name: string): Mutant {
  const mutant = MUTANTS.find((each) => each.name === name)
  if (mutant === undefined) throw new Error(`the simulator's list has no ${name}`)
  return mutant
}
