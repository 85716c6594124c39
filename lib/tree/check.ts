/** Checks a tree by recounting its znodes, sessions and members. For tests, the simulator and host/inspect.ts. */
import { assert } from '../base/assert.js'
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { joinPath, nameOf, parentOf, validatePath } from '../protocol/path.js'
import { KEPT } from '../protocol/retention.js'
import { isOpen } from './access.js'
import {
  addDigest,
  hashAccess,
  hashContent,
  hashIdentity,
  hashMember,
  hashOutcome,
  hashSession,
} from './digest.js'
import { hashZnode } from './digest.js'
import { SYSTEM_RECORDS, isSystemPath } from './system-nodes.js'
import { countQuotas } from './quotas.js'
import type { SessionState } from './session-state.js'
import type { Tree } from './tree.js'
import type { Digest } from './txn.js'
import type { Znode } from './znode.js'

/** Asserts every invariant of a tree that its public state shows, and recomputes the digest. */
export function checkTree(tree: Tree): void {
  let digest = 0
  let ephemerals = 0
  let children = 0
  let newest = 0
  for (const [path, znode] of tree.znodes) {
    assert(znode.czxid >= newest, 'znodes are kept in the order of their creation')
    newest = znode.czxid
    checkZnode(tree, path, znode)
    digest = addDigest(digest, recount(path, znode))
    children += znode.numChildren
    if (znode.owner !== 0) ephemerals++
  }
  assert(children === tree.size - 1, 'every znode but the root is the child of one other')
  checkRetained(tree)
  checkAcls(tree)
  checkQuotas(tree)

  for (const session of tree.sessions.values()) {
    checkSession(tree, session)
    digest = addDigest(digest, recountSession(session))
    ephemerals -= session.ephemerals.size
  }
  assert(ephemerals === 0, 'every ephemeral is owned by one session')

  for (const member of tree.members.values()) digest = addDigest(digest, hashMember(member))
  assert(digest === tree.digest, 'the running digest equals the recomputed digest')
}

function checkZnode(tree: Tree, path: string, znode: Znode): void {
  assert(validatePath(path) === undefined, 'a znode has a valid path')
  assert(znode.numChildren === (znode.children?.size ?? 0), 'numChildren is the number of names')
  assert(znode.created >= counted(path, znode), 'every existing child is counted as created')
  assert(
    (znode.acl === OPEN_ACL) === isOpen(znode.acl),
    'every open access control list is the object OPEN_ACL',
  )
  assert(znode.mzxid >= znode.czxid, 'a znode is changed after it was created')
  assert(znode.pzxid >= znode.czxid, 'children change after their parent was created')
  assert(
    znode.pzxid <= tree.lastZxid && znode.mzxid <= tree.lastZxid,
    'no zxid is newer than the last txn',
  )
  assert(znode.stat.numChildren === znode.numChildren, 'a stat shows the present state')
  assert(znode.stat.mzxid === znode.mzxid, 'a stat shows the present state')
  assert(znode.stat.pzxid === znode.pzxid, 'a stat shows the present state')
  assert(!isSystemPath(path) || znode.czxid === 0, 'a system znode has the czxid 0')
  for (const name of znode.children ?? []) {
    assert(tree.get(joinPath(path, name)) !== undefined, 'each listed child exists')
  }
  if (path !== '/') {
    const parent = tree.get(parentOf(path))
    assert(parent?.children?.has(nameOf(path)) === true, 'a znode is among its parent’s children')
    assert(parent.owner === 0, 'an ephemeral has no children')
  }
  if (znode.owner === 0) return
  assert(
    tree.sessions.get(znode.owner)?.ephemerals.has(path) === true,
    'an ephemeral has its session',
  )
}

function checkRetained(tree: Tree): void {
  let retained = 0
  for (const [path, znode] of tree.znodes) {
    if (znode.retention === KEPT) continue
    retained += 1
    assert(znode.owner === 0, 'an ephemeral has no retention')
    assert(tree.retained.has(path), 'every znode with a retention is listed')
  }
  assert(retained === tree.retained.size, 'only znodes with a retention are listed')
}

function checkAcls(tree: Tree): void {
  const counts = new Map<readonly Acl[], number>()
  for (const { acl } of tree.znodes.values()) {
    if (acl !== OPEN_ACL) counts.set(acl, (counts.get(acl) ?? 0) + 1)
  }
  assert(
    counts.size === tree.acls.size,
    'equal access control lists share one entry, which is removed with their last znode',
  )
  for (const [acl, count] of counts) {
    assert(tree.acls.countOf(acl) === count, 'a list is counted for each znode that has it')
  }
}

function checkQuotas(tree: Tree): void {
  const recount = countQuotas(tree).all
  assert(recount.size === tree.quotas.all.size, 'there is one quota for each limits znode')
  for (const [path, { count, bytes, limits }] of tree.quotas.all) {
    const expected = recount.get(path)
    assert(expected?.count === count, 'the znodes of a quota are counted')
    assert(expected.bytes === bytes, 'the bytes of a quota are counted')
    assert(
      expected.limits.countHardLimit === limits.countHardLimit,
      'a quota has the limit that its znode sets',
    )
    assert(
      expected.limits.byteHardLimit === limits.byteHardLimit,
      'a quota has the limit that its znode sets',
    )
  }
}

function checkSession(tree: Tree, session: SessionState): void {
  assert(session.id <= tree.lastZxid, 'no zxid is newer than the last txn')
  assert(tree.sessionByOrigin(session.origin) === session, 'a session is found by its origin')
  let cxid = session.settled
  for (const kept of session.outcomes) {
    assert(kept.cxid > cxid, 'outcomes are kept in order, above the settled cxid')
    cxid = kept.cxid
  }
  assert(cxid <= session.lastCxid, 'no outcome is newer than the last request')
  for (const path of session.ephemerals) {
    assert(tree.get(path)?.owner === session.id, 'a session lists only its own ephemerals')
  }
}

function recount(path: string, znode: Znode): Digest {
  const identity = hashIdentity(path, znode.czxid, znode.ctime, znode.owner)
  const content = hashContent(znode.data, znode.mzxid, znode.mtime, znode.version)
  const hash = hashZnode(identity, content, znode.pzxid, znode.created)
  return addDigest(hash, hashAccess(identity, znode))
}

/** The number of the znode's children, without system znodes, which no txn created. */
function counted(path: string, znode: Znode): number {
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
