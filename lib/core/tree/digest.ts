/**
 * The digest of the replicated state: the sum, modulo 2^52, of one hash for each znode, session,
 * kept outcome and member (AdHash). A change costs one subtraction and one addition, and the order
 * of the items does not matter.
 *
 * It detects replicas that diverged by a defect or a flipped bit. It does not protect against
 * forgery: any client that can write can make collisions.
 */
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { ERRNO } from '../protocol/error-code.js'
import type { Outcome, SessionId, SessionOrigin } from '../protocol/request.js'
import { KEPT } from '../protocol/retention.js'
import type { Retention } from '../protocol/retention.js'
import type { Zxid } from '../protocol/zxid.js'
import type { MemberRecord } from './record.js'
import type { Digest } from './txn.js'

const MODULUS = 2 ** 52
const WORD = 2 ** 32
const HIGH_BITS = 0xf_ffff

// Tags for the kinds of hashed items, so that equal numbers of different kinds have different
// hashes.
const TEXT = 1
const DATA = 2
const NO_DATA = 3
const IDENTITY = 4
const CONTENT = 5
const ZNODE = 6
const SESSION = 7
const OUTCOME = 8
const MEMBER = 9
const ACCESS = 10
const ACL_ENTRY = 11

const LOW_SEED = 0x2545_f491
const HIGH_SEED = 0x6c07_8965

/**
 * `hashData` copies data up to this size into one reused block. That is faster than a new DataView
 * for each call.
 */
const BLOCK_BYTES = 256
const block = new Uint8Array(BLOCK_BYTES)
const blockWords = new DataView(block.buffer)

/** Sum of two digests, modulo 2^52. Exact, because both are below 2^52. */
export function addDigest(left: Digest, right: Digest): Digest {
  const sum = left + right
  return sum >= MODULUS ? sum - MODULUS : sum
}

/** Undoes `addDigest(…, right)`. */
export function subtractDigest(left: Digest, right: Digest): Digest {
  const rest = left - right
  return rest < 0 ? rest + MODULUS : rest
}

/** Hash of the part of a znode that never changes. */
export function hashIdentity(path: string, czxid: number, ctime: number, owner: number): Digest {
  return hashNumbers(IDENTITY, hashText(path), czxid, ctime, owner)
}

/**
 * Hash of the part that setData changes. It reads all of `data`, so it is computed once per
 * version.
 */
export function hashContent(
  data: Uint8Array | undefined,
  mzxid: number,
  mtime: number,
  version: number,
): Digest {
  return hashNumbers(CONTENT, hashData(data), mzxid, mtime, version)
}

/**
 * Hash of a whole znode. It leaves out the number of children, because the children's own hashes
 * are in the sum.
 */
export function hashZnode(
  identity: Digest,
  content: Digest,
  pzxid: number,
  created: number,
): Digest {
  return hashNumbers(ZNODE, identity, content, pzxid, created)
}

/** The properties that most znodes leave at their defaults. */
interface Access {
  readonly acl: readonly Acl[]
  readonly aversion: number
  readonly retention: Retention
}

/**
 * Hash of a znode's ACL, ACL version and retention; 0 if all three have their defaults. The result
 * is added to the znode's hash. It includes `identity`, so that equal properties of two znodes have
 * different hashes.
 */
export function hashAccess(identity: Digest, { acl, aversion, retention }: Access): Digest {
  if (acl === OPEN_ACL && aversion === 0 && retention === KEPT) return 0
  let list = acl.length
  for (const { perms, scheme, id } of acl) {
    list = hashNumbers(ACL_ENTRY, list, perms, hashText(scheme), hashText(id))
  }
  return hashNumbers(ACCESS, identity, list, aversion, retention)
}

/** Hash of a session's id, timeout and origin. */
export function hashSessionIdentity(
  id: SessionId,
  timeoutMs: number,
  origin: SessionOrigin,
): Digest {
  const asked = hashNumbers(
    SESSION,
    origin.replica,
    origin.incarnationKey,
    origin.view,
    origin.number,
  )
  return hashNumbers(SESSION, id, timeoutMs, asked, 0)
}

/**
 * Extends the hash of a gateway client's session by its password and the zxid at which it came to
 * its current View.
 */
export function hashRemote(identity: Digest, attached: Zxid, password: Uint8Array): Digest {
  return hashNumbers(SESSION, identity, attached, hashData(password), 1)
}

/** Hash of a session without its outcomes. */
export function hashSession(identity: Digest, lastCxid: number): Digest {
  return hashNumbers(SESSION, identity, lastCxid, 0, 0)
}

