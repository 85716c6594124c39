/**
 * Parses Java's login configuration (JAAS), in which ZooKeeper's servers have the passwords of
 * their clients. It has sections such as:
 *
 *     Server {
 *       org.apache.zookeeper.server.auth.DigestLoginModule required
 *       user_alice="her password";
 *     };
 */
import { usageFailure } from '../failure.js'

const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule'
const USER = 'user_'

interface Token {
  readonly text: string
  readonly isQuoted: boolean
  readonly line: number
}

/**
 * Returns the passwords of one section by user name.
 *
 * @throws Failure if the syntax is invalid, or the section is missing, has no users or names an
 *   unsupported login module. The message contains no password.
 */
export function parseLoginFile(text: string, section: string): Record<string, string> {
  const tokens = new Tokens(text.replaceAll(/\r\n?/g, '\n'))
  let users: Map<string, string> | undefined
  while (!tokens.isAtEnd) {
    const name = tokens.word('the name of a section')
    tokens.sign('{')
    while (!tokens.accept('}')) {
      const found = readModule(tokens, name === section)
      if (name !== section) continue
      users ??= new Map()
      for (const [user, password] of found) users.set(user, password)
    }
    tokens.sign(';')
  }
  if (users === undefined) throw usageFailure(`there is no section ${section}`)
  if (users.size === 0) throw usageFailure(`section ${section} has no ${USER}NAME="password"`)
  return Object.fromEntries(users)
}

/** Parses `module flag key=value …;`. */
function readModule(tokens: Tokens, isWanted: boolean): [string, string][] {
  const { line } = tokens
  const module = tokens.word('a login module')
  if (isWanted && module !== MODULE)
    throw usageFailure(`line ${line}: ${module}: only ${MODULE} is supported as a login module`)
  tokens.word('required')
  const users: [string, string][] = []
  while (!tokens.accept(';')) {
    const key = tokens.word('a key')
    tokens.sign('=')
    const value = tokens.value(key)
    if (key.startsWith(USER)) users.push([key.slice(USER.length), value])
  }
  return users
}

class Tokens {
  readonly #tokens: readonly Token[]
  #at: number = 0

  constructor(text: string) {
    this.#tokens = tokensOf(text)
  }

  get isAtEnd(): boolean {
    return this.#at === this.#tokens.length
  }

  get line(): number {
    return (this.#tokens[this.#at] ?? this.#tokens.at(-1))?.line ?? 1
  }

  accept(sign: string): boolean {
    const token = this.#tokens[this.#at]
    if (token?.text !== sign || token.isQuoted) return false
    this.#at += 1
    return true
  }

  sign(sign: string): void {
    if (!this.accept(sign)) throw usageFailure(`line ${this.line}: expected ${sign}`)
  }

  word(what: string): string {
    const token = this.#tokens[this.#at]
    if (token === undefined || token.isQuoted || /^[{}=;]$/.test(token.text))
      throw usageFailure(`line ${this.line}: expected ${what}`)
    this.#at += 1
    return token.text
  }

  value(key: string): string {
    const token = this.#tokens[this.#at]
    if (token === undefined || (!token.isQuoted && /^[{}=;]$/.test(token.text)))
      throw usageFailure(`line ${this.line}: ${key} has no value`)
    // Java would replace `${name}` by a system property. Vivarium has no such properties, so it
    // refuses the value.
    if (token.text.includes('${'))
      throw usageFailure(
        `line ${token.line}: ${key}: \${…} refers to a Java system property, which vivarium cannot read; write the value itself`,
      )
    this.#at += 1
    return token.text
  }
}

/**
 * Matches one token, like Java's StreamTokenizer: whitespace, a comment of one line, a quoted
 * string, a word, or one of `{}=;`.
 */
const TOKEN = /\s+|\/[^\n]*|"((?:[^"\\\n]|\\.)*)"|'((?:[^'\\\n]|\\.)*)'|([\w$.*-]+)|([{}=;])/y
const BLOCK_COMMENT = /\/\*[^]*?\*\//y

function tokensOf(text: string): Token[] {
  const tokens: Token[] = []
  const lastCommentEnd = text.lastIndexOf('*/')
  let line = 1
  for (let at = 0; at < text.length;) {
    // Without the second check, each of many unclosed comments would be searched to the end of the
    // text.
    const pattern = text.startsWith('/*', at) && at + 2 <= lastCommentEnd ? BLOCK_COMMENT : TOKEN
    pattern.lastIndex = at
    const match = pattern.exec(text)
    if (match === null) throw usageFailure(`line ${line}: invalid syntax`)
    const quotedText = match[1] ?? match[2]
    const plain = match[3] ?? match[4]
    if (quotedText !== undefined) tokens.push({ text: unescaped(quotedText), isQuoted: true, line })
    else if (plain !== undefined) tokens.push({ text: plain, isQuoted: false, line })
    line += match[0].split('\n').length - 1
    at = pattern.lastIndex
  }
  return tokens
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(.)/g, (_, character: string) => CONTROLS[character] ?? character)
}

const CONTROLS: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r' }
