/**
 * Processes the requests of one client, and writes the answers and events in their order. Writes go
 * through the session to the leader. All other requests are evaluated here, after the earlier
 * writes. connection.ts has the socket, and decides when to read more.
 *
 * A request that meets a defect of the gateway is answered with `SYSTEM_ERROR`. If the connection
 * were closed instead, the client would reconnect and send the same request again, for ever. The
 * exception is a successful write with a receipt (client/session/receipts.ts): its client would
 * take the error as proof that the write had no effect, and it retries no write whose receipt is
 * set.
 */
// oxlint-disable max-lines -- one class answers all kinds of requests, in their order
import { IDENTITIES_MAX } from '../core/base/limits.js'
import { QUOTA_EXEMPT } from '../core/protocol/acl.js'
import type { Identity } from '../core/protocol/acl.js'
import { ERRNO } from '../core/protocol/error-code.js'
import type { RequestBody } from '../core/protocol/request.js'
import { olderReleaseMessage, PROTOCOL_RANGE, releaseErrorOf } from '../core/protocol/upgrade.js'
import type { ProtocolRange } from '../core/protocol/upgrade.js'
import type { WatchEvent } from '../core/protocol/watch-event.js'
import type { Zxid } from '../core/protocol/zxid.js'
import { authenticate, shownIdentity } from '../app/api/auth.js'
import { warnOnce } from '../app/api/warning.js'
import type { RemoteSession } from '../app/view/gateway-port.js'
import { wallMs } from '../shell/time/real-time.js'
import type { CloseReason } from './close-reason.js'
import { NO_REQUEST, shortNameOf } from './counters.js'
import type { Counters, LastRequest } from './counters.js'
import { DigestMd5Login } from './digest-md5.js'
import type { LoginStep } from './digest-md5.js'
import {
  decodeHello,
  encodeHello,
  isReceipt,
  LEASE_PATH,
  NO_STAT,
} from '../shell/jute/extensions.js'
import { JuteError } from '../shell/jute/jute-error.js'
import { divideIntoPages, isRewrite, rewriteBytesMax } from '../shell/jute/large-messages.js'
import type { PagedAnswer } from '../shell/jute/large-messages.js'
import { WIRE_ERROR, XID } from '../shell/jute/opcodes.js'
import { writeNotification, writeReply } from '../shell/jute/replies.js'
import { decodeRequest } from '../shell/jute/requests.js'
import type {
  AuthRequest,
  ClientRequest,
  OneRequest,
  ReconfigRequest,
  RequestOf,
  SaslRequest,
} from '../shell/jute/requests.js'
import type { JuteWriter } from '../shell/jute/writer.js'
import { DONE, errnoOf, evaluate, leaseOf, refusal } from './reads.js'
import type { Answer } from './reads.js'
import { reconfigure } from './reconfig.js'
import type { GatewayReport } from './report.js'
import { watch } from './watch-requests.js'
import { answerOf, bodyOf } from './writes.js'
import type { WriteRequest } from './writes.js'

/** The connection, as the request processor uses it. No method throws. */
export interface Link {
  readonly remoteAddress: string
  /** The identities that the connection itself proves. */
  readonly identities: readonly Identity[]
  readonly counters: Counters
  readonly gateway: GatewayReport
  /** Monotonic time in ms. */
  now(): number
  /**
   * Appends to the output. If `append` throws, nothing is written, and `onError` is called.
   * `onError` defaults to `fault`.
   */
  write(append: (writer: JuteWriter) => void, onError?: (error: unknown) => void): void
  /** Appends pages to the output. Their answer must be written next. */
  writePages(answer: PagedAnswer): void
  /** Changes the limit on the size of later frames. */
  acceptFrames(bytesMax: number): void
  /** Called when requests were answered. Resumes reading if the reason for a pause has ended. */
  settled(): void
  refuse(reason: CloseReason, detail: string): void
  /**
   * Closes the connection because of an error: a JuteError for invalid input, or a defect of the
   * gateway.
   */
  fault(error: unknown): void
  /** Counts a defect of the gateway, and warns the operator. */
  reportDefect(error: unknown, consequence: string): void
}

/** The kinds of requests that are answered from this replica's own state. */
type EvaluatedKind = Exclude<
  ClientRequest['kind'],
  WriteRequest['kind'] | 'auth' | 'reconfig' | 'sasl' | 'unknown'
