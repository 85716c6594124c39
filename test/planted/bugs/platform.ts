/** Bugs in the rules of identical instances: one for each invariant of the platform. */
import type { Bug } from '../bug.js'

export const PLATFORM: readonly Bug[] = [
  {
    name: 'founds-beside-silence',
    description: 'instances found an ensemble although a listed address is silent',
    edits: [['core/replica/instance/roster.js', 'if (silent.length > 0)', 'if (false)']],
    checks: [{ kind: 'platform', seed: 8 }],
  },
  {
    name: 'keeps-dead-voter',
    description: 'a dead voter keeps its place beside a spare',
    edits: [['core/replica/instance/vote-plan.js', 'hasEnded || missingMs >= GONE_MS ||', '']],
    checks: [{ kind: 'platform', seed: 3 }],
  },
  {
    name: 'ignores-zones',
    description: 'the votes stay in one zone',
    edits: [['core/replica/instance/vote-plan.js', 'isUneven ||', '']],
    checks: [{ kind: 'platform', seed: 5 }],
  },
  {
    name: 'released-at-once',
    description: 'a voter ends before its removal is decided',
    edits: [
      ['core/replica/instance/vote-keeper.js', 'isLeaving && (isFree || isAbandoned)', 'isLeaving'],
    ],
    checks: [{ kind: 'platform', seed: 3 }],
  },
  {
    name: 'any-survivor-revives',
    description: 'a survivor revives the ensemble beside one with a newer state',
    edits: [['core/replica/instance/revival.js', 'return best === own', 'return true']],
    checks: [{ kind: 'platform', seed: 7 }],
  },
  {
    name: 'never-forgets',
    description: 'the state keeps a record of every instance',
    edits: [['core/replica/instance/vote-keeper.js', 'if (gone.length === 0)', 'if (true)']],
    checks: [{ kind: 'platform', seed: 1 }],
  },
  {
    name: 'no-last-backup',
    description: 'a voter that ends relies on an older backup',
    edits: [['app/archive/saver.js', '|| last.zxid < backup.zxid', '']],
    checks: [{ kind: 'platform', seed: 1 }],
  },
  {
    name: 'keeps-no-copy',
    description:
      'another history takes the archive over without a permanent copy of the newest backup',
    edits: [['app/archive/ownership.js', 'await keepBackup(env.files, backup)', 'backup.name']],
    checks: [{ kind: 'platform', seed: 20 }],
  },
]
