/** Bugs that let one bad machine cost the others more than a pause. */
import type { Bug } from '../bug.js'

export const FAILOVER: readonly Bug[] = [
  {
    name: 'blames-peers',
    description: 'a member counts the time for which its disk blocked it as silence of its peers',
    edits: [['core/zab/member.js', 'Math.max(heardAt, this.#unblockedAt)', 'heardAt']],
    checks: [
      {
        kind: 'failover',
        given: {
          size: 3,
          electionTimeoutsMs: [3000, 3000, 3000],
          fault: 'all disks are slow',
          fsyncMs: 3500,
        },
        seed: 3,
      },
    ],
  },
  {
    name: 'drops-waiting-learners',
    description: 'a new leader drops the learners that wait for its own disk',
    edits: [
      [
        'core/zab/ping-schedule.js',
        'Math.max(this.#zab.silentSince(link), epochSentAt)',
        'this.#zab.silentSince(link)',
      ],
    ],
    checks: [
      {
        kind: 'failover',
        given: {
          size: 3,
          electionTimeoutsMs: [3000, 3000, 3000],
          fault: 'all disks are slow, and the leader vanishes',
          fsyncMs: 3500,
        },
        seed: 1,
      },
    ],
  },
  {
    name: 'gives-up-on-slow-disks',
    description: 'finished writes do not count as progress of a new leader',
    edits: [
      [
        'core/zab/leading.js',
        'onPersisted() { this.#progressAt = this.#zab.now;',
        'onPersisted() {',
      ],
    ],
    checks: [
      {
        kind: 'failover',
        given: {
          size: 3,
          electionTimeoutsMs: [3000, 3000, 3000],
          fault: 'all disks are slow, and the leader vanishes',
          fsyncMs: 3500,
        },
        seed: 1,
      },
    ],
  },
  {
    name: 'elects-slow-disk',
    description: 'a member with a slow disk stands for election at once',
    edits: [['core/zab/member.js', 'this.#slowWriteMs > 0 &&', 'false &&']],
    checks: [
      {
        kind: 'failover',
        given: {
          size: 3,
          electionTimeoutsMs: [3000, 3000, 3000],
          fault: 'has a slow disk',
          hits: 'leader',
          fsyncMs: 3100,
          delayMs: 80,
        },
        seed: 1,
      },
    ],
  },
  {
    name: 'pings-seldom',
    description: 'a leader pings by its own election timeout only',
    edits: [
      [
        'core/zab/ping-schedule.js',
        'link.member.electionTimeoutMs ?? ELECTION_TIMEOUT_MS_DEFAULT',
        'Infinity',
      ],
    ],
    checks: [
      {
        kind: 'failover',
        given: { size: 3, fault: 'none', isIdle: true, electionTimeoutsMs: [1000, 1000, 30_000] },
        seed: 1,
      },
    ],
  },
  {
    name: 'client-stays',
    description: 'a client stays with a gateway that does not renew its lease',
    edits: [['client/link/gateway-watch.js', 'this.#isOverdue = leftMs < 0;', '']],
    checks: [
      {
        kind: 'failover',
        given: {
          size: 3,
          electionTimeoutsMs: [3000, 3000, 3000],
          fault: 'has a disk that stalls once',
          hits: 'follower',
        },
        seed: 4,
      },
    ],
  },
  {
    name: 'no-time-to-finish',
    description: 'a call gets no time to finish after a failover',
    edits: [['open/open-service.js', ', scope.core.recoveredAt', '']],
    checks: [
      {
        kind: 'failover',
        given: {
          size: 3,
          electionTimeoutsMs: [3000, 3000, 3000],
          fault: 'vanishes',
          hits: 'leader',
          delayMs: 80,
        },
        seed: 1,
      },
    ],
  },
]
