/**
 * Each bug undoes one rule that limits the harm of a bad machine, as an edit of the compiled code.
 */
import type { Mutant } from '../sim/mutants/mutant-list.js'
import type { Case } from './simulation.js'

const USUAL = { size: 3, electionTimeoutsMs: [3000, 3000, 3000] }
const LEADER_VANISHES = { ...USUAL, fault: 'vanishes', hits: 'leader', delayMs: 80 } as const
const ALL_SLOW = { ...USUAL, fault: 'all disks are slow', fsyncMs: 3500 } as const

/** `in` is the kind of case in which the rule matters. */
export const PLANTED: readonly (Mutant & { readonly in: Partial<Case> })[] = [
  {
    name: 'disk-blocks',
    bug: 'a slow disk keeps blocking the thread',
    file: 'core/replica/disk-speed.js',
    edits: [['this.isSlow = now < this.heldUntil;', '']],
    in: { fault: 'has a slow disk', delayMs: 1 },
  },
  {
    name: 'blames-peers',
    bug: 'a member counts the time for which its disk blocked it as silence of its peers',
    file: 'core/zab/member.js',
    edits: [['Math.max(heardAt, this.#unblockedAt)', 'heardAt']],
    in: ALL_SLOW,
  },
  {
    name: 'drops-waiting-learners',
    bug: 'a new leader drops the learners that wait for its own disk',
    file: 'core/zab/ping-schedule.js',
    edits: [['Math.max(this.#zab.silentSince(link), epochSentAt)', 'this.#zab.silentSince(link)']],
    in: { ...USUAL, fault: 'all disks are slow, and the leader vanishes', fsyncMs: 3500 },
  },
  {
    name: 'gives-up-on-slow-disks',
    bug: 'finished writes do not count as progress of a new leader',
    file: 'core/zab/leading.js',
    edits: [['onPersisted() {\n        this.#progressAt = this.#zab.now;', 'onPersisted() {']],
    in: { ...USUAL, fault: 'all disks are slow, and the leader vanishes', fsyncMs: 3500 },
  },
  {
    name: 'elects-slow-disk',
    bug: 'a member with a slow disk stands for election at once',
    file: 'core/zab/member.js',
    edits: [['this.#slowWriteMs > 0 && ', 'false && ']],
    in: { ...USUAL, fault: 'has a slow disk', hits: 'leader', fsyncMs: 3100, delayMs: 80 },
  },
  {
    name: 'pings-seldom',
    bug: 'a leader pings by its own election timeout only',
    file: 'core/zab/ping-schedule.js',
    edits: [['link.member.electionTimeoutMs ?? ELECTION_TIMEOUT_MS_DEFAULT', 'Infinity']],
    in: { size: 3, fault: 'none', isIdle: true, electionTimeoutsMs: [1000, 1000, 30_000] },
  },
  {
    name: 'asks-seldom',
    bug: 'a client asks for an overdue lease no sooner than for a fresh one',
    file: 'client/link/gateway-watch.js',
    edits: [['this.#after(pauseMs, ', 'this.#after(timeoutMs * 0.22, ']],
    in: LEADER_VANISHES,
  },
  {
    name: 'lease-waits',
    bug: 'the answer to a lease request waits behind writes',
    file: 'gateway/request-processor.js',
    edits: [['pending.xid === XID.lease', 'false']],
    in: ALL_SLOW,
  },
  {
    name: 'client-stays',
    bug: 'a client stays with a gateway that does not renew its lease',
    file: 'client/link/gateway-watch.js',
    edits: [['this.#isOverdue = leftMs < 0;', '']],
    in: { ...USUAL, fault: 'has a disk that stalls once', hits: 'follower' },
  },
  {
    name: 'client-waits',
    bug: 'a client leaves a silent gateway only after half of the session timeout',
    file: 'client/link/gateway-watch.js',
    edits: [['heardMono) + this.#silenceMs', 'heardMono) + 60_000']],
    in: { ...USUAL, fault: 'vanishes', hits: 'follower' },
  },
  {
    name: 'client-moves-blindly',
    bug: 'a client moves before another server has proved that it works',
    file: 'client/link/server-search.js',
    edits: [['isBetter && hasWaited && mayMove()', 'true']],
    in: LEADER_VANISHES,
  },
  {
    name: 'lock-probes-late',
    bug: 'the wait for the holder of a lock counts as a part of the outage',
    file: 'open/shared-lock.js',
    edits: [['PROBE_AFTER_MS = 300', 'PROBE_AFTER_MS = 2500']],
    also: { file: 'open/open-service.js', edits: [['silentSince, scope', 'scope']] },
    in: LEADER_VANISHES,
  },
  {
    name: 'no-time-to-finish',
    bug: 'a call gets no time to finish after a failover',
    file: 'open/open-service.js',
    edits: [[', scope.core.recoveredAt', '']],
    in: LEADER_VANISHES,
  },
]
