/**
 * Finds the request that a txn answers. Each View counts the requests of a session from 1. The txn
 * names the session and the cxid. The View is the one that owns the session when the txn is
 * decided.
 */
import type { SessionId } from '../../../../lib/core/protocol/request.js'
import type { Zxid } from '../../../../lib/core/protocol/zxid.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import type { Entry } from '../../../../lib/core/zab/entry.js'

export class Attachments {
  readonly #attached = new Map<SessionId, Zxid>()

  /** zxid of the txn that gave the session to the View that has it. */
  of(session: SessionId): Zxid {
    return this.#attached.get(session) ?? session
  }

  /** The next decided txn. @returns the name of the request that it answers, if it answers one. */
  decided({ zxid, txn: { origin, body } }: Entry<Txn>): string | undefined {
    if (body.kind === 'attachSession') this.#attached.set(body.session, zxid)
    if (origin === undefined) return undefined
    const { session, cxid } = origin
    return requestKey(session, cxid, this.of(session))
  }
}

/** @param attached  Absent: the session is still with the View that opened it. */
export function requestKey(session: SessionId, cxid: number, attached: Zxid = session): string {
  return `${session} ${attached} ${cxid}`
}

/** The key of one attachment of a session. */
export function ownerKey(session: SessionId, attached: Zxid = session): string {
  return `${session} ${attached}`
}
