/** Bugs in the warm start of an adopted replica, and in the sharing of a tree. */
import type { Bug } from '../bug.js'

export const HANDOVER: readonly Bug[] = [
  {
    name: 'warm-start-own-registry',
    description: 'a warm start forgets the registrations in the entries that it does not read',
    edits: [
      [
        'core/replica/warm-start.js',
        'base === storedBase || meta.registry.asOf >= base',
        'base >= storedBase',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['adopt'], seed: 712 }],
  },
  {
    name: 'warm-start-without-own-end',
    description: 'a warm start drops the entries that only the voter’s disk has',
    edits: [['core/replica/warm-start.js', '.concat(end.entries.slice(at + 1))', '']],
    checks: [{ kind: 'simulator', needs: ['adopt'], seed: 3 }],
  },
  {
    name: 'shared-txn-applied-twice',
    description: 'a replica applies a txn that the shared tree already has',
    edits: [['core/replica/shared-tree.js', 'if (!isBehind) {', 'if (entry.zxid > 0) {']],
    checks: [{ kind: 'simulator', needs: ['adopt'], seed: 3 }],
  },
  {
    name: 'snapshot-ahead-of-log',
    description:
      'a replica that is behind the tree completes a snapshot before its log reaches the end',
    edits: [
      [
        'core/replica/snapshots/snapshot-taker.js',
        'running.tail.end > history.committed',
        'running.tail.end < 0',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['adopt'], seed: 433 }],
  },
  {
    name: 'leader-behind-tree',
    description: 'a leader goes on although another replica has advanced its tree',
    edits: [
      [
        'core/replica/shared-tree.js',
        '!this.isBehind || !(role instanceof Leading)',
        'role !== undefined',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['adopt'], seed: 1069 }],
  },
  {
    name: 'view-snapshot-without-other-log',
    description: 'the snapshot for a View lacks the txns that only the other replica has committed',
    edits: [
      [
        'core/replica/shared-tree.js',
        'return own.concat(newestLog.between(from, tree.lastZxid));',
        'return own;',
      ],
    ],
    checks: [{ kind: 'simulator', needs: ['adopt'], seed: 1995 }],
  },
  {
    name: 'adopted-keeps-sessions',
    description: 'a replica that another process hosts keeps the sessions of its own process alive',
    edits: [
      [
        'core/replica/leader/proposer.js',
        '!isKnown && known?.incarnation',
        '!isKnown && member.adopter === undefined && known?.incarnation',
      ],
      ['core/tree/leader/prepare.js', 'ended.map(', '[].map('],
    ],
    checks: [{ kind: 'script', name: 'a-majority-in-one-process-may-die-at-once' }],
  },
]
