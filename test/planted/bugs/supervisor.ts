/** Bugs in the supervisor of workers: at least one for each of its invariants. */
import type { Bug } from '../bug.js'

export const SUPERVISOR: readonly Bug[] = [
  {
    name: 'old-process-kept',
    description: 'a reload leaves out its last worker',
    edits: [
      [
        'cluster/supervisor/replacement.js',
        'while (left.length > 0)',
        'while (left.length > (this.#pool.workers.length > 1 ? 1 : 0))',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'replaced', seed: 1 }],
  },
  {
    name: 'loss-after-ready-ignored',
    description: 'a new process may lose an offer after its takeover',
    edits: [
      [
        'cluster/supervisor/replacement.js',
        'announced && successor.lossOf(announced)',
        'announced && !this.#pool.workers.some((each) => each.process === successor) && successor.lossOf(announced)',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'answers', seed: 63 }],
  },
  {
    name: 'no-last-ping',
    description: 'a reload does not ask the new processes after the last handover',
    edits: [
      ['cluster/supervisor/replacement.js', 'await this.#untilAnswered(() => undefined);', ''],
    ],
    checks: [{ kind: 'supervisor', invariant: 'answers', seed: 2 }],
  },
  {
    name: 'overtaken-reload-trusts-link',
    description: 'an overtaken reload succeeds with the release of the later one',
    edits: [
      [
        'cluster/supervisor/supervisor.js',
        'if (machine.release() !== release)',
        'if (!change.overtakenBy && machine.release() !== release)',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'release', seed: 6 }],
  },
  {
    name: 'silent-program-reloaded',
    description: 'a program without ready() is reloaded without force',
    edits: [['cluster/supervisor/supervisor.js', 'silent !== undefined &&', 'false &&']],
    checks: [{ kind: 'supervisor', invariant: 'refusal', seed: 1 }],
  },
  {
    name: 'offers-not-compared',
    description: 'a successor takes over with fewer offers',
    edits: [
      [
        'cluster/supervisor/replacement.js',
        'force ? undefined : missingOf',
        'true ? undefined : missingOf',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'offers', seed: 5 }],
  },
  {
    name: 'no-minimum-uptime',
    description: 'a successor takes over without its minimum uptime',
    edits: [['cluster/supervisor/replacement.js', 'await this.#stay(now,', 'void (now,']],
    checks: [{ kind: 'supervisor', invariant: 'takeover', seed: 2 }],
  },
  {
    name: 'bad-stop-ignored',
    description: 'a call succeeds although a process has not ended well',
    edits: [['cluster/supervisor/change.js', 'isOwn && failure !== undefined', 'false']],
    checks: [{ kind: 'supervisor', invariant: 'stops', seed: 4 }],
  },
  {
    name: 'skipped-backup-ignored',
    description: 'a close succeeds without the last backup',
    edits: [['cluster/supervisor/supervisor.js', 'failure ?? unsaved ?? []', 'failure ?? []']],
    checks: [{ kind: 'supervisor', invariant: 'stops', seed: 197 }],
  },
  {
    name: 'killed-while-saving',
    description: 'a process is killed during its last backup',
    edits: [['cluster/supervisor/supervised-process.js', 'isOverdue && !isSaving', 'isOverdue']],
    checks: [{ kind: 'supervisor', invariant: 'kill', seed: 3 }],
  },
  {
    name: 'own-timeout-ignored',
    description: 'a longer timeout of the program does not count',
    edits: [['cluster/supervisor/supervised-process.js', 'report.shutdown?.restMs ?? 0', '0']],
    checks: [{ kind: 'supervisor', invariant: 'kill', seed: 5 }],
  },
  {
    name: 'hung-process-spared',
    description: 'a hung process is never killed',
    edits: [['cluster/supervisor/supervised-process.js', 'blockedMs >= settings.hangMs', 'false']],
    checks: [{ kind: 'supervisor', invariant: 'kill', seed: 7 }],
  },
  {
    name: 'loss-is-healthy',
    description: 'a worker that has lost an offer is not sick',
    edits: [
      ['cluster/supervisor/health.js', 'return worker.lossOf(process);', 'return undefined;'],
    ],
    checks: [{ kind: 'supervisor', invariant: 'health', seed: 1 }],
  },
  {
    name: 'release-stays-sick',
    description: 'a repaired release stays sick',
    edits: [['cluster/supervisor/replacement.js', 'worker.recentRestarts = [];', ';']],
    checks: [{ kind: 'supervisor', invariant: 'health', seed: 11 }],
  },
  {
    name: 'drain-not-awaited',
    description: 'a reload begins beside a process that is still stopping',
    edits: [['cluster/supervisor/supervisor.js', 'stopping()[0]?.awaited ??', '']],
    checks: [{ kind: 'supervisor', invariant: 'count', seed: 6 }],
  },
  {
    name: 'turn-never-ends',
    description: 'an overtaken reload keeps its turn',
    edits: [
      [
        'cluster/supervisor/supervisor.js',
        'this.#changes.delete(change);',
        'if (!change.overtakenBy) this.#changes.delete(change);',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'progress', seed: 7 }],
  },
  {
    name: 'close-keeps-restarts',
    description: 'a close does not cancel the restarts',
    edits: [
      [
        'cluster/supervisor/supervisor.js',
        'for (const worker of pool.workers) worker.retire();',
        '',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'close', seed: 152 }],
  },
  {
    name: 'takeover-ignores-voters',
    description: 'a takeover ignores the voters',
    edits: [['cluster/supervisor/replacement.js', '!process || canSpare', 'true || canSpare']],
    checks: [{ kind: 'supervisor', invariant: 'majority', seed: 162 }],
  },
  {
    name: 'short-drain',
    description: 'the drain ends too early',
    edits: [
      [
        'cluster/supervisor/replacement.js',
        'change.stop(predecessor, change.drainMs,',
        'change.stop(predecessor, change.drainMs / 2,',
      ],
    ],
    checks: [{ kind: 'supervisor', invariant: 'drain', seed: 1 }],
  },
  {
    name: 'last-report-ignored',
    description: 'the jobs that still run at the exit are not named',
    edits: [['cluster/supervisor/stop-outcome.js', 'last?.running.jobs ?? []', '[]']],
    checks: [{ kind: 'supervisor', invariant: 'cut-off', seed: 6 }],
  },
]
