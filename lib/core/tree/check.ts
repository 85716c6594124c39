/**
 * Checks a tree by recounting its znodes, sessions and members. For tests, the simulator and
 * app/tools/inspect.ts.
 */
import { assert } from '../base/assert.js'
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { joinPath, nameOf, parentOf, validatePath } from '../protocol/path.js'
import type { SessionId, SessionOrigin } from '../protocol/request.js'
import { KEPT } from '../protocol/retention.js'
import type { Zxid } from '../protocol/zxid.js'
import { isOpen } from './access.js'
import type { AclTable } from './acl-table.js'
import {
  addDigest,
  hashAccess,
  hashContent,
  hashIdentity,
  hashMember,
  hashOutcome,
  hashSession,
  hashZnode,
} from './digest.js'
import { SYSTEM_RECORDS, isSystemPath } from './system-nodes.js'
import { countQuotas } from './quotas.js'
import type { Quotas } from './quotas.js'
import type { MemberRecord } from './record.js'
import type { SessionState } from './session-state.js'
import type { Store } from './store.js'
import type { Digest } from './txn.js'
import type { Znode } from './znode.js'
import type { Znodes } from './znode-map.js'

/** The parts of a `Tree` that must agree with each other. */
interface CheckedTree extends Pick<Store, 'digest' | 'rows' | 'get'> {
  readonly lastZxid: Zxid
  readonly size: number
  readonly znodes: Znodes
  readonly retained: ReadonlySet<string>
  readonly acls: AclTable
  readonly quotas: Quotas
  readonly members: ReadonlyMap<number, MemberRecord>
  readonly sessions: ReadonlyMap<SessionId, SessionState>
  sessionByOrigin(origin: SessionOrigin): SessionState | undefined
}

/** Asserts every invariant of a tree that its public state shows, and recomputes the digest. */
export function checkTree(tree: CheckedTree): void {
  let digest = 0
  let ephemerals = 0
  let children = 0
  let newest = 0
  for (const [path, znode] of tree.znodes) {
    assert(znode.czxid >= newest, 'the tree must keep its znodes in czxid order')
    newest = znode.czxid
    checkZnode(tree, path, znode)
    digest = addDigest(digest, recount(path, znode))
    children += znode.numChildren
    if (znode.owner !== 0) ephemerals++
  }
  assert(children === tree.size - 1, 'each znode except the root must have exactly one parent')
  assert(tree.rows.size === tree.size, 'each row in use must belong to a znode')
  checkRetained(tree)
  checkAcls(tree)
  checkQuotas(tree)

  for (const session of tree.sessions.values()) {
    checkSession(tree, session)
    digest = addDigest(digest, recountSession(session))
    ephemerals -= session.ephemerals.size
  }
  assert(ephemerals === 0, 'each ephemeral must be listed by exactly one session')

  for (const member of tree.members.values()) digest = addDigest(digest, hashMember(member))
  assert(digest === tree.digest, 'the tree’s digest must equal the recomputed digest')
}

function checkZnode(tree: CheckedTree, path: string, znode: Znode): void {
  assert(validatePath(path) === undefined, 'a znode must have a valid path')
  const names = [...znode.children()]
  assert(
    znode.numChildren === new Set(names).size,
    'numChildren must equal the number of child names',
  )
  assert(
    names.join('/') === znode.childNames.join('/'),
    'the cached names must be those of the znode’s children',
  )
  assert(
    znode.created >= nonSystemChildren(path, znode),
    'a znode must not have more children than were created under it',
  )
  assert(
    (znode.acl === OPEN_ACL) === isOpen(znode.acl),
    'an ACL that is open to everybody must be the shared object OPEN_ACL',
  )
  assert(znode.mzxid >= znode.czxid, 'a znode’s mzxid must be at least its czxid')
  assert(znode.pzxid >= znode.czxid, 'a znode’s pzxid must be at least its czxid')
  assert(
    znode.pzxid <= tree.lastZxid && znode.mzxid <= tree.lastZxid,
    'a znode’s mzxid and pzxid must not exceed the tree’s last zxid',
  )
  assert(
    znode.stat.numChildren === znode.numChildren,
    'a cached stat must have its znode’s numChildren',
  )
  assert(znode.stat.mzxid === znode.mzxid, 'a cached stat must have its znode’s mzxid')
  assert(znode.stat.pzxid === znode.pzxid, 'a cached stat must have its znode’s pzxid')
  assert(!isSystemPath(path) || znode.czxid === 0, 'a system znode must have czxid 0')
  let childBytes = 0
  for (const name of names) {
    const child = tree.get(joinPath(path, name))
    assert(child !== undefined, 'each child that a znode lists must exist')
    childBytes += child.bytes
  }
  assert(znode.childBytes === childBytes, 'childBytes must equal the size of the children')
  if (path !== '/') {
    const parent = tree.get(parentOf(path))
    assert(parent?.hasChild(nameOf(path), znode) === true, 'a znode must be listed by its parent')
    assert(parent.owner === 0, 'an ephemeral must not have children')
  }
  if (znode.owner === 0) return
  assert(
    tree.sessions.get(znode.owner)?.ephemerals.has(path) === true,
    'an ephemeral must be listed by the session that owns it',
  )
}

