/**
 * A client that connects to another server of its list when the connection is lost. It does so as long as its session
 * exists.
 */
import type { ZooKeeperClient } from './connection.js'
import { failureOf } from '../failure.js'
import { PAUSE_MS, reconnect } from './reconnect.js'
import type { Remote } from './server.js'

type Connection = Pick<Remote, 'ended'>

const GIVE_UP_MS = 2000

export class ReconnectingClient {
  readonly #remote: Remote
  readonly #onMoved: (client: ZooKeeperClient) => Promise<void>
  #client: ZooKeeperClient
  #isEnding: boolean = false
  readonly #giveUp = new AbortController()

  /** @param onMoved Called with each new connection, to set the watches again. */
  constructor(remote: Remote, onMoved: (client: ZooKeeperClient) => Promise<void>) {
    this.#remote = remote
    this.#onMoved = onMoved
    this.#client = remote.client
  }

  /** The newest connection. It may have ended. */
  get client(): ZooKeeperClient {
    return this.#client
  }

  /** Reconnects after each lost connection. Rejects when no server accepts the session any more, or after `end`. */
  async lost(): Promise<never> {
    let connection: Connection = this.#remote
    for (;;) {
      const reason = await endOf(connection)
      if (this.#isEnding || failureOf(reason).code !== 'CONNECTION_LOSS') throw reason
      connection = await this.#reconnect()
    }
  }

  /** Closes the session on the server to which it is connected at that moment. */
  async end(): Promise<void> {
    this.#isEnding = true
    // A reconnect that is under way gets some more time, because it can still close the session.
    setTimeout(() => this.#giveUp.abort(), GIVE_UP_MS).unref()
    await this.#client.close()
    await this.#remote.close()
  }

  async #reconnect(): Promise<Connection> {
    let onEnd: ((reason: Error) => void) | undefined
    const ended = new Promise<never>((_resolve, reject) => {
      onEnd = reject
    })
    ended.catch(() => undefined)
    const { servers } = this.#remote
    const { signal } = this.#giveUp
    this.#client = await reconnect(this.#client, { servers, signal, options: { onEnd } })
    // If `end` was called during the reconnect, it could not close the session, so the session is closed here.
    if (this.#isEnding) await this.#client.close()
    else await this.#setUp(this.#client)
    return { ended }
  }

  async #setUp(client: ZooKeeperClient): Promise<void> {
    try {
      await this.#onMoved(client)
    } catch (error) {
      // If the new connection was lost too, `lost` reconnects again after this pause.
      if (failureOf(error).code !== 'CONNECTION_LOSS') throw error
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    }
  }
}

async function endOf({ ended }: Connection): Promise<unknown> {
  try {
    return await ended
  } catch (error) {
    return error
  }
}
