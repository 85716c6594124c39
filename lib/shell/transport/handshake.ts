/**
 * The handshake of two members: its encoding and its checks.
 *
 * A link is a pair of sockets. Each side opens one of them and writes only to that one. So each of
 * these messages is sent in both directions:
 *
 *   HELLO    the sender's identity, a nonce for this socket, and, only if there is a link already, the nonce of the
 *            receiver's HELLO that caused this dial. With a secret, an HMAC of the message (the seal) follows
 *   ANSWER   the nonce of the receiver's HELLO, and a proof made of the secret and both HELLOs
 *   WELCOME  the receiver's proof is valid, and the sender's host accepts the receiver
 *
 * For each side, the link is up when that side has sent and received WELCOME. Each socket has its
 * own nonce, so a recorded handshake proves nothing later. Without the secret, a process cannot
 * make a valid seal, and so cannot make a replica dial an arbitrary address. If it repeats a
 * recorded HELLO, the replica dials the original sender once.
 *
 * Over TCP, members with a secret link only on encrypted sockets. If the other side hangs up on
 * TLS, they still exchange HELLO and ANSWER in clear text, so that both sides learn the cause: an
 * older release, or a missing secret.
 *
 * The encoding is fixed and small. The only input of an unauthenticated peer that reaches a general
 * parser is one JSON text of limited size.
 *
 * A HELLO begins with the oldest protocol version that its sender knows. The member's JSON contains
 * the newest. Two members use the newest version that both know. These messages are the same in
 * every version.
 */
import { reasonOf } from '../../core/base/kind.js'
import { commonProtocol } from '../../core/protocol/member.js'
import type { Member, ProcessIdentity, Versions } from '../../core/protocol/member.js'
import { olderReleaseMessage } from '../../core/protocol/upgrade.js'
import { PROOF_BYTES, isSame, seal } from '../tls/proofs.js'
import { parseAddress, type Address } from './address.js'
import type { Refusal } from './transport.js'

/** The maximum size of a frame in bytes before the link is up. */
export const HANDSHAKE_FRAME_BYTES_MAX = 4096
export const NONCE_BYTES = 16

const MAGIC = Buffer.from('vivarium', 'latin1')
const KIND_AT: number = MAGIC.length
const BODY_AT: number = KIND_AT + 1
/**
 * The layout of a HELLO: oldest version, flags, nonce, the nonce of the HELLO that this one replies
 * to (zeros for none), the sender's identity as JSON. With a secret, an HMAC of all these bytes
 * (the seal) follows.
 */
const FLAGS_AT: number = BODY_AT + 4
const NONCE_AT: number = FLAGS_AT + 1
const ANSWERS_AT: number = NONCE_AT + NONCE_BYTES
const MEMBER_AT: number = ANSWERS_AT + NONCE_BYTES
const ANSWER_BYTES: number = BODY_AT + NONCE_BYTES + PROOF_BYTES
const FLAG_SECURED = 1
/** The maximum length of an address. A host name has at most 253 characters. */
const ADDRESS_UNITS_MAX = 300
const NO_NONCE = Buffer.alloc(NONCE_BYTES)

export interface Hello {
  readonly kind: 'hello'
  readonly member: Member
  readonly nonce: Uint8Array
  /** Set if the sender dials back while a link is up: the nonce of the HELLO that made it dial. */
  readonly answers: Uint8Array | undefined
  /**
   * True if the sender has a secret and expects the receiver to prove that it knows the same
   * secret.
   */
  readonly isSecured: boolean
  /** The bytes of the whole message. `prove` computes its HMAC over these bytes. */
  readonly bytes: Uint8Array
}

export interface Answer {
  readonly kind: 'answer'
  readonly nonce: Uint8Array
  readonly proof: Uint8Array
}

export type Handshake = Hello | Answer | { readonly kind: 'welcome' }

/** A refused handshake. `detail` is for the log. */
export class HandshakeError extends Error {
  override readonly name = 'HandshakeError'
  readonly refusal: Refusal

  constructor(refusal: Refusal, detail: string) {
    super(detail)
    this.refusal = refusal
  }
}

