/**
 * Packs requests for the leader into messages that fit a frame. Large requests go into messages of
 * their own, so that other sessions' requests need not wait for them. Each session's requests stay
 * in order (lane.ts).
 */
import { PROPOSAL_BYTES_MAX } from '../base/limits.js'
import {
  LISTED_OBSERVERS_PROTOCOL,
  MEMBER_CHANGES_PROTOCOL,
  PARTS_PROTOCOL,
  PROTOCOL_VERSION,
  TOKENS_PROTOCOL,
  WILLS_PROTOCOL,
  ZXID_CHECK_PROTOCOL,
} from '../protocol/member.js'
import type { Request, SessionId, SessionRequest } from '../protocol/request.js'
import { isSettled } from '../tree/session-state.js'
import { sizeOfRequest } from '../tree/size.js'
import type { Tree } from '../tree/tree.js'
import type { ForwardMessage } from './message.js'

export class Forwards {
  readonly #largeBytes: number
  /**
   * The newest large request of each session that may still be unsettled. Later requests of the
   * session must not overtake it.
   */
  readonly #large = new Map<SessionId, SessionRequest>()

  /** @param largeBytes  Requests of at least this size are large. */
  constructor(largeBytes: number) {
    this.#largeBytes = largeBytes
  }

  /**
   * Packs the requests into messages.
   *
   * @param tree Must include everything that was decided before the leader was established.
   * @param leader The leader's protocol version.
   */
  messages(requests: readonly Request[], tree: Tree, leader: number): ForwardMessage[] {
    for (const [session, newest] of this.#large)
      if (isSettled(newest, tree.sessions)) this.#large.delete(session)
    const messages: ForwardMessage[] = []
    let batch: Request[] = []
    let bytes = 0
    let isBatchLarge = false
    for (const given of requests) {
      const request = leader < PROTOCOL_VERSION ? forOlderLeader(given, leader) : given
      const size = sizeOfRequest(request)
      const isLarge = this.#isLarge(request, size)
      if (batch.length === 0 || isLarge !== isBatchLarge || bytes + size > PROPOSAL_BYTES_MAX) {
        batch = []
        bytes = 0
        isBatchLarge = isLarge
        messages.push({ kind: 'forward', requests: batch, isLarge })
      }
      batch.push(request)
      bytes += size
    }
    return messages
  }

  #isLarge(request: Request, size: number): boolean {
    if (request.kind === 'createSession') return false
    const { session } = request
    if (!this.#large.has(session) && size < this.#largeBytes) return false
    this.#large.set(session, request)
    return true
  }
}

/** Leaves out what a leader of an earlier release cannot decode. */
function forOlderLeader(request: Request, leader: number): Request {
  if (request.kind === 'createSession') return request
  const { body } = request
  if (body.kind === 'multi' && body.parts !== undefined && leader < PARTS_PROTOCOL)
    return { ...request, body: { kind: 'multi', operations: [] } }
  if (body.kind === 'multi' && body.parts?.writesTokens === true && leader < TOKENS_PROTOCOL)
    return { ...request, body: { ...body, parts: { ...body.parts, writesTokens: undefined } } }
  if (body.kind === 'closeSession' && leader < WILLS_PROTOCOL)
    return { ...request, body: { kind: 'closeSession' } }
  if (body.kind === 'multi' && leader < ZXID_CHECK_PROTOCOL) {
    const operations = body.operations.map((one) =>
      one.kind === 'check' ? { ...one, zxid: undefined } : one,
    )
    return { ...request, body: { ...body, operations } }
  }
  return leader < LISTED_OBSERVERS_PROTOCOL ? withOlderChange(request, leader) : request
}

/**
 * Replaces a `reconfigure` that the leader cannot decode by a `create` of the root. Dropping the
 * request would block the session's later requests. The `create` always fails, with the code that
 * stands for RECONFIG_DISABLED in the log (core/protocol/change-refusal.ts). A voter's second port
 * is only dropped.
 */
function withOlderChange(request: SessionRequest, leader: number): Request {
  if (request.body.kind !== 'reconfigure') return request
  const { add } = request.body
  if (leader >= MEMBER_CHANGES_PROTOCOL && add?.isObserver !== true) {
    const voter = add && { id: add.id, address: add.address, client: add.client }
    return { ...request, body: { ...request.body, add: voter } }
  }
  const root = { path: '/', data: undefined, ephemeral: false, sequential: false }
  return { ...request, body: { kind: 'create', ...root } }
}