>

/** A request that is not answered yet. */
interface Pending {
  readonly xid: number
  readonly kind: ClientRequest['kind']
  readonly bytes: number
  readonly at: number
  /** `begun` while the request counts as outstanding. */
  phase: 'new' | 'begun' | 'answered'
  /** Set when a write has succeeded. */
  applied: RequestBody | undefined
}

export class RequestProcessor {
  readonly #link: Link
  #session: RemoteSession | undefined
  #auth: readonly Identity[]
  /** While a request is evaluated: the identities that the client had when it sent the request. */
  #requestAuth: readonly Identity[] | undefined
  #outstanding = 0
  #outstandingBytes = 0
  #isClosing = false
  #isReconfiguring = false
  /** True after the client's hello, which turns on the extensions (shell/jute/extensions.ts). */
  #hasExtensions = false
  /** The SASL login in progress. */
  #saslLogin: DigestMd5Login | undefined
  #last: LastRequest = NO_REQUEST

  constructor(link: Link) {
    this.#link = link
    const { identities, gateway } = link
    this.#auth = gateway.options.enforceQuota ? identities : [...identities, QUOTA_EXEMPT]
  }

  get session(): RemoteSession | undefined {
    return this.#session
  }

  get auth(): readonly Identity[] {
    return this.#requestAuth ?? this.#auth
  }

  get outstanding(): number {
    return this.#outstanding
  }

  get outstandingBytes(): number {
    return this.#outstandingBytes
  }

  /** True after a request that ends the connection. Later requests are ignored. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  /**
   * True while a `reconfig` request of this client is in progress. The client's next request must
   * wait.
   */
  get isReconfiguring(): boolean {
    return this.#isReconfiguring
  }

  get last(): LastRequest {
    return this.#last
  }

  resetLast(): void {
    this.#last = NO_REQUEST
  }

  begin(session: RemoteSession): void {
    this.#session = session
  }

  /**
   * Called when the connection ends. The session stays open, so that its client can attach it
   * again.
   */
  leave(): void {
    const session = this.#session
    this.#forget()
    session?.detach()
  }

  /** Called when the session has ended or has moved to another connection. */
  lose(): void {
    this.#forget()
  }

  notify(event: WatchEvent): void {
    this.#link.write((writer) => writeNotification(writer, event))
  }