/**
 * Hash of a kept outcome. Paths and stats in it follow from the txns, so they are not hashed again.
 */
export function hashOutcome(session: SessionId, cxid: number, outcome: Outcome): Digest {
  return hashNumbers(OUTCOME, session, cxid, outcome.zxid, outcomeNumber(outcome))
}

export function hashMember(member: MemberRecord): Digest {
  const { databaseId, incarnation, incarnationKey } = member.incarnation
  const { process } = member
  const text =
    process === undefined
      ? databaseId
      : `${databaseId} ${process.bootId} ${process.pidNamespace} ${process.pid} ${process.startTime}`
  return hashNumbers(MEMBER, member.replica, incarnation, incarnationKey, hashText(text))
}

/**
 * Hash of bytes, read as little-endian words of 4 bytes. `undefined` and empty data have different
 * hashes.
 */
export function hashData(data: Uint8Array | undefined): Digest {
  if (data === undefined) return hashNumbers(NO_DATA, 0, 0, 0, 0)
  const { length } = data
  let low = LOW_SEED ^ length
  let high = HIGH_SEED ^ DATA
  const words = wordsOf(data)
  for (let index = 0; index < (length & ~3); index += 4) {
    const word = words.getInt32(index, true)
    low = mixLow(low, word)
    high = mixHigh(high, word)
  }
  let rest = 0
  for (let index = length - 1; index >= (length & ~3); index--) rest = (rest << 8) | data[index]!
  return finish(mixLow(low, rest), mixHigh(high, rest))
}

/** The result is valid until the next call. */
function wordsOf(data: Uint8Array): DataView {
  if (data.length > BLOCK_BYTES) return new DataView(data.buffer, data.byteOffset, data.length)
  block.set(data)
  return blockWords
}

function hashText(text: string): Digest {
  const length = text.length
  let low = LOW_SEED ^ length
  let high = HIGH_SEED ^ TEXT
  for (let index = 0; index < length; index++) {
    const unit = text.charCodeAt(index)
    low = mixLow(low, unit)
    high = mixHigh(high, unit)
  }
  return finish(low, high)
}

/** Hash of four safe integers of one kind. */
function hashNumbers(kind: number, a: number, b: number, c: number, d: number): Digest {
  const aHigh = (a / WORD) | 0
  const bHigh = (b / WORD) | 0
  const cHigh = (c / WORD) | 0
  const dHigh = (d / WORD) | 0
  let low = mixLow(mixLow(LOW_SEED ^ kind, a | 0), aHigh)
  let high = mixHigh(mixHigh(HIGH_SEED ^ kind, a | 0), aHigh)
  low = mixLow(mixLow(low, b | 0), bHigh)
  high = mixHigh(mixHigh(high, b | 0), bHigh)
  low = mixLow(mixLow(low, c | 0), cHigh)
  high = mixHigh(mixHigh(high, c | 0), cHigh)
  low = mixLow(mixLow(low, d | 0), dHigh)
  high = mixHigh(mixHigh(high, d | 0), dHigh)
  return finish(low, high)
}

/**
 * An outcome as a number to hash: 0 for success, or else the error code combined with a multi's
 * failing index and size.
 */
function outcomeNumber(outcome: Outcome): number {
  if (outcome.kind === 'ok') return 0
  const index = outcome.index === undefined ? 0 : outcome.index + 1
  return -ERRNO[outcome.code] * WORD + index * 0x1_0000 + (outcome.count ?? 0)
}

function mixLow(lane: number, word: number): number {
  const product = Math.imul(lane ^ word, 0x9e37_79b1)
  return product ^ (product >>> 15)
}

function mixHigh(lane: number, word: number): number {
  const product = Math.imul(lane + word, 0x85eb_ca77)
  return product ^ (product >>> 13)
}

/**
 * Mixes both words so that every input bit affects every result bit, and keeps 52 of the 64 bits.
 */
function finish(low: number, high: number): Digest {
  const first = scramble(low ^ Math.imul(high, 0xc2b2_ae3d))
  const second = scramble(high ^ Math.imul(first, 0x27d4_eb2f))
  return (second & HIGH_BITS) * WORD + (first >>> 0)
}

function scramble(word: number): number {
  let bits = Math.imul(word ^ (word >>> 16), 0x21f0_aaad)
  bits = Math.imul(bits ^ (bits >>> 15), 0x735a_2d97)
  return bits ^ (bits >>> 15)
}
