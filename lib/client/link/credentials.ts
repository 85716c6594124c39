/**
 * The credentials of a session. A server knows them only for one connection, so each connection
 * gets all of them.
 */
import type { AuthRequest } from '../../shell/jute/requests.js'
import { refusalOf } from './client-error.js'
import type { ClientError } from './client-error.js'
import type { Connection } from './connection.js'
import { isBytes } from '../../core/base/kind.js'
import type { Identity } from '../../core/protocol/acl.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import { withIdentity } from '../../app/api/auth.js'

/** A credential with which a client authenticates, for the option `auth` of `connect`. */
export interface Credential {
  /** The authentication scheme, such as `'digest'`. */
  readonly scheme: string
  /**
   * The secret that the scheme expects. For `digest` it is `user:password`, with the password in
   * plain text.
   */
  readonly auth: string | Uint8Array
}

interface Caller {
  readonly resolve: () => void
  readonly reject: (error: ClientError) => void
}

export class Credentials {
  /** The credentials from the options, and the added ones that a server has accepted. */
  readonly #required: AuthRequest[]
  /** The added credentials that no server has answered yet. */
  readonly #added = new Map<AuthRequest, Caller>()

  constructor(credentials: readonly Credential[]) {
    this.#required = credentials.map(authRequestOf)
  }

  isRequired(request: AuthRequest): boolean {
    return this.#required.includes(request)
  }

  add(credential: Credential, connection: Connection | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const request = authRequestOf(credential)
      if (connection !== undefined) this.#try(connection, request)
      this.#added.set(request, { resolve, reject })
    })
  }

  /** @param send Called with each required credential. */
  sendAll(connection: Connection, send: (request: AuthRequest) => void): void {
    for (const request of this.#required) send(request)
    for (const request of this.#added.keys()) this.#try(connection, request)
  }

  end(error: ClientError): void {
    for (const { reject } of this.#added.values()) reject(error)
    this.#added.clear()
  }

  #try(connection: Connection, request: AuthRequest): void {
    connection.send(request, (reply) => {
      if (reply === undefined) return
      const caller = this.#added.get(request)
      this.#added.delete(request)
      if (reply.err !== 0) return caller?.reject(refusalOf(reply.err, request))
      if (!this.#required.some((known) => isSame(known, request))) this.#required.push(request)
      caller?.resolve()
    })
  }
}

export function authRequestOf({ scheme, auth }: Credential): AuthRequest {
  return { kind: 'auth', type: 0, scheme, auth: Buffer.from(auth) }
}

function isSame(a: AuthRequest, b: AuthRequest): boolean {
  const none = new Uint8Array(0)
  return a.scheme === b.scheme && Buffer.compare(a.auth ?? none, b.auth ?? none) === 0
}

/**
 * Checks and copies a credential. Only a server can judge a scheme other than `digest`.
 *
 * @throws ZooKeeperError `AUTH_FAILED` if a digest is not `user:password`.
 */
export function checkCredential(scheme: unknown, auth: unknown): Credential {
  if (typeof scheme !== 'string')
    throw badArguments(`the scheme of a credential must be a string, not ${describe(scheme)}`)
  if (typeof auth !== 'string' && !isBytes(auth))
    throw badArguments('the proof of a credential must be a string or bytes')
  const credential = { scheme, auth: Buffer.from(auth) }
  withCredential([], credential)
  return credential
}

/** Adds the identity that the credential proves, if the client can know it. */
export function withCredential(
  identities: readonly Identity[],
  { scheme, auth }: Credential,
): readonly Identity[] {
  return scheme === 'digest' ? withIdentity(identities, scheme, auth, undefined) : identities
}
