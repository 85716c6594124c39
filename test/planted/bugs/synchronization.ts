/** Bugs in how a learner gets the history of its leader, by a DIFF or a snapshot. */
import type { Bug } from '../bug.js'

export const SYNCHRONIZATION: readonly Bug[] = [
  {
    name: 'ack-newleader-early',
    description:
      'a learner acknowledges NEWLEADER before its history and its epoch are on its disk',
    edits: [
      [
        'core/zab/following.js',
        "if (!journal.isDurable(ticket)) return; this.#phase = { kind: 'acked' };",
        "this.#phase = { kind: 'acked' };",
      ],
      ['core/zab/following.js', 'lastZxid: history.durableZxid,', 'lastZxid: history.lastZxid,'],
      [
        'core/zab/following.js',
        "this.#phase = { kind: 'synchronized', ticket: this.#adoptEpoch(message) };",
        'this.#ackNewLeader(this.#adoptEpoch(message));',
      ],
    ],
    checks: [
      { kind: 'script', name: 'newleader-is-acked-after-the-fsync' },
      { kind: 'explorer', space: 'new-leader', budget: {} },
    ],
  },
  {
    name: 'forget-trunc',
    description: 'a learner ignores TRUNC',
    edits: [['core/zab/following.js', 'history.truncate(from);', ';']],
    checks: [
      { kind: 'script', name: 'the-longest-log-is-truncated-where-the-histories-diverge' },
      { kind: 'script', name: 'a-log-truncation-and-the-new-entries-are-one-disk-write' },
      { kind: 'explorer', space: 'synchronization', budget: { elections: 1 } },
    ],
  },
  {
    name: 'shared-point-by-zxid',
    description: 'the shared point of two logs is taken from their last zxids alone',
    edits: [
      [
        'core/zab/synchronization.js',
        'if (leaderEnd !== undefined) return Math.min(leaderEnd, learnerEnd);',
        'return Math.min(leaderEnds.at(-1), learnerEnd);',
      ],
    ],
    checks: [
      { kind: 'script', name: 'a-log-is-truncated-to-the-newest-shared-epoch' },
      { kind: 'explorer', space: 'synchronization', budget: { elections: 1 } },
    ],
  },
  {
    name: 'trunc-keeps-tickets',
    description: 'after TRUNC a learner still counts the truncated entries as durable',
    edits: [
      [
        'core/zab/history.js',
        'this.#durable = Math.min(this.#durable, after); for (const pending of this.#pending) pending.last = Math.min(pending.last, after); } /** Replaces',
        '} /** Replaces',
      ],
      [
        'core/zab/history.js',
        "assert(this.#durable <= this.lastZxid, 'the durable zxid must not exceed the last logged zxid');",
        '',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-log-is-truncated-to-the-newest-shared-epoch' }],
  },
  {
    name: 'decided-cut',
    description: 'a learner truncates decided txns if a leader requests it',
    edits: [
      [
        'core/zab/following.js',
        "if (from < history.committed) return this.#abandon('the DIFF would truncate decided txns');",
        '',
      ],
      [
        'core/zab/following.js',
        "this.#phase = { kind: 'diff', from, entries: [] };",
        "this.#phase = { kind: 'diff', from, entries: [] }; if (from < history.lastZxid) history.truncate(from);",
      ],
      [
        'core/zab/history.js',
        "assert(after >= this.#committed, 'a decided txn must not be truncated');",
        '',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-member-refuses-to-truncate-committed-entries' }],
  },
  {
    name: 'diff-written-as-it-comes',
    description: 'a learner writes the entries of a DIFF at once, and the epoch later',
    edits: [
      [
        'core/zab/following.js',
        'return this.#collect(phase.entries, phase.from, entries);',
        'return void this.#zab.history.append(entries);',
      ],
      [
        'core/zab/following.js',
        "const last = phase.entries.at(-1)?.zxid ?? (phase.kind === 'diff' ? phase.from : phase.start);",
        "const last = phase.kind === 'diff' ? this.#zab.history.lastZxid : (phase.entries.at(-1)?.zxid ?? phase.start);",
      ],
      [
        'core/zab/following.js',
        'this.#adoptDiff(phase.from, phase.entries);',
        'this.#zab.count("diffs");',
      ],
    ],
    checks: [{ kind: 'script', name: 'power-may-fail-at-every-step-of-a-synchronization' }],
  },
  {
    name: 'uptodate-of-the-beginning',
    description:
      'UPTODATE commits only the initial history of the epoch, like the paper’s COMMIT-LD',
    edits: [
      [
        'core/zab/leading.js',
        'learner.commitSent = Math.min(this.#zab.history.committed, learner.sent);',
        'learner.commitSent = Math.min(this.#zab.history.committed, learner.acked) - 1;',
      ],
    ],
    checks: [{ kind: 'script', name: 'uptodate-contains-the-commits-during-synchronization' }],
  },
  {
    name: 'proposals-to-followers-only',
    description:
      'only followers get proposals, so a learner misses those during its synchronization',
    edits: [
      [
        'core/zab/learners.js',
        "return this.phase === 'newLeaderSent' || this.isSynchronized;",
        "return this.phase === 'serving';",
      ],
      [
        'core/zab/leading.js',
        "learner.phase = 'serving';",
        "learner.phase = 'serving'; learner.sent = this.#zab.history.lastZxid;",
      ],
    ],
    checks: [{ kind: 'script', name: 'a-learner-misses-no-proposal-during-synchronization' }],
  },
  {
    name: 'tree-kept-after-snap',
    description: 'a replica keeps its old tree after it receives a snapshot',
    edits: [['core/replica/loaded-replica.js', 'this.#replaceTree(tree);', '']],
    checks: [{ kind: 'script', name: 'a-partly-received-snapshot-changes-nothing' }],
  },
  {
    name: 'any-snapshot-taken',
    description: 'a learner accepts a snapshot that is older than its decided txns',
    edits: [
      ['core/zab/following.js', 'if (end < this.#zab.history.committed)', 'if (false)'],
      [
        'core/zab/history.js',
        "assert(committed >= this.#committed, 'a snapshot must contain all decided txns');",
        '',
      ],
    ],
    checks: [{ kind: 'script', name: 'an-invalid-snapshot-closes-the-link' }],
  },
  {
    name: 'snapshot-complete-at-its-end',
    description:
      'a learner installs a snapshot at its last slice, before it has the log and the epoch',
    edits: [
      [
        'core/replica/snapshots/snapshot-receiver.js',
        'this.#tail = tail; return true;',
        "this.#tail = tail; this.#journal.write({ kind: 'resetLog', base: tail.start }); this.#journal.write({ kind: 'snapshotComplete', snapshot: this.#number, tail: { ...tail, end: tail.start } }); return true;",
      ],
    ],
    checks: [{ kind: 'script', name: 'a-partly-received-snapshot-changes-nothing' }],
  },
  {
    name: 'slices-are-no-progress',
    description: 'the time limit of a synchronization counts from its start, despite progress',
    edits: [['core/zab/leading.js', 'progressed(link) {', 'progressed(link) { return;']],
    checks: [{ kind: 'script', name: 'a-slow-snapshot-transfer-does-not-time-out' }],
  },
  {
    name: 'log-trimmed-under-a-snapshot',
    description: 'a leader trims the log during a snapshot transfer',
    edits: [['core/replica/snapshots/snapshots.js', 'this.#pinnedBySenders()', 'Infinity']],
    checks: [{ kind: 'script', name: 'the-log-is-not-trimmed-during-a-snapshot-transfer' }],
  },
  {
    name: 'snapshot-start-late',
    description: 'a snapshot records its end as its start',
    edits: [
      [
        'core/replica/snapshots/snapshot-taker.js',
        'tree.tail(running.start)',
        'tree.tail(tree.lastZxid)',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-fuzzy-snapshot-is-exact-after-log-replay' }],
  },
  {
    name: 'replay-from-the-end',
    description: 'a replica replays the log from the end of a fuzzy snapshot instead of its start',
    edits: [
      [
        'core/replica/load.js',
        'between(entries, tail.start, tail.end)',
        'between(entries, tail.end - 1, tail.end)',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-fuzzy-snapshot-is-exact-after-log-replay' }],
  },
  {
    name: 'wrong-log-goes-on',
    description: 'a replica does not ask for a snapshot when its log is wrong',
    edits: [
      ['core/zab/following.js', 'needsSnapshot: history.needsSnapshot,', 'needsSnapshot: false,'],
    ],
    checks: [{ kind: 'script', name: 'a-diverged-log-is-replaced-by-a-snapshot' }],
  },
  {
    name: 'log-not-tried-out',
    description: 'a leader sends its log without checking it',
    edits: [
      [
        'core/replica/loaded-replica.js',
        'return verifyUnappliedLog(this.tree, this.history);',
        'return;',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-leader-checks-its-log-before-it-synchronizes-others' }],
  },
]
