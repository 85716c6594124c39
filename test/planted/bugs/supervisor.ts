/** Bugs in the supervisor of workers: one for each of its invariants. */
import type { Bug } from '../bug.js'

export const SUPERVISOR: readonly Bug[] = [
  {
    name: 'hung-process-accepted',
    description: 'a reload accepts hung processes',
    edits: [
      [
        'cluster/supervisor/replacements.js',
        'Infinity && worker.process.isHung',
        'Infinity && false',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'replaced', seed: 2 }],
  },
  {
    name: 'successor-not-restarted',
    description: 'a successor is never restarted',
    edits: [['cluster/supervisor/supervised-worker.js', 'this.overlap = undefined;', '']],
    checks: [{ kind: 'supervisor', invariant: 'count', seed: 1 }],
  },
  {
    name: 'blocked-process-spared',
    description: 'a blocked process is never killed',
    edits: [['cluster/supervisor/termination.js', 'this.#child.kill();', '']],
    checks: [{ kind: 'supervisor', invariant: 'progress', seed: 5 }],
  },
  {
    name: 'close-waits-for-jobs',
    description: 'a close waits for long jobs',
    edits: [['cluster/supervisor/pool.js', 'this.limitDrains(0);', '']],
    checks: [{ kind: 'supervisor', invariant: 'close', seed: 13 }],
  },
  {
    name: 'takeover-ignores-voters',
    description: 'a takeover ignores the voters',
    edits: [['cluster/supervisor/replacements.js', 'this.#canSpare(worker, 0) ?', 'true ?']],
    checks: [{ kind: 'supervisor', invariant: 'majority', seed: 76 }],
  },
  {
    name: 'no-probation',
    description: 'a successor has no probation',
    edits: [
      [
        'cluster/supervisor/replacements.js',
        '!successor.hasPassedProbation',
        "successor.state !== 'ready'",
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'takeover', seed: 9 }],
  },
  {
    name: 'port-means-ready',
    description: 'a port counts as an announcement',
    edits: [
      [
        'cluster/supervisor/offers.js',
        'this.#listens += 1;',
        'this.#listens += 1; this.hasAnnounced = true;',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'readiness', seed: 19 }],
  },
  {
    name: 'last-heartbeat-ignored',
    description: 'the last heartbeat is ignored',
    edits: [['cluster/supervisor/termination.js', '(heartbeat?.cutOff)', '(undefined)']],
    checks: [{ kind: 'supervisor', invariant: 'cut-off', seed: 1 }],
  },
  {
    name: 'short-drain',
    description: 'the drain ends too early',
    edits: [
      ['cluster/supervisor/termination.js', 'machine.after(drainMs,', 'machine.after(drainMs / 2,'],
    ],
    checks: [{ kind: 'supervisor', invariant: 'drain', seed: 1 }],
  },
  {
    name: 'silence-means-hang',
    description: 'silence between heartbeats counts',
    edits: [['cluster/supervisor/supervised-process.js', '- HEARTBEAT_MS,', '+ HEARTBEAT_MS,']],
    checks: [{ kind: 'supervisor', invariant: 'hang', seed: 2 }],
  },
  {
    name: 'release-stays-sick',
    description: 'a repaired release stays sick',
    edits: [['cluster/supervisor/replacements.js', 'history.onReloaded();', ';']],
    checks: [{ kind: 'supervisor', invariant: 'health', seed: 8 }],
  },
  {
    name: 'ports-kept-unasked',
    description: 'ports stay open unasked',
    edits: [['cluster/supervisor/supervisor.js', 'this.#context.settings.keepsPorts', 'true']],
    checks: [{ kind: 'supervisor', invariant: 'ports', seed: 51 }],
  },
  {
    name: 'closed-port-unnoticed',
    description: 'a closed port is not noticed',
    edits: [['cluster/supervisor/health.js', 'pool.conditionOf(worker).fault', 'undefined']],
    checks: [{ kind: 'supervisor', invariant: 'reachable', seed: 5 }],
  },
  {
    name: 'lost-queue-unnamed',
    description: 'a reload does not name a lost queue',
    edits: [['cluster/supervisor/replacements.js', 'of ended())', 'of [])']],
    checks: [{ kind: 'supervisor', invariant: 'queues', seed: 92 }],
  },
  {
    name: 'no-time-to-load',
    description: 'a first start has no time to load',
    edits: [['cluster/supervisor/supervised-process.js', '< readyMs ? Infinity', '< 0 ? Infinity']],
    checks: [{ kind: 'supervisor', invariant: 'restartable', seed: 132 }],
  },
  {
    name: 'overlap-ignores-memory',
    description: 'an overlap does not check the memory',
    edits: [['cluster/supervisor/replacements.js', 'this.overlapWarning()', 'undefined']],
    checks: [{ kind: 'supervisor', invariant: 'memory', seed: 11 }],
  },
]