/** @param secret Empty if there is none. */
export function encodeHello(
  hello: Pick<Hello, 'member' | 'nonce' | 'answers'>,
  secret: Uint8Array,
): Uint8Array {
  const { oldestProtocol, ...member } = hello.member
  const isSecured = secret.length > 0
  const head = Buffer.alloc(MEMBER_AT)
  writeKind(head, 'H')
  head.writeUInt32BE(oldestProtocol ?? member.protocol, BODY_AT)
  head[FLAGS_AT] = isSecured ? FLAG_SECURED : 0
  head.set(hello.nonce, NONCE_AT)
  head.set(hello.answers ?? NO_NONCE, ANSWERS_AT)
  const bytes = Buffer.concat([head, Buffer.from(JSON.stringify(member))])
  return isSecured ? Buffer.concat([bytes, seal(secret, bytes)]) : bytes
}

/**
 * True if this HELLO was made by a process that knows the secret. The HELLO may still be a replay
 * by another process.
 */
export function isSealed(hello: Hello, secret: Uint8Array): boolean {
  const end = hello.bytes.length - PROOF_BYTES
  return isSame(hello.bytes.subarray(end), seal(secret, hello.bytes.subarray(0, end)))
}

export function encodeAnswer(nonce: Uint8Array, proof: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(ANSWER_BYTES)
  writeKind(bytes, 'A')
  bytes.set(nonce, BODY_AT)
  bytes.set(proof, BODY_AT + NONCE_BYTES)
  return bytes
}

export function encodeWelcome(): Uint8Array {
  const bytes = Buffer.alloc(BODY_AT)
  writeKind(bytes, 'W')
  return bytes
}

/**
 * Reads one message. The result shares no memory with `frame`.
 *
 * @throws HandshakeError for an invalid message, or if the sender and this replica have no common
 *   version.
 */
export function decodeHandshake(frame: Uint8Array, own: Versions): Handshake {
  const bytes = Buffer.from(frame)
  if (bytes.length < BODY_AT || !bytes.subarray(0, KIND_AT).equals(MAGIC)) {
    throw new HandshakeError(
      'NOT_A_MEMBER',
      'the other side sent something other than the handshake of a Vivarium member',
    )
  }
  switch (String.fromCharCode(bytes[KIND_AT]!)) {
    case 'H':
      return decodeHello(bytes, own)
    case 'A':
      if (bytes.length !== ANSWER_BYTES)
        throw malformed("the peer's ANSWER message has the wrong length")
      return {
        kind: 'answer',
        nonce: bytes.subarray(BODY_AT, BODY_AT + NONCE_BYTES),
        proof: bytes.subarray(BODY_AT + NONCE_BYTES),
      }
    case 'W':
      if (bytes.length !== BODY_AT)
        throw malformed("the peer's WELCOME message has the wrong length")
      return { kind: 'welcome' }
    default:
      throw malformed('the peer sent a handshake message of an unknown kind')
  }
}

/**
 * Parses an address that another member has sent.
 *
 * @throws HandshakeError if the text is not a valid address.
 */
export function readAddress(text: string): Address {
  try {
    return parseAddress(text)
  } catch (error) {
    throw malformed(reasonOf(error))
  }
}

function decodeHello(bytes: Buffer, own: Versions): Hello {
  if (bytes.length < FLAGS_AT) throw malformed("the peer's HELLO message is too short")
  const oldest = bytes.readUInt32BE(BODY_AT)
  // The version is checked first, because a newer version may have another layout after it.
  if (oldest > own.protocol) throw versionError({ protocol: oldest }, own)
  const isSecured = (bytes[FLAGS_AT]! & FLAG_SECURED) !== 0
  const end = isSecured ? bytes.length - PROOF_BYTES : bytes.length
  if (end < MEMBER_AT) throw malformed("the peer's HELLO message is too short")
  const answers = bytes.subarray(ANSWERS_AT, MEMBER_AT)
  const member = decodeMember(bytes.toString('utf8', MEMBER_AT, end), oldest)
  if (commonProtocol(own, member) === undefined) throw versionError(member, own)
  return {
    kind: 'hello',
    member,
    nonce: bytes.subarray(NONCE_AT, ANSWERS_AT),
    answers: answers.equals(NO_NONCE) ? undefined : answers,
    isSecured,
    bytes,
  }
}

/**
 * Parses the identity in a HELLO. Throws if a known field has an invalid value, and ignores other
 * fields.
 */