function checkRetained(tree: CheckedTree): void {
  let retained = 0
  for (const [path, znode] of tree.znodes) {
    if (znode.retention === KEPT) continue
    retained += 1
    assert(znode.owner === 0, 'an ephemeral must not be a container or have a TTL')
    assert(tree.retained.has(path), 'each container and TTL znode must be listed for expiry')
  }
  assert(
    retained === tree.retained.size,
    'the list of containers and TTL znodes must hold no other paths',
  )
}

function checkAcls(tree: CheckedTree): void {
  const counts = new Map<readonly Acl[], number>()
  for (const { acl } of tree.znodes.values()) {
    if (acl !== OPEN_ACL) counts.set(acl, (counts.get(acl) ?? 0) + 1)
  }
  assert(
    counts.size === tree.acls.size,
    'the ACL table must have exactly one entry for each distinct ACL in use',
  )
  for (const [acl, count] of counts) {
    assert(
      tree.acls.countOf(acl) === count,
      'an ACL’s reference count must match the znodes that use it',
    )
  }
}

function checkQuotas(tree: CheckedTree): void {
  const recount = countQuotas(tree).all
  assert(recount.size === tree.quotas.all.size, 'each zookeeper_limits znode must have one quota')
  for (const [path, { count, bytes, limits }] of tree.quotas.all) {
    const expected = recount.get(path)
    assert(expected?.count === count, 'a quota’s znode count must match a recount')
    assert(expected.bytes === bytes, 'a quota’s byte count must match a recount')
    assert(
      expected.limits.countHardLimit === limits.countHardLimit,
      'a quota’s countHardLimit must match its zookeeper_limits znode',
    )
    assert(
      expected.limits.byteHardLimit === limits.byteHardLimit,
      'a quota’s byteHardLimit must match its zookeeper_limits znode',
    )
  }
}

function checkSession(tree: CheckedTree, session: SessionState): void {
  assert(session.id <= tree.lastZxid, 'a session id must not exceed the tree’s last zxid')
  assert(
    tree.sessionByOrigin(session.origin) === session,
    'a session must be indexed by the request that opened it',
  )
  let cxid = session.settled
  for (const kept of session.outcomes) {
    assert(kept.cxid > cxid, 'a session’s stored outcomes must be unconfirmed and in cxid order')
    cxid = kept.cxid
  }
  assert(cxid <= session.lastCxid, 'an outcome’s cxid must not exceed its session’s last cxid')
  for (const path of session.ephemerals) {
    assert(tree.get(path)?.owner === session.id, 'a session must list only its own ephemerals')
  }
}

function recount(path: string, znode: Znode): Digest {
  const identity = hashIdentity(path, znode.czxid, znode.ctime, znode.owner)
  const content = hashContent(znode.peekData(), znode.mzxid, znode.mtime, znode.version)
  const hash = hashZnode(identity, content, znode.pzxid, znode.created)
  return addDigest(hash, hashAccess(identity, znode))
}

/** The number of the znode's children, without system znodes, which no txn created. */
function nonSystemChildren(path: string, znode: Znode): number {
  const always = SYSTEM_RECORDS.filter(
    (record) => record.path !== '/' && parentOf(record.path) === path,
  )
  return znode.numChildren - always.length
}

function recountSession(session: SessionState): Digest {
  let digest = hashSession(session.identity, session.lastCxid)
  for (const { cxid, outcome } of session.outcomes) {
    digest = addDigest(digest, hashOutcome(session.id, cxid, outcome))
  }
  return digest
}
