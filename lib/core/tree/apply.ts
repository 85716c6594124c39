/**
 * Applies a txn strictly: if the state does not fit the txn, an assertion fails and the state must
 * not be used any more.
 *
 * The same code runs on the tree and on the overlay, and each then compares its digest with the
 * txn's. Txns that are replayed over a fuzzy snapshot use replay.ts instead.
 */
import { assert, unreachable } from '../base/assert.js'
import { ERRNO } from '../protocol/error-code.js'
import { parentOf } from '../protocol/path.js'
import type { OperationResult, Outcome, OutcomeResult, SessionId } from '../protocol/request.js'
import type { Stat } from '../protocol/stat.js'
import { CONFIG_PATH, CONFIG_VERSION } from '../protocol/voter-list.js'
import type { Zxid } from '../protocol/zxid.js'
import { addDigest, hashMember, subtractDigest } from './digest.js'
import type { Store } from './store.js'
import type {
  AttachSessionTxn,
  CloseSessionTxn,
  CreateSessionTxn,
  CreateTxn,
  ErrorTxn,
  MultiTxn,
  OperationTxn,
  ReconfigureTxn,
  RegisterTxn,
  SetAclTxn,
  SetDataTxn,
  Txn,
  TxnBody,
  TxnOrigin,
} from './txn.js'
import { createZnode } from './znode.js'
import type { Znode } from './znode.js'
import { INSTANCE_ID_MIN } from '../protocol/descriptor.js'

const DELETED: OperationResult = Object.freeze({ kind: 'delete' })
const CHECKED: OperationResult = Object.freeze({ kind: 'check' })
const NONE: OutcomeResult = Object.freeze({ kind: 'none' })

/** Applies the whole txn. @returns The outcome of the request that it answers, if any. */
export function applyTxn(store: Store, zxid: Zxid, txn: Txn): Outcome | undefined {
  const { body, origin } = txn
  const result = applyBody(store, zxid, txn.time, body)
  if (origin === undefined) return undefined
  const outcome = body.kind === 'error' ? failed(zxid, body) : succeeded(zxid, result)
  // closeSession has removed the session and its table of outcomes.
  if (body.kind !== 'closeSession') keepOutcome(store, zxid, origin, outcome)
  return outcome
}

/**
 * Applies the txn's changes of znodes, sessions and members, but does not keep the outcome of its
 * request.
 */
export function applyBody(store: Store, zxid: Zxid, time: number, body: TxnBody): OutcomeResult {
  switch (body.kind) {
    case 'create':
    case 'setData': {
      const result = applyOperation(store, zxid, time, body)
      return result.kind === 'create' || result.kind === 'setData' ? result : NONE
    }
    case 'delete':
      applyOperation(store, zxid, time, body)
      return NONE
    case 'setAcl': {
      const znode = applySetAcl(store, body)
      return store.keepsResults ? { kind: 'setAcl', stat: statOf(store, znode) } : NONE
    }
    case 'multi':
      return applyMulti(store, zxid, time, body)
    case 'error':
    case 'sync':
      return NONE
    case 'createSession':
      applyCreateSession(store, zxid, body)
      return NONE
    case 'attachSession':
      applyAttachSession(store, zxid, body)
      return NONE
    case 'closeSession':
      applyCloseSession(store, zxid, body)
      return NONE
    case 'register':
      applyRegister(store, zxid, body)
      return NONE
    case 'reconfigure': {
      const znode = applyReconfigure(store, zxid, time, body)
      return store.keepsResults ? { kind: 'setData', stat: statOf(store, znode) } : NONE
    }
    default:
      return unreachable(body)
  }
}

