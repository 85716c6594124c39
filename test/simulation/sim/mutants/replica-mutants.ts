/** Bugs to plant inside replicas: early promises, too many messages, and unbounded queues. */
import type { Mutant } from './mutant-list.js'

export const REPLICA_MUTANTS: readonly Mutant[] = [
  {
    name: 'promise-twice',
    bug: 'a learner reports a repeated promise of an epoch as a new one',
    file: 'core/zab/following.js',
    edits: [['return this.#sendAckEpoch(false);', 'return this.#sendAckEpoch(true);']],
  },
  {
    name: 'epoch-told-early',
    bug: 'a leader announces its epoch before its own promise is on its disk',
    file: 'core/zab/leading.js',
    edits: [
      [
        '        if (!journal.isDurable(ticket))\n            return;\n        for (const learner of this.#learners.all())',
        '        for (const learner of this.#learners.all())',
      ],
      [
        "if (this.#phase.kind === 'discovery' && !this.#zab.journal.isDurable(this.#phase.ticket))",
        'if (false)',
      ],
    ],
  },
  {
    name: 'vote-before-durable',
    bug: 'a database says that it has its vote before that is on its disk',
    file: 'core/zab/history.js',
    edits: [
      [
        'return this.#meta.voter && this.#journal.isDurable(this.#voterTicket);',
        'return this.#meta.voter;',
      ],
    ],
  },
  {
    name: 'window-forgotten',
    bug: 'a leader sends its learners everything at once, without waiting for acks',
    file: 'core/zab/broadcast.js',
    edits: [
      [
        'if (history.bytesBetween(floor, learner.sent) >= options.windowBytes)',
        'if (history.bytesBetween(floor, learner.sent) < 0)',
      ],
    ],
  },
  {
    name: 'outstanding-forgotten',
    bug: 'a leader proposes everything at once, however much is undecided',
    file: 'core/replica/leader/proposer.js',
    edits: [['isFull ? 0 : this.#outstandingMax - this.#outstanding()', 'isFull ? 0 : Infinity']],
  },
  {
    name: 'backlog-overtaken',
    bug: 'a leader takes new requests before those in its backlog',
    file: 'core/replica/backlog.js',
    edits: [
      [
        'admit(requests, source) {',
        'admit(requests, source) { if (this.#waiting.length > 0) return requests;',
      ],
    ],
  },
  {
    name: 'large-overtaken',
    bug: 'a session’s small request may overtake its large one on the way to the leader',
    file: 'core/replica/forward.js',
    edits: [['!this.#large.has(session) && size < this.#largeBytes', 'size < this.#largeBytes']],
  },
  {
    name: 'credit-forgotten',
    bug: 'a View is fed everything at once, without regard to its credit',
    file: 'core/replica/view-feed.js',
    edits: [['return this.#inFlightBytes < this.#bounds.viewCreditBytes;', 'return true;']],
  },
  {
    name: 'commit-storm',
    bug: 'a leader sends COMMIT in every step, even without new decisions',
    file: 'core/zab/broadcast.js',
    edits: [['if (zxid <= learner.commitSent)', 'if (zxid === 0)']],
  },
  {
    name: 'ping-storm',
    bug: 'a leader pings four times in a tick',
    file: 'core/zab/ping-schedule.js',
    edits: [
      [
        'this.pingAt = Math.min(now + this.#intervalMs(), silentAt);',
        'this.pingAt = now + options.timing.tickMs / 4;',
      ],
    ],
  },
  {
    name: 'snapshot-start-late',
    bug: 'a snapshot records its end as its start',
    file: 'core/replica/snapshots/snapshot-taker.js',
    edits: [['tree.tail(running.start)', 'tree.tail(tree.lastZxid)']],
  },
  {
    name: 'heartbeats-unheard',
    bug: 'a leader expires sessions despite timely heartbeats',
    file: 'core/replica/leader/proposer.js',
    edits: [
      [
        'this.#leases.report(now, session, heartbeat, source, this.#leading.pings);',
        'if (heartbeat % 64 === 0) this.#leases.report(now, session, heartbeat, source, this.#leading.pings);',
      ],
    ],
  },
]
