/**
 * The server's side of a SASL login with DIGEST-MD5, which ZooKeeper's clients use for passwords.
 * The client's first token is empty and requests a challenge. The second token answers the
 * challenge.
 *
 * The login encrypts nothing, and an eavesdropper can test guessed passwords against the messages.
 * Like ZooKeeper's other password checks, the login protects against mistakes, not against attacks.
 *
 * @see RFC 2831
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'

/** The realm that ZooKeeper's clients use for every server. */
const REALM = 'zk-sasl-md5'
const SERVICE = `zookeeper/${REALM}`
/** The greatest length of a token by RFC 2831. */
const TOKEN_BYTES_MAX = 4096

export type LoginStep =
  /** The client must answer this challenge. */
  | { readonly kind: 'challenge'; readonly token: Uint8Array }
  /**
   * The client has proved that it is `user`. `token` proves to the client that the server knows the
   * password too.
   */
  | { readonly kind: 'proved'; readonly user: string; readonly token: Uint8Array }
  | { readonly kind: 'refused'; readonly detail: string }

export class DigestMd5Login {
  /** The passwords by user name. */
  readonly #users: ReadonlyMap<string, string>
  readonly #nonce: string
  #isChallenged: boolean = false

  /** @param nonce A random value for the challenge. Tests pass their own. */
  constructor(
    users: ReadonlyMap<string, string>,
    nonce: string = randomBytes(24).toString('base64'),
  ) {
    this.#users = users
    this.#nonce = nonce
  }

  /** Call it with each token of the client, until the result is `proved` or `refused`. */
  next(token: Uint8Array): LoginStep {
    if (this.#isChallenged) return this.#check(token)
    this.#isChallenged = true
    const challenge = `realm="${REALM}",nonce="${this.#nonce}",qop="auth",charset=utf-8,algorithm=md5-sess`
    return { kind: 'challenge', token: Buffer.from(challenge) }
  }

  #check(token: Uint8Array): LoginStep {
    const answer = token.length > TOKEN_BYTES_MAX ? undefined : parseDirectives(token)
    if (answer === undefined)
      return refused('the login response is too long or is not a list of name=value pairs')
    const user = answer.get('username') ?? ''
    const expected = { realm: REALM, nonce: this.#nonce, nc: '00000001', 'digest-uri': SERVICE }
    for (const [name, value] of Object.entries(expected)) {
      if (answer.get(name) !== value)
        return refused(`the login response has a wrong or missing '${name}'`)
    }
    if (!answer.has('cnonce')) return refused("the login response has no 'cnonce' (client nonce)")
    if ((answer.get('qop') ?? 'auth') !== 'auth')
      return refused('the client must use qop=auth: signing and encryption are not supported')
    if ((answer.get('authzid') ?? user) !== user)
      return refused('the client asks to act as another user')
    const password = this.#users.get(user)
    if (password === undefined)
      return refused(`there is no user ${JSON.stringify(user)} in saslUsers`)
    for (const encoding of ENCODINGS) {
      const secret = secretOf(answer, user, password, encoding)
      if (!isSame(answer.get('response') ?? '', proofOf(answer, secret, 'AUTHENTICATE'))) continue
      return { kind: 'proved', user, token: Buffer.from(`rspauth=${proofOf(answer, secret, '')}`) }
    }
    return refused(`wrong password for user ${JSON.stringify(user)}`)
  }
}

/**
 * Both encodings are tried: Java clients hash names and passwords as Latin-1 if possible, Python
 * clients as UTF-8.
 */
const ENCODINGS = ['latin1', 'utf8'] as const

type Directives = ReadonlyMap<string, string>

/**
 * Parses `name=value` and `name="value"`, separated by commas. A name may occur only once.
 *
 * @returns `undefined` if the token has another form.
 */
function parseDirectives(token: Uint8Array): Directives | undefined {
  const text = Buffer.from(token).toString('utf8')
  const directives = new Map<string, string>()
  const directive = /\s*([a-z-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s",]*))\s*(?:,|$)/gsy
  while (directive.lastIndex < text.length) {
    const match = directive.exec(text)
    if (match === null) return undefined
    const [, name = '', quoted, plain = ''] = match
    if (directives.has(name)) return undefined
    directives.set(name, quoted === undefined ? plain : quoted.replaceAll(/\\(.)/gs, '$1'))
  }
  return directives
}

/** Returns the value H(A1) of RFC 2831 in hexadecimal. */
function secretOf(
  answer: Directives,
  user: string,
  password: string,
  encoding: (typeof ENCODINGS)[number],
): string {
  const bytesOf = (text: string): Buffer => {
    return Buffer.from(text, /^[\0-\xff]*$/.test(text) ? encoding : 'utf8')
  }
  const account = [bytesOf(user), Buffer.from(`:${REALM}:`), bytesOf(password)]
  const session = ['nonce', 'cnonce', 'authzid'].flatMap((name) => answer.get(name) ?? [])
  return createHash('md5')
    .update(createHash('md5').update(Buffer.concat(account)).digest())
    .update(`:${session.join(':')}`)
    .digest('hex')
}

/**
 * Returns the proof that one side knows the secret.
 *
 * @param side  `AUTHENTICATE` for the client, empty for the server.
 */
function proofOf(answer: Directives, secret: string, side: string): string {
  const session = ['nonce', 'nc', 'cnonce'].map((name) => answer.get(name))
  return md5([secret, ...session, 'auth', md5(`${side}:${SERVICE}`)].join(':'))
}

function md5(text: string): string {
  return createHash('md5').update(text).digest('hex')
}

function isSame(given: string, expected: string): boolean {
  const [left, right] = [Buffer.from(given), Buffer.from(expected)]
  return left.length === right.length && timingSafeEqual(left, right)
}

function refused(detail: string): LoginStep {
  return { kind: 'refused', detail }
}
