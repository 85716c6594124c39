/** Tells whether a session may own an ephemeral znode, and so whether anything rests on its lease (renewal.ts). */
import { CREATE_FLAGS } from '../../shell/jute/opcodes.js'
import type { Connection, Sendable } from './connection.js'

/** A long list of ephemerals is read less often: once in as many rounds as it has this many paths. */
const PATHS_PER_ROUND = 64

export class Ephemerals {
  readonly #counts: (path: string) => boolean
  /** True if a create was sent after the latest read. */
  #hasCreated = false
  /** False if the latest read has found none. */
  #hasFound = false
  #roundsToSkip = 0

  /** @param counts False for an ephemeral on which nothing rests. */
  constructor(counts: (path: string) => boolean) {
    this.#counts = counts
  }

  get mayExist(): boolean {
    return this.#hasCreated || this.#hasFound
  }

  onSend(request: Sendable): void {
    this.#hasCreated ||=
      request.kind === 'multi' ? request.operations.some(isEphemeral) : isEphemeral(request)
  }

  /** Finds out whether all are gone. Call it behind a txn of the session, so that the server is up to date. */
  review(connection: Connection): void {
    if (!this.mayExist || this.#roundsToSkip-- > 0) return
    this.#hasCreated = false
    this.#hasFound = true
    connection.send({ kind: 'getEphemerals', prefix: '/' }, (reply) => {
      if (reply?.body?.kind !== 'getEphemerals') return
      const { paths } = reply.body
      this.#hasFound = paths.some((path) => this.#counts(path))
      this.#roundsToSkip = Math.floor(paths.length / PATHS_PER_ROUND)
    })
  }
}

function isEphemeral(request: object): boolean {
  if (!('flags' in request)) return false
  const { flags } = request
  return flags === CREATE_FLAGS.ephemeral || flags === CREATE_FLAGS.ephemeralSequential
}
