/**
 * Bugs to plant that show only in the answers to a session: results, stats, child lists and
 * watches.
 */
import type { Mutant } from './mutant-list.js'

export const RESULT_MUTANTS: readonly Mutant[] = [
  {
    name: 'cversion-of-creations',
    bug: 'a stat’s cversion does not count deleted children',
    file: 'core/tree/znode.js',
    edits: [['cversion: 2 * this.created - this.numChildren,', 'cversion: this.created,']],
  },
  {
    name: 'owner-not-shown',
    bug: 'a stat does not show the owner of an ephemeral',
    file: 'core/tree/znode.js',
    edits: [['ephemeralOwner: this.owner,', 'ephemeralOwner: 0,']],
  },
  {
    name: 'children-ever',
    bug: 'a stat’s numChildren counts children that are gone',
    file: 'core/tree/znode.js',
    edits: [['numChildren: this.numChildren,', 'numChildren: this.created,']],
  },
  {
    name: 'ctime-of-change',
    bug: 'setting the data changes ctime',
    file: 'core/tree/znode.js',
    edits: [
      [
        'ctime: this.ctime,\n            mtime: this.mtime,\n            version',
        'ctime: this.mtime,\n            mtime: this.mtime,\n            version',
      ],
    ],
  },
  {
    name: 'pzxid-of-creations',
    bug: 'deleting a child does not update the parent’s pzxid',
    file: 'core/tree/apply.js',
    edits: [
      [
        'parent.childrenChanged(parent.created, zxid);',
        'parent.childrenChanged(parent.created, parent.pzxid);',
      ],
    ],
  },
  {
    name: 'empty-before-version',
    bug: 'a delete looks for children before it compares versions',
    file: 'core/tree/leader/prepare-operation.js',
    edits: [
      [
        "    if (!isVersion(operation.version, znode.version))\n        return 'BAD_VERSION';\n    if (znode.numChildren > 0)\n        return 'NOT_EMPTY';\n    return { kind: 'delete', path };",
        "    if (znode.numChildren > 0)\n        return 'NOT_EMPTY';\n    if (!isVersion(operation.version, znode.version))\n        return 'BAD_VERSION';\n    return { kind: 'delete', path };",
      ],
    ],
  },
  {
    name: 'multi-index-off',
    bug: 'a failed multi reports its error one operation too early',
    file: 'app/api/outcome.js',
    edits: [['    if (at < index)\n', '    if (at < index - 1)\n']],
  },
  {
    name: 'youngest-child-left-out',
    bug: 'a list of children omits the newest child',
    file: 'app/session/state/permitted-reads.js',
    edits: [
      [
        '[...znode.childNames], stat',
        'znode.childNames.slice(0, Math.max(1, znode.numChildren - 1)), stat',
      ],
    ],
  },
  {
    name: 'exists-watches-what-exists',
    bug: 'an exists that finds nothing leaves no watch',
    file: 'app/session/calls/read.js',
    edits: [
      [
        'const stat = statOf(namespace.core.localState.tree, at, auth, shown);\n    if (options?.watch !== undefined)',
        'const stat = statOf(namespace.core.localState.tree, at, auth, shown);\n    if (options?.watch !== undefined && stat !== undefined)',
      ],
    ],
  },
  {
    name: 'child-event-for-data',
    bug: 'setting the data of a child fires the child watches of its parent',
    file: 'core/tree/watches.js',
    edits: [
      [
        "this.fireData('NodeDataChanged', change.path, zxid, change.acl, firings);\n",
        "this.fireData('NodeDataChanged', change.path, zxid, change.acl, firings);\n                this.fireChildren(change.parent, zxid, change.parentAcl, firings);\n",
      ],
    ],
  },
  {
    name: 'recursion-of-one-level',
    bug: 'a recursive watch fires only for its znode and the direct children',
    file: 'core/tree/watches.js',
    edits: [
      [
        'if (!this.#recursive.has(ancestor))\n                continue;',
        'if (!this.#recursive.has(ancestor))\n                break;',
      ],
    ],
  },
  {
    name: 'deletion-told-twice',
    bug: 'a watcher of a znode and of its children gets its deletion twice',
    file: 'core/tree/watches.js',
    edits: [['if (notified?.has(watcher) !== true)', 'if (notified !== null)']],
  },
  {
    name: 'child-watch-outlives',
    bug: 'a child watch does not fire when its znode is deleted',
    file: 'core/tree/watches.js',
    edits: [
      [
        'if (!this.#child.has(path))\n            return;\n        const notified',
        'if (path.length > 0)\n            return;\n        const notified',
      ],
    ],
  },
  {
    name: 'one-shot-removed-only',
    bug: 'removing the watches of a path leaves the persistent ones',
    file: 'app/session/watches/session-watches.js',
    edits: [["type === 'any' ? KINDS : [type]", "type === 'any' ? ['data', 'child'] : [type]"]],
  },
  {
    name: 'reborn-unnoticed',
    bug: 'after a snapshot, a deleted and recreated znode is reported as changed',
    file: 'core/tree/difference.js',
    edits: [[' && old.czxid === now.czxid;', ';']],
  },
]
