/** Bugs to plant in remote sessions, ACLs, times to live and quotas. */
import type { Mutant } from './mutant-list.js'

export const REMOTE_MUTANTS: readonly Mutant[] = [
  {
    name: 'stale-attach-succeeds',
    bug: 'an attach request succeeds although its known attachment is not the newest',
    file: 'core/tree/leader/prepare.js',
    edits: [['overlay.attachedOf(attach.session) !== attach.from || ', '']],
  },
  {
    name: 'no-fence',
    bug: 'a leader accepts requests from a View whose session has moved',
    file: 'core/tree/leader/prepare.js',
    edits: [
      [
        'lastCxid === undefined || overlay.attachedOf(session) !== attached',
        'lastCxid === undefined',
      ],
    ],
  },
  {
    name: 'outcomes-stay-proposed',
    bug: 'a leader keeps the outcomes of a session when it is attached',
    file: 'core/tree/leader/overlay-session.js',
    edits: [['        this.#outcomesDigest = 0;\n        this.#proposed.clear();\n', '']],
  },
  {
    name: 'count-goes-on',
    bug: 'the session table keeps the cxid of the former View after an attachment',
    file: 'core/tree/session-state.js',
    edits: [['        this.lastCxid = 0;\n        this.settled = 0;\n', '']],
    also: {
      file: 'core/tree/leader/overlay-session.js',
      edits: [['        this.#lastCxid = 0;\n        this.#settled = 0;\n', '']],
    },
  },
  {
    name: 'remote-dies-with-its-process',
    bug: 'a remote session ends with the process of its View',
    file: 'core/replica/leader/proposer.js',
    edits: [['!isRemote && origin.replica === replica', 'origin.replica === replica']],
    needs: ['crash'],
  },
  {
    name: 'attached-unheard',
    bug: 'attaching a session does not restart its timeout',
    file: 'core/replica/leader/proposer.js',
    edits: [
      ['this.#leases.touch(now, request.attach.session);', ';'],
      ['this.#leases.touch(now, body.session);', ';'],
    ],
    // Otherwise the View would send a heartbeat at once, which mostly arrives in time.
    also: {
      file: 'app/view/gateway-session.js',
      edits: [['\n    #touched = true;', '\n    #touched = false;']],
    },
  },
  {
    name: 'moved-unnoticed',
    bug: 'a View that is caught up by a snapshot keeps a session that was attached elsewhere',
    file: 'app/view/session-table.js',
    edits: [["core.end('moved', MOVED, refusalError(MOVED));\n            }", '}']],
  },
  {
    name: 'moved-untold',
    bug: 'a View silently drops a session that was attached elsewhere',
    file: 'app/view/session-table.js',
    edits: [
      [
        "this.own.get(session)?.end('moved', MOVED, refusalError(MOVED));",
        'this.own.delete(session);',
      ],
    ],
  },
  {
    name: 'remote-read-early',
    bug: 'a remote client’s read does not wait for its requests',
    file: 'app/view/gateway-session.js',
    edits: [['if (this.#queue.length === 0)', 'if (this.#queue.length >= 0)']],
  },
  {
    name: 'permission-of-the-parent',
    bug: 'creating a child needs the write permission on its parent',
    file: 'core/tree/leader/prepare-operation.js',
    edits: [['parent.acl, PERMS.CREATE', 'parent.acl, PERMS.WRITE']],
  },
  {
    name: 'acl-by-version',
    bug: 'setAcl checks the version of the data instead of that of the ACL',
    file: 'core/tree/leader/prepare-operation.js',
    edits: [
      [
        'isVersion(operation.version, znode.aversion)',
        'isVersion(operation.version, znode.version)',
      ],
    ],
  },
  {
    name: 'told-to-everybody',
    bug: 'a session gets events of a znode that it may not read',
    file: 'app/session/watches/session-watches.js',
    edits: [['mayRead = readers === undefined || mayDo(', 'mayRead = readers !== null || mayDo(']],
  },
  {
    name: 'lives-since-birth',
    bug: 'a time to live counts from the creation, not from the last write',
    file: 'core/tree/leader/expired.js',
    edits: [
      ['wall - znode.mtime', 'wall - znode.ctime'],
      ['znode.mtime + retention', 'znode.ctime + retention'],
    ],
  },
  {
    name: 'quota-without-itself',
    bug: 'a quota on znodes lets one more in than it should',
    file: 'core/tree/quotas.js',
    edits: [['quota.count + count > countHardLimit', 'quota.count > countHardLimit']],
  },
]