/** Applies one operation, alone or from a multi. */
export function applyOperation(
  store: Store,
  zxid: Zxid,
  time: number,
  operation: OperationTxn,
): OperationResult {
  switch (operation.kind) {
    case 'create': {
      const znode = applyCreate(store, zxid, time, operation)
      if (!store.keepsResults) return CHECKED
      // A cached stat takes 200 bytes, and many new znodes are never read.
      const stat = znode.toStat()
      if (store.sharesStats === true) Object.freeze(stat)
      return { kind: 'create', path: operation.path, stat }
    }
    case 'delete':
      applyDelete(store, zxid, operation.path)
      return DELETED
    case 'setData': {
      const znode = applySetData(store, zxid, time, operation)
      return store.keepsResults ? { kind: 'setData', stat: statOf(store, znode) } : CHECKED
    }
    case 'check':
      return CHECKED
    default:
      return unreachable(operation)
  }
}

/**
 * Stores the outcome of a request in its session, and drops the outcomes whose receipt the View has
 * confirmed.
 */
export function keepOutcome(store: Store, zxid: Zxid, origin: TxnOrigin, outcome: Outcome): void {
  const session = store.changeSession(origin.session)
  assert(session !== undefined, 'the session of an applied request must exist')
  assert(origin.cxid > session.lastCxid, 'a session’s requests must be applied once, in cxid order')
  assert(origin.settled < origin.cxid, 'a request must not confirm its own or a later outcome')
  const before = subtractDigest(store.digest, session.hash)
  session.forget(origin.settled)
  session.keep(origin.cxid, zxid, outcome)
  store.digest = addDigest(before, session.hash)
}

export function succeeded(zxid: Zxid, result: OutcomeResult): Outcome {
  return { kind: 'ok', zxid, result }
}

export function failed(zxid: Zxid, error: ErrorTxn): Outcome {
  assert(ERRNO[error.code] < 0, 'the error code of a txn must have a negative errno')
  return { kind: 'error', zxid, code: error.code, index: error.index, count: error.count }
}

function applyMulti(store: Store, zxid: Zxid, time: number, multi: MultiTxn): OutcomeResult {
  if (!store.keepsResults) {
    for (const operation of multi.operations) applyOperation(store, zxid, time, operation)
    return NONE
  }
  const results: OperationResult[] = []
  for (const operation of multi.operations) {
    results.push(applyOperation(store, zxid, time, operation))
  }
  return { kind: 'multi', results }
}

function applyCreate(store: Store, zxid: Zxid, time: number, txn: CreateTxn): Znode {
  const { path, owner } = txn
  const parentPath = parentOf(path)
  const parent = store.change(parentPath)
  assert(parent !== undefined, 'the parent of a znode to create must exist')
  assert(parent.owner === 0, 'an ephemeral must not have children')
  assert(
    parent.created + 1 === txn.parentCreated,
    'a create txn must raise the parent’s count of created children by 1',
  )
  assert(store.get(path) === undefined, 'the znode to create must not exist yet')
  assert(owner === 0 || store.hasSession(owner), 'the session that owns an ephemeral must exist')

  const rest = subtractDigest(store.digest, parent.hash)
  const znode = createZnode(store.rows, txn, zxid, time)
  parent.childrenChanged(txn.parentCreated, zxid)
  store.insert(path, znode, parentPath, parent)
  store.digest = addDigest(addDigest(rest, parent.hash), znode.hash)
  return znode
}

function applyDelete(store: Store, zxid: Zxid, path: string): void {
  const parentPath = parentOf(path)
  const znode = store.get(path)
  const parent = store.change(parentPath)
  assert(path !== '/', 'a txn must not delete the root znode')
  assert(znode !== undefined, 'the znode to delete must exist')
  assert(parent !== undefined, 'the parent of a znode to delete must exist')
  assert(znode.numChildren === 0, 'the znode to delete must have no children')

  const rest = subtractDigest(subtractDigest(store.digest, parent.hash), znode.hash)
  parent.childrenChanged(parent.created, zxid)
  store.remove(path, znode, parentPath, parent)
  store.digest = addDigest(rest, parent.hash)
}

function applySetData(store: Store, zxid: Zxid, time: number, txn: SetDataTxn): Znode {
  const znode = store.change(txn.path)
  assert(znode !== undefined, 'the znode of a setData txn must exist')
  assert(txn.version === nextVersion(znode.version), 'setData must raise the version by 1')
  return replaceData(store, zxid, time, znode, txn)
}

