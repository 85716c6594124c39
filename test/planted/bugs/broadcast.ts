/** Bugs in the proposals, acknowledgements and commits of an established leader. */
import type { Bug } from '../bug.js'

export const BROADCAST: readonly Bug[] = [
  {
    name: 'ack-before-persist',
    description: 'a follower acknowledges entries before they are on its disk',
    edits: [
      [
        'core/zab/following.js',
        'const zxid = history.durableZxid; const voter',
        'const zxid = history.lastZxid; const voter',
      ],
    ],
    checks: [
      { kind: 'script', name: 'an-ack-covers-only-durable-entries' },
      { kind: 'simulator', seed: 1 },
    ],
  },
  {
    name: 'ack-own-before-persist',
    description: 'a leader counts its own proposals before they are on its disk',
    edits: [
      [
        'core/zab/broadcast.js',
        'this.#learners.reachedByQuorum(history.durableZxid, ackedBy',
        'this.#learners.reachedByQuorum(history.lastZxid, ackedBy',
      ],
    ],
    checks: [
      { kind: 'script', name: 'a-single-member-answers-after-its-fsync' },
      { kind: 'explorer', space: 'lost-ack', budget: { asks: 1 } },
    ],
  },
  {
    name: 'minority-commits',
    description: 'one ack less than a majority decides',
    edits: [
      [
        'core/zab/learners.js',
        'return reachedByQuorum(positions, majorityOf(this.#zab.voterIds.length));',
        'return reachedByQuorum(positions, Math.max(1, majorityOf(this.#zab.voterIds.length) - 1));',
      ],
    ],
    checks: [
      { kind: 'script', name: 'an-entry-of-an-old-epoch-is-committed-only-with-the-new-epoch' },
      { kind: 'explorer', space: 'lost-ack', budget: { asks: 1 } },
      { kind: 'simulator', seed: 1 },
    ],
  },
  {
    name: 'apply-before-commit',
    description: 'a follower applies proposals before they are committed',
    edits: [
      [
        'core/zab/following.js',
        'this.#zab.history.append(entries);',
        "this.#zab.history.append(entries); if (phase.kind === 'broadcast') this.#zab.deliver(this.#zab.history.lastZxid);",
      ],
    ],
    checks: [
      { kind: 'script', name: 'an-observer-does-not-count-for-a-quorum' },
      { kind: 'simulator', seed: 1 },
    ],
  },
  {
    name: 'commit-out-of-order',
    description: 'txns that are decided together are applied newest first',
    edits: [
      [
        'core/zab/member.js',
        'const entries = this.history.commit(zxid);',
        'const entries = this.history.commit(zxid).toReversed();',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'follower-commits-before-fsync',
    description: 'a follower obeys COMMITIFDURABLE before its fsync',
    edits: [
      [
        'core/zab/following.js',
        'Math.min(this.#decidedIfDurable, durableZxid)',
        'this.#decidedIfDurable',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-follower-commits-when-its-disk-completes-a-quorum' }],
  },
  {
    name: 'commit-if-durable-before-fsync',
    description: 'a leader counts its own log for COMMITIFDURABLE before its fsync',
    edits: [['core/zab/broadcast.js', 'history.durableZxid, (each)', 'history.lastZxid, (each)']],
    checks: [
      { kind: 'script', name: 'a-follower-commits-nothing-without-the-other-disks-of-a-quorum' },
    ],
  },
  {
    name: 'no-commit-after-commit-if-durable',
    description: 'a leader never sends COMMIT after COMMITIFDURABLE',
    edits: [['core/zab/broadcast.js', '&& zxid <= learner.acked', '']],
    checks: [{ kind: 'script', name: 'a-slow-follower-gets-the-commit-of-a-quicker-quorum' }],
  },
  {
    name: 'gaps-taken',
    description: 'a learner logs proposals without checking their zxids',
    edits: [
      [
        'core/zab/following.js',
        "if (!follows(last, zxid)) return this.#abandon('the proposals skip a zxid');",
        '',
      ],
      [
        'core/zab/history.js',
        "assert(follows(last, entry.zxid), 'the log must not skip a zxid');",
        '',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-learner-rejects-a-gap-in-the-proposals' }],
  },
  {
    name: 'counter-runs-over',
    description: 'a leader goes on when the counter of its epoch is used up',
    edits: [
      [
        'core/zab/leading.js',
        'return epochOf(next) === this.#epoch && counterOf(next) <= this.#zab.options.counterMax;',
        'return next > 0;',
      ],
    ],
    checks: [{ kind: 'script', name: 'a-new-epoch-begins-when-the-zxid-counter-is-used-up' }],
  },
  {
    name: 'old-link-kept',
    description: 'a leader serves a member’s new link and goes on counting its old one',
    edits: [
      [
        'core/zab/leading.js',
        'if (learner.id === link.member.replicaId) this.#drop(learner.link.link);',
        '',
      ],
    ],
    checks: [{ kind: 'script', name: 'the-newer-of-two-links-counts' }],
  },
  {
    name: 'observers-count',
    description: 'every acknowledgement counts, from a voter or not',
    edits: [
      [
        'core/zab/learners.js',
        'return this.#zab.counts(learner.link.member, learner.voter);',
        'return learner.link.member.role === "observer" || this.#zab.counts(learner.link.member, learner.voter);',
      ],
    ],
    checks: [{ kind: 'script', name: 'an-observer-does-not-count-for-a-quorum' }],
  },
  {
    name: 'observers-told-early',
    description: 'an observer is synchronized like a voter, with undecided txns',
    edits: [
      ['core/zab/learners.js', '(isEstablished || this.isConfigured(learner))', 'learner.id > 0'],
      [
        'core/zab/synchronization.js',
        'isVoter ? history.lastZxid : Math.max(after, history.committed)',
        'history.lastZxid',
      ],
    ],
    checks: [
      { kind: 'script', name: 'observers-get-only-committed-txns' },
      { kind: 'simulator', seed: 1 },
    ],
  },
  {
    name: 'window-forgotten',
    description: 'a leader sends its learners everything at once, without waiting for acks',
    edits: [
      [
        'core/zab/broadcast.js',
        'if (history.bytesBetween(floor, learner.sent) >= options.windowBytes)',
        'if (history.bytesBetween(floor, learner.sent) < 0)',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 3 }],
  },
  {
    name: 'outstanding-forgotten',
    description: 'a leader proposes everything at once, however much is undecided',
    edits: [
      [
        'core/replica/leader/proposer.js',
        'isFull ? 0 : this.#outstandingMax - this.#outstanding()',
        'isFull ? 0 : Infinity',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'commit-storm',
    description: 'a leader sends COMMIT in every step, even without new decisions',
    edits: [['core/zab/broadcast.js', 'if (zxid <= learner.commitSent)', 'if (zxid === 0)']],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'ping-storm',
    description: 'a leader pings four times in a tick',
    edits: [
      [
        'core/zab/ping-schedule.js',
        'this.pingAt = Math.min(now + this.#intervalMs(), silentAt);',
        'this.pingAt = now + options.timing.tickMs / 4;',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 1 }],
  },
  {
    name: 'ack-despite-failure',
    description: 'a write is acknowledged although its fsync has failed',
    edits: [
      [
        'testing/write-queue.js',
        'if (diskFault === undefined) return this.#events.persisted(oldest.ticket);',
        'this.#events.persisted(oldest.ticket); if (diskFault === undefined) return;',
      ],
    ],
    checks: [{ kind: 'simulator', seed: 2 }],
  },
]
