/**
 * Reads the environment variables `VIVARIUM_…` for `open`. An empty variable counts as absent, and
 * blanks and quotes around a value are ignored. Each variable is parsed only when it is needed, so
 * an invalid one that an option overrides causes no error.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf, isError, reasonOf } from '../core/base/kind.js'
import { badArguments, describe } from '../app/api/arguments.js'
import type { MemberTlsOptions } from '../app/join/join-options.js'
import { parseConnectString } from '../client/link/connect-string.js'
import type { ClientTlsOptions } from '../client/link/network.js'
import { parseAddress } from '../shell/transport/address.js'
import { parseAddresses } from '../app/join/discover-options.js'
import { acceptSecretIn } from '../app/join/secret.js'
import { ignore } from '../app/api/ignored-errors.js'

const PEERS_EXAMPLE = '{"1":"tcp://10.0.0.1:2888","2":"tcp://10.0.0.2:2888"}'
const TLS_FILES = { ca: 'ca.crt', cert: 'tls.crt', key: 'tls.key' } as const

export class Variables {
  readonly #values: Readonly<Record<string, string | undefined>>
  /** The options whose values have come from variables. */
  readonly #used = new Set<string>()

  constructor(values: Readonly<Record<string, string | undefined>>) {
    this.#values = values
  }

  dir(): string | undefined {
    return this.#read('dir', (text) => text)
  }

  archive(): string | undefined {
    return this.#read('archive', (text) => text)
  }

  connect(): string | undefined {
    return this.#read('connect', (text) => parseConnectString(text) && text)
  }

  id(): number | undefined {
    return this.#read('id', parseCount)
  }

  size(): number | undefined {
    return this.#read('size', parseCount)
  }

  listen(): string | undefined {
    return this.#read('listen', (text) => parseAddress(text) && text)
  }

  discover(): string | undefined {
    return this.#read('discover', (text) => parseAddresses(text) && text)
  }

  /**
   * The option `size` for instances (the option `discover`). They cannot use `VIVARIUM_SIZE`,
   * because `startWorkers` sets that variable.
   */
  voters(): number | undefined {
    return this.#read('voters', parseCount)
  }

  founders(): number | undefined {
    return this.#read('founders', (text) => (text === '0' ? 0 : parseCount(text)))
  }

  /** Returns the unparsed text of a variable for instances. `join` validates it. */
  ofInstance(option: 'listen' | 'advertise' | 'name' | 'zone'): string | undefined {
    return this.#read(option, (text) => text)
  }

  peers(): Record<number, string> | undefined {
    return this.#read('peers', parsePeers)
  }

  /**
   * The secret is not trimmed or unquoted, because a program that reads the variable itself must
   * get the same value.
   */
  secret(): string | undefined {
    const secret = this.#values['VIVARIUM_SECRET']
    if (secret?.trim() !== '') return secret
    throw badArguments('VIVARIUM_SECRET is empty. It must have the secret of all members')
  }

  acceptSecret(hasSecret: boolean): string | undefined {
    const accepted = acceptSecretIn(this.#values)
    if (hasSecret || accepted === undefined) return accepted
    throw badArguments('VIVARIUM_ACCEPT_SECRET is a second secret, but VIVARIUM_SECRET is not set')
  }

  auth(): string | undefined {
    return this.#read('auth', (text) => {
      if (text.includes(':')) return text
      throw new Error("expected 'user:password', but it has no colon")
    })
  }

  token(): string | undefined {
    return this.#text('VIVARIUM_TOKEN') || undefined
  }

  memberTls(): MemberTlsOptions | undefined {
    return this.#read('tls', (dir) => tlsFilesIn(dir, ['ca', 'cert', 'key']) as MemberTlsOptions)
  }

  clientTls(): ClientTlsOptions | undefined {
    return this.#read('tls', (dir) => tlsFilesIn(dir, ['ca']))
  }

  /** Returns the name of a variable that is set and has a meaning only for a replica. */
  firstReplicaVariable(): string | undefined {
    return this.setAmong(['dir', 'discover', 'peers', 'id', 'listen', 'size'])[0]
  }

  /** Returns the names of the variables of these options that are set. */
  setAmong(options: readonly string[]): string[] {
    return options.map(variableOf).filter((name) => this.#text(name) !== '')
  }

  /** Names the option or its variable, for a message. */
  sourceOf(option: string): string {
    return this.#used.has(option) ? variableOf(option) : `option '${option}'`
  }

  /**
   * Adds the names of the variables to an error of `join` or `connect`, which knows only options.
   */
  explain(error: unknown): unknown {
    if (!isError(error)) return error
    const { message, stack } = error
    const named = [...this.#used].filter((option) => new RegExp(`'${option}\\b`).test(message))
    const hints = named.map((option) => `option '${option}' comes from ${variableOf(option)}`)
    if (this.#used.has('voters') && message.includes("'size'"))
      hints.push("option 'size' comes from VIVARIUM_VOTERS")
    const start = codeOf(error) === 'INSECURE' ? 'VIVARIUM_SECRET is not set, but ' : ''
    const longer = start + message + (hints.length === 0 ? '' : ` (${hints.join('; ')})`)
    if (longer === message) return error
    return Object.assign(error, { message: longer, stack: stack?.replace(message, () => longer) })
  }

  #read<T>(option: string, parse: (text: string) => T): T | undefined {
    const name = variableOf(option)
    const text = this.#text(name)
    if (text === '') return undefined
    this.#used.add(option)
    try {
      return parse(text)
    } catch (error) {
      throw badArguments(`${name} is invalid: ${reasonOf(error)}`)
    }
  }

  /**
   * Returns the value without blanks and quotes around it. Docker keeps the quotes of a line in an
   * env file, and `"/data"` with its quotes would be a new, empty directory.
   */
  #text(name: string): string {
    return (this.#values[name] ?? '')
      .trim()
      .replace(/^(['"])(.*)\1$/s, '$2')
      .trim()
  }
}

function variableOf(option: string): string {
  return `VIVARIUM_${option.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}`
}

function parseCount(text: string): number {
  if (/^\d{1,9}$/.test(text) && Number(text) > 0) return Number(text)
  throw new Error(`expected a whole number from 1 on, not ${describe(text)}`)
}

function parsePeers(text: string): Record<number, string> {
  const entries = jsonEntriesOf(text)
  if (entries.length === 0 || entries.some(([, address]) => typeof address !== 'string'))
    throw new Error(`expected JSON such as ${PEERS_EXAMPLE}, not ${describe(text)}`)
  const peers = entries.map(
    ([id, address]) => [parseCount(id.trim()), String(address).trim()] as const,
  )
  const addresses = peers.map(([, address]) => parseAddress(address) && address)
  const twice = addresses.find((address, index) => addresses.indexOf(address) < index)
  if (twice !== undefined) throw new Error(`two members have the address ${describe(twice)}`)
  return Object.fromEntries(peers)
}

/** Returns an empty array unless the text is a JSON object. */
function jsonEntriesOf(text: string): [string, unknown][] {
  try {
    return text.startsWith('{') ? Object.entries(JSON.parse(text) as object) : []
  } catch (error) {
    ignore(error, 'parse a variable', 'SyntaxError')
    return []
  }
}

function tlsFilesIn(dir: string, needed: readonly string[]): ClientTlsOptions {
  const files: Record<string, string> = {}
  for (const [option, name] of Object.entries(TLS_FILES)) {
    const path = join(dir, name)
    if (existsSync(path)) files[option] = path
    else if (needed.includes(option))
      throw new Error(`expected a directory with ${name}, but ${path} cannot be found`)
  }
  return files
}