function applyReconfigure(store: Store, zxid: Zxid, time: number, txn: ReconfigureTxn): Znode {
  const znode = store.change(CONFIG_PATH)
  assert(znode !== undefined, 'the znode /zookeeper/config must exist')
  const { data, removed = 0 } = txn
  // No instance gets the id of another one, so their records would pile up.
  const member = removed >= INSTANCE_ID_MIN ? store.member(removed) : undefined
  if (member !== undefined) {
    store.digest = subtractDigest(store.digest, hashMember(member))
    store.deleteMember(removed)
  }
  return replaceData(store, zxid, time, znode, { path: CONFIG_PATH, data, version: CONFIG_VERSION })
}

function replaceData(
  store: Store,
  zxid: Zxid,
  time: number,
  znode: Znode,
  { path, data, version }: Omit<SetDataTxn, 'kind'>,
): Znode {
  const bytes = (data?.length ?? 0) - znode.dataLength
  const rest = subtractDigest(store.digest, znode.hash)
  znode.setData(data, version, zxid, time)
  store.digest = addDigest(rest, znode.hash)
  store.dataChanged(path, znode, bytes)
  return znode
}

function applySetAcl(store: Store, txn: SetAclTxn): Znode {
  const znode = store.change(txn.path)
  assert(znode !== undefined, 'the znode of a setACL txn must exist')
  assert(txn.aversion === nextVersion(znode.aversion), 'setACL must raise aversion by 1')

  const rest = subtractDigest(store.digest, znode.hash)
  znode.setAcl(store.replaceAcl(znode.acl, txn.acl), txn.aversion)
  store.digest = addDigest(rest, znode.hash)
  return znode
}

function applyCreateSession(store: Store, zxid: Zxid, txn: CreateSessionTxn): void {
  assert(!store.hasSession(zxid), 'the id of a new session must not be in use')
  const session = store.openSession(zxid, txn.timeoutMs, txn.origin, txn.password)
  store.digest = addDigest(store.digest, session.hash)
}

function applyAttachSession(store: Store, zxid: Zxid, txn: AttachSessionTxn): void {
  const session = store.changeSession(txn.session)
  assert(session !== undefined, 'the session to move to another View must exist')
  assert(session.isRemote, 'a session that moves to another View must be a gateway client’s')
  const rest = subtractDigest(store.digest, session.hash)
  store.attachSession(session, txn.origin, zxid)
  store.digest = addDigest(rest, session.hash)
}

function applyCloseSession(store: Store, zxid: Zxid, txn: CloseSessionTxn): void {
  for (const path of txn.paths) {
    assert(
      isOwner(store, path, txn.session),
      'closing a session must delete only its own ephemerals',
    )
    applyDelete(store, zxid, path)
  }
  const session = store.changeSession(txn.session)
  assert(session !== undefined, 'the session to close must exist')
  store.digest = subtractDigest(store.digest, session.hash)
  store.endSession(session)
}

function applyRegister(store: Store, zxid: Zxid, txn: RegisterTxn): void {
  for (const closed of txn.closed) applyCloseSession(store, zxid, closed)
  const before = store.member(txn.replica)
  const member = { replica: txn.replica, incarnation: txn.incarnation, process: txn.process }
  if (before !== undefined) store.digest = subtractDigest(store.digest, hashMember(before))
  store.digest = addDigest(store.digest, hashMember(member))
  store.setMember(member)
}

/**
 * The version after `version`. It has 32 bits, wraps through the negative numbers and skips −1,
 * which means "any version" (ZOOKEEPER-4743).
 */
export function nextVersion(version: number): number {
  const next = (version + 1) | 0
  return next === -1 ? 0 : next
}

function statOf(store: Store, znode: Znode): Stat {
  return store.sharesStats === true ? znode.stat : znode.toStat()
}

function isOwner(store: Store, path: string, session: SessionId): boolean {
  return store.get(path)?.owner === session
}
