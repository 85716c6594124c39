/**
 * Finds out how large the servers' jute.maxbuffer is. Apache ZooKeeper does not report it, but
 * closes the connection at a larger request. So each probe has a session of its own. One server is
 * enough, because ZooKeeper requires the same setting on all.
 */
import { Log } from '../../app/api/log.js'
import { Link } from './link.js'
import type { LinkOptions } from './link.js'

const log = new Log('client')

type Outcome = 'taken' | 'refused' | 'unreachable'

/**
 * How long the result of a failed probe is cached. Each refused probe leaves a warning in the
 * server's log.
 */
const CACHED_MS = { refused: 60_000, unreachable: 1000 } as const
const CLOSE_MS = 2000

export class ServerBuffer {
  /** The buffer has at least this size. */
  bytes: number
  readonly #link: Link
  #failure = { bytes: Infinity, untilMono: -Infinity }

  constructor(link: Link) {
    this.#link = link
    this.bytes = link.requestBytesMax
  }

  /**
   * Begins a probe, which may raise `bytes`. Returns `undefined` if `maxRequestBytes` or a recent
   * probe rules the wanted size out.
   */
  probe(wantedBytes: number): Promise<void> | undefined {
    const options = this.#link.optionsForSameServer()
    const { clock, requestBytesMax } = options
    const endBytes = clock.mono() < this.#failure.untilMono ? this.#failure.bytes : Infinity
    if (requestBytesMax !== undefined || wantedBytes >= endBytes) return undefined
    // Most servers have the default, which one probe shows. A greater buffer is found by doubling
    // and bisection.
    const isDefault = this.bytes === this.#link.requestBytesMax
    const stepBytes = isDefault ? 0 : Math.min(this.bytes, (endBytes - this.bytes) / 2)
    const bytes = Math.max(wantedBytes, this.bytes + Math.floor(stepBytes))
    return this.#try(options, bytes)
  }

  async #try(options: LinkOptions, bytes: number): Promise<void> {
    const outcome = await sendRequest(options, bytes)
    log.debug("a probe of the server's jute.maxbuffer with %d bytes: %s", bytes, outcome)
    if (outcome === 'taken') this.bytes = bytes
    else {
      const untilMono = options.clock.mono() + CACHED_MS[outcome]
      this.#failure = { bytes: outcome === 'refused' ? bytes : 0, untilMono }
    }
  }
}

function sendRequest(options: LinkOptions, bytes: number): Promise<Outcome> {
  return new Promise((resolve) => {
    const end = (outcome: Outcome): void => void link.close(CLOSE_MS).then(() => resolve(outcome))
    const request = { kind: 'exists', path: '/'.padEnd(bytes, 'x'), watch: false } as const
    const link: Link = new Link(
      { ...options, requestBytesMax: Infinity },
      {
        onConnected: () => void link.send(request, (reply) => reply && end('taken')),
        onDisconnected: () => end('refused'),
        onUnreachable: () => end('unreachable'),
        onEnd: () => end('unreachable'),
        onEvent: () => undefined,
      },
    )
  })
}