function decodeMember(text: string, oldest: number): Member {
  const raw = parseObject(text)
  const protocol = raw['protocol'] === undefined ? oldest : integerOf(raw, 'protocol', oldest)
  const { role, empty, voterIds } = raw
  if (role !== 'voter' && role !== 'observer')
    throw malformed("'role' in the peer's HELLO must be voter or observer")
  if (typeof empty !== 'boolean') throw malformed("'empty' in the peer's HELLO must be a boolean")
  if (!Array.isArray(voterIds) || !isAscending(voterIds))
    throw malformed("'voterIds' in the peer's HELLO must be an ascending list of ids")
  return {
    protocol,
    ...(oldest === protocol ? {} : { oldestProtocol: oldest }),
    clusterId: stringOf(raw, 'clusterId'),
    replicaId: integerOf(raw, 'replicaId', 1),
    voterIds,
    databaseId: stringOf(raw, 'databaseId'),
    incarnation: integerOf(raw, 'incarnation', 0),
    incarnationKey: integerOf(raw, 'incarnationKey', 0),
    role,
    empty,
    process: raw['process'] === undefined ? undefined : decodeProcess(raw['process']),
    address: raw['address'] === undefined ? undefined : decodeAddress(raw['address']),
    ...(raw['adopter'] === undefined ? {} : { adopter: integerOf(raw, 'adopter', 1) }),
    ...(raw['electionTimeoutMs'] === undefined
      ? {}
      : { electionTimeoutMs: integerOf(raw, 'electionTimeoutMs', 1) }),
    ...(raw['service'] === undefined ? {} : { service: serviceOf(raw['service']) }),
    ...decodeVoters(raw, 'voterAddresses'),
    ...decodeVoters(raw, 'configuredAddresses'),
  }
}

function decodeVoters(
  raw: Readonly<Record<string, unknown>>,
  field: 'voterAddresses' | 'configuredAddresses',
): Pick<Member, typeof field> {
  const value = raw[field]
  if (value === undefined) return {}
  if (!Array.isArray(value)) throw malformed(`'${field}' in the peer's HELLO must be a list`)
  const addresses = value.map((entry: unknown) => {
    const [id, address] = Array.isArray(entry) ? (entry as unknown[]) : []
    return [integerOf({ id }, 'id', 1), decodeAddress(address)]
  })
  return { [field]: addresses }
}

function decodeAddress(value: unknown): string {
  if (typeof value !== 'string' || value.length > ADDRESS_UNITS_MAX) {
    throw malformed("an address in the peer's HELLO must be a string of at most 300 characters")
  }
  readAddress(value)
  return value
}

function serviceOf(value: unknown): string {
  if (typeof value === 'string' && value.length <= ADDRESS_UNITS_MAX) return value
  throw malformed("'service' in the peer's HELLO must be a string of at most 300 characters")
}

function decodeProcess(value: unknown): ProcessIdentity {
  const raw = objectOf(value)
  return {
    bootId: stringOf(raw, 'bootId'),
    pidNamespace: stringOf(raw, 'pidNamespace'),
    pid: integerOf(raw, 'pid', 1),
    startTime: integerOf(raw, 'startTime', 0),
  }
}

function parseObject(text: string): Record<string, unknown> {
  try {
    return objectOf(JSON.parse(text))
    // oxlint-disable-next-line errors/named-catch -- a coded error replaces it
  } catch {
    throw malformed("the identity in the peer's HELLO must be a JSON object")
  }
}

function objectOf(value: unknown): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return { ...value }
  throw malformed("the identity in the peer's HELLO and its 'process' field must be objects")
}

function stringOf(raw: Record<string, unknown>, name: string): string {
  const value = raw[name]
  if (typeof value === 'string' && value.length <= 128) return value
  throw malformed(`'${name}' in the peer's HELLO must be a string of at most 128 characters`)
}

function integerOf(raw: Record<string, unknown>, name: string, least: number): number {
  const value = raw[name]
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= least) return value
  throw malformed(`'${name}' in the peer's HELLO must be an integer of at least ${least}`)
}

function isAscending(values: readonly unknown[]): values is readonly number[] {
  let last = 0
  for (const value of values) {
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value <= last) return false
    last = value
  }
  return true
}

function writeKind(bytes: Uint8Array, kind: string): void {
  bytes.set(MAGIC)
  bytes[KIND_AT] = kind.charCodeAt(0)
}

function versionError(peer: Versions, own: Versions): HandshakeError {
  const detail = `the peer speaks protocol version ${peer.protocol}, this replica speaks ${own.protocol}`
  const advice = peer.protocol < own.protocol ? `: ${olderReleaseMessage('it')}` : ''
  return new HandshakeError('PROTOCOL_VERSION', detail + advice)
}

function malformed(detail: string): HandshakeError {
  return new HandshakeError('BAD_HANDSHAKE', detail)
}