  /** @throws JuteError for invalid input. The connection must then be closed. */
  receive(frame: Uint8Array): void {
    const session = this.#session
    if (session === undefined || this.#isClosing) return
    const decoded = decodeRequest(frame)
    const request: OneRequest = decoded.request
    const { frameBytesMax } = this.#link.gateway.options
    if (frame.length > frameBytesMax && !isRewrite(decoded.request)) {
      const message = `a frame of ${frame.length} bytes exceeds the limit of ${frameBytesMax} bytes`
      throw new JuteError('FRAME_TOO_LARGE', message)
    }
    // The answer to a ping always has the same xid.
    const xid = request.kind === 'ping' ? XID.ping : decoded.xid
    session.touch()
    const at = this.#link.now()
    const pending: Pending = {
      xid,
      kind: request.kind,
      bytes: frame.length,
      at,
      phase: 'new',
      applied: undefined,
    }
    try {
      this.#dispatch(session, pending, request)
    } catch (error) {
      if (error instanceof JuteError || pending.phase === 'answered') throw error
      this.#answerInOrder(session, pending, this.#defect(pending, error))
    }
  }

  #dispatch(session: RemoteSession, pending: Pending, request: OneRequest): void {
    if (request.kind === 'auth') return this.#authenticate(pending, request)
    if (request.kind === 'sasl') return this.#login(session, pending, request)
    if (!this.#hasRequiredAuth) {
      const answer = refusal(WIRE_ERROR.SESSION_CLOSED_REQUIRE_SASL_AUTH)
      return this.#refuseAndClose(
        session,
        pending,
        answer,
        'AUTH_REQUIRED',
        `a request of kind ${request.kind}`,
      )
    }
    if (request.kind === 'getData') {
      const range = decodeHello(request.path)
      if (range !== undefined) return this.#hello(session, pending, range)
      // Every client of ours asks for its lease before it sends a request of its program. One that
      // has sent no hello knows none, and takes only this error as final.
      if (request.path === LEASE_PATH && !this.#hasExtensions) {
        const answer = refusal(WIRE_ERROR.SESSION_CLOSED_REQUIRE_SASL_AUTH)
        return this.#refuseRelease(session, pending, answer, olderReleaseMessage(this.#client))
      }
      if (request.path === LEASE_PATH && pending.xid === XID.lease) {
        this.#begin(pending)
        return this.#answer(pending, this.#link.gateway.sessions.lastZxid, leaseOf(session))
      }
    }
    switch (request.kind) {
      case 'create':
      case 'create2':
      case 'createContainer':
      case 'createTTL':
      case 'delete':
      case 'setData':
      case 'setACL':
      case 'multi':
      case 'sync':
      case 'closeSession':
        return this.#write(session, pending, request)
      case 'reconfig':
        return this.#reconfigure(session, pending, request)
      case 'unknown':
        return this.#refuseAndClose(
          session,
          pending,
          refusal(ERRNO.UNIMPLEMENTED),
          'UNKNOWN_REQUEST',
          `opcode ${request.opcode}`,
        )
      default:
        return this.#read(session, pending, (zxid) => this.#evaluate(session, request, zxid))
    }
  }

  #write(session: RemoteSession, pending: Pending, request: WriteRequest): void {
    if (session.isReadOnly) {
      return this.#read(session, pending, () => refusal(WIRE_ERROR.NOT_READ_ONLY))
    }
    const body = bodyOf(request)
    this.#begin(pending)
    if (request.kind === 'closeSession') this.#isClosing = true
    session.request(body, (outcome) => {
      if (outcome.kind === 'ok') pending.applied = body
      this.#guard(session, pending, () => {
        this.#answer(pending, outcome.zxid, answerOf(request, outcome))
      })
    })
  }

  /**
   * Changes the voters after the earlier requests are answered. Later requests are not read until
   * this request is answered.
   */
  #reconfigure(session: RemoteSession, pending: Pending, request: ReconfigRequest): void {
    if (session.isReadOnly) {
      return this.#read(session, pending, () => refusal(WIRE_ERROR.NOT_READ_ONLY))
    }
    this.#begin(pending)
    this.#isReconfiguring = true
    session.read(() => {
      this.#guard(session, pending, () => {
        reconfigure(request, {
          session,
          sessions: this.#link.gateway.sessions,
          isWaiting: () => this.#session === session,
          answer: ({ zxid }, answer) => {
            this.#isReconfiguring = false
            this.#guard(session, pending, () => this.#answer(pending, zxid, answer))
          },
        })
      })
    })
  }

  #read(session: RemoteSession, pending: Pending, answer: (zxid: Zxid) => Answer): void {
    const auth = this.#auth
    this.#begin(pending)
    session.read(() => {
      this.#guard(session, pending, () => {
        const zxid = this.#link.gateway.sessions.lastZxid
        this.#requestAuth = auth
        this.#answer(
          pending,
          zxid,
          answered(() => answer(zxid)),
        )
      })
      this.#requestAuth = undefined
    })
  }

  /**
   * Refuses a request after the earlier ones are answered, and then closes the connection. Ignores
   * later requests.
   */
  #refuseAndClose(
    session: RemoteSession,
    pending: Pending,
    answer: Answer,
    reason: CloseReason,
    detail: string,
  ): void {
    this.#isClosing = true
    this.#answerInOrder(session, pending, answer, () => this.#link.refuse(reason, detail))
  }

  /**
   * Sends a fixed `answer` once the session's earlier requests are answered, and then calls `then`.
   */
  #answerInOrder(
    session: RemoteSession,
    pending: Pending,
    answer: Answer,
    then: () => void = () => undefined,
  ): void {
    const zxid = pending.kind === 'unknown' ? UNKNOWN_OPCODE_ZXID : NO_ZXID
    this.#begin(pending)
    session.read(() => {
      this.#guard(session, pending, () => {
        this.#answer(pending, zxid, answer)
        then()
      })
    })
  }

  #evaluate(session: RemoteSession, request: RequestOf<EvaluatedKind>, zxid: Zxid): Answer {
    switch (request.kind) {
      case 'ping':
        return DONE
      case 'whoAmI':
        return { err: 0, body: { kind: 'whoAmI', identities: shown(this.auth) } }
      case 'addWatch':
      case 'checkWatches':
      case 'removeWatches':
      case 'setWatches':
      case 'setWatches2':
        return watch(session, request, zxid, (event) => this.notify(event))
      default:
        return evaluate(session, request, this.#hasExtensions)
    }
  }

  /** The answer has the gateway's versions in any case, so that a refused client can tell why. */
  #hello(session: RemoteSession, pending: Pending, range: ProtocolRange): void {
    const error = releaseErrorOf(this.#client, range)
    if (error !== undefined) return this.#refuseRelease(session, pending, HELLO, error.message)
    this.#hasExtensions = true
    this.#link.acceptFrames(rewriteBytesMax(this.#link.gateway.options.frameBytesMax))
    this.#read(session, pending, () => HELLO)
  }

  #refuseRelease(session: RemoteSession, pending: Pending, answer: Answer, message: string): void {
    warnOnce(`the gateway refuses a client: ${message}`, 'the gateway refuses a release')
    this.#refuseAndClose(session, pending, answer, 'INCOMPATIBLE_RELEASE', message)
  }

  get #client(): string {
    return `the process at ${this.#link.remoteAddress}`
  }

  /**
   * Handles an `auth` request. As in ZooKeeper, the new identity applies at once to all later
   * requests. The answer may overtake the answers to earlier requests.
   */
  #authenticate(pending: Pending, { scheme, auth }: AuthRequest): void {
    const { gateway } = this.#link
    const proved = proveMore(this.#auth, scheme, auth, gateway.options.superDigest)
    this.#begin(pending)
    if (proved !== undefined) {
      this.#auth = proved
      this.#answer(pending, NO_ZXID, DONE)
      return
    }
    this.#isClosing = true
    this.#answer(pending, NO_ZXID, refusal(ERRNO.AUTH_FAILED))
    this.#link.refuse('AUTH_FAILED', `authentication failed for scheme ${JSON.stringify(scheme)}`)
  }

  /** Processes one step of a SASL login. Like `auth` it takes effect for all later requests. */
  #login(session: RemoteSession, pending: Pending, { token }: SaslRequest): void {
    const step = this.#loginStep(token ?? new Uint8Array(0))
    if (step.kind !== 'refused') {
      const body = { kind: 'sasl', token: step.token } as const
      return this.#answerInOrder(session, pending, { err: 0, body })
    }
    const isRequired = this.#link.gateway.options.requiredAuth.has('sasl')
    const err = isRequired ? WIRE_ERROR.SESSION_CLOSED_REQUIRE_SASL_AUTH : ERRNO.AUTH_FAILED
    // Even an error answer has a (null) token, because clients read the token before they look at
    // the error.
    const answer: Answer = { err, body: { kind: 'sasl', token: undefined } }
    this.#refuseAndClose(session, pending, answer, 'AUTH_FAILED', `SASL: ${step.detail}`)
  }

  #loginStep(token: Uint8Array): LoginStep {
    const { saslUsers } = this.#link.gateway.options
    if (saslUsers === undefined) return { kind: 'refused', detail: 'saslUsers is not configured' }
    this.#saslLogin ??= new DigestMd5Login(saslUsers)
    const step = this.#saslLogin.next(token)
    if (step.kind !== 'proved') return step
    this.#saslLogin = undefined
    const more = withMore(this.#auth, [{ scheme: 'sasl', id: step.user }])
    if (more === undefined) return { kind: 'refused', detail: 'the client has too many identities' }
    this.#auth = more
    return step
  }

  /**
   * True if `requiredAuth` is empty, or the client has logged in with one of its schemes. Any
   * password gives a `digest` identity for ACLs, so only a listed one is a login.
   */
  get #hasRequiredAuth(): boolean {
    const { requiredAuth, digestLogins } = this.#link.gateway.options
    if (requiredAuth.size === 0) return true
    return this.#auth.some(
      ({ scheme, id }) => requiredAuth.has(scheme) && (scheme !== 'digest' || digestLogins.has(id)),
    )
  }

  #begin(pending: Pending): void {
    if (pending.phase !== 'new') return
    pending.phase = 'begun'
    this.#outstanding += 1
    this.#outstandingBytes += pending.bytes
  }

  #answer(pending: Pending, zxid: Zxid, { err, body }: Answer): void {
    const { xid, kind, bytes, at } = pending
    pending.phase = 'answered'
    const latencyMs = Math.max(0, Math.round(this.#link.now() - at))
    this.#outstanding -= 1
    this.#outstandingBytes -= bytes
    this.#last = { operation: shortNameOf(kind), xid, zxid, at: wallMs(), latencyMs }
    this.#link.counters.answered(latencyMs)
    this.#link.gateway.counters.answered(latencyMs)
    const paged = this.#hasExtensions && body !== undefined ? divideIntoPages(body) : undefined
    if (paged !== undefined) this.#link.writePages(paged)
    this.#link.write(
      (writer) => writeReply(writer, { xid, zxid, err }, paged?.body ?? body),
      (error) => {
        if (hasSetReceipt(pending)) return this.#link.fault(error)
        const header = { xid, zxid, err: this.#defect(pending, error).err }
        this.#link.write((writer) => writeReply(writer, header))
      },
    )
    this.#link.settled()
  }

  /** Reports a defect, and returns the answer to the request that has met it. */
  #defect({ kind }: Pending, error: unknown): Answer {
    this.#link.reportDefect(error, `has answered its ${kind} request with SYSTEMERROR`)
    return refusal(WIRE_ERROR.SYSTEM_ERROR)
  }

  /**
   * Calls `run`, which answers a request, unless the connection no longer has this session. An
   * error thrown by `run` is reported, because it must not stop the replica from applying txns.
   */
  #guard(session: RemoteSession, pending: Pending, run: () => void): void {
    if (this.#session !== session) return
    try {
      run()
    } catch (error) {
      if (pending.phase === 'answered' || hasSetReceipt(pending)) return this.#link.fault(error)
      if (pending.kind === 'reconfig') this.#isReconfiguring = false
      this.#answer(pending, NO_ZXID, this.#defect(pending, error))
    }
  }

  #forget(): void {
    this.#session = undefined
    this.#outstanding = 0
    this.#outstandingBytes = 0
    this.#isClosing = true
  }
}

function hasSetReceipt({ applied }: Pending): boolean {
  const first = applied?.kind === 'multi' ? applied.operations[0] : undefined
  return first?.kind === 'setData' && isReceipt(first.path)
}

const HELLO: Answer = {
  err: 0,
  body: { kind: 'getData', data: Buffer.from(encodeHello(PROTOCOL_RANGE)), stat: NO_STAT },
}

/** The zxid in an answer that does not depend on the znodes, such as the answer to `auth`. */
const NO_ZXID: Zxid = 0
/** The zxid in the answer to a request with an unknown opcode (see `Request.zxid` in ZooKeeper). */
const UNKNOWN_OPCODE_ZXID: Zxid = -1

function answered(answer: () => Answer): Answer {
  try {
    return answer()
  } catch (error) {
    return refusal(errnoOf(error))
  }
}

function shown(identities: readonly Identity[]): { scheme: string; user: string }[] {
  return identities
    .filter((identity) => identity !== QUOTA_EXEMPT)
    .map(shownIdentity)
    .map(({ scheme, id }) => ({ scheme, user: id }))
}

/**
 * Returns `known` plus the identities that an `auth` request proves; `undefined` if authentication
 * fails or there would be too many identities.
 *
 * @param superDigest  `user:hash` of the superuser, who may do everything.
 */
function proveMore(
  known: readonly Identity[],
  scheme: string,
  auth: Uint8Array | undefined,
  superDigest: string | undefined,
): readonly Identity[] | undefined {
  // As in ZooKeeper, these schemes need no proof, because the address and the certificate of the
  // client are known.
  if (scheme === 'ip') return known
  if (scheme === 'x509') return known.some((each) => each.scheme === scheme) ? known : undefined
  const proved = auth === undefined ? undefined : authenticate(scheme, auth, superDigest)
  return proved && withMore(known, proved)
}

/** @returns `undefined` if there would be too many identities. */
function withMore(
  known: readonly Identity[],
  proved: readonly Identity[],
): readonly Identity[] | undefined {
  const more = [...known, ...proved.filter((identity) => !isKnown(known, identity))]
  return more.length > IDENTITIES_MAX ? undefined : more
}

function isKnown(known: readonly Identity[], { scheme, id }: Identity): boolean {
  return known.some((other) => other.scheme === scheme && other.id === id)
}
