/** Continues a session on another server, or on the same one when it runs again. */
import { ClientError, connect } from './connection.js'
import type { ConnectOptions, ZooKeeperClient } from './connection.js'

export interface ReconnectOptions {
  /** The servers to try in turn, starting after the current server. Default: only the current server. */
  readonly servers?: readonly { readonly host: string; readonly port: number }[] | undefined
  /** The time in ms after which to give up. Default: the session timeout. */
  readonly withinMs?: number | undefined
  /** Gives up after the next attempt that fails. */
  readonly signal?: AbortSignal | undefined
  /** Options that replace those of the former connection, such as callbacks and credentials. */
  readonly options?: Partial<ConnectOptions> | undefined
}

/** The pause between two attempts in ms. */
export const PAUSE_MS = 50

/**
 * Closes the connection, if there is one, and continues its session on a new one. The caller must set the watches
 * again, by setWatches with the last zxid of the former connection.
 *
 * @throws ClientError `SESSION_EXPIRED` or `AUTH_FAILED` as soon as a server refuses the session or a credential.
 * @throws ClientError `CONNECTION_LOSS` if no server has accepted the session in time.
 */
export async function reconnect(
  client: ZooKeeperClient,
  { servers, withinMs, signal, options }: ReconnectOptions = {},
): Promise<ZooKeeperClient> {
  const { session } = client
  client.drop()
  const deadline = performance.now() + (withinMs ?? session.timeoutMs)
  const places = servers ?? [client.options]
  const last = places.findIndex(
    ({ host, port }) => host === client.options.host && port === client.options.port,
  )
  for (let next = last + 1; ; next++) {
    const { host, port } = places[next % places.length] ?? client.options
    try {
      return await connectOnce({ ...client.options, ...options, host, port, session })
    } catch (error) {
      const isFinal = error instanceof ClientError && error.code !== 'CONNECTION_LOSS'
      if (isFinal || signal?.aborted === true || performance.now() > deadline) throw error
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}

/** Like `connect`, but `onEnd` is not called for an attempt that has failed. */
export async function connectOnce(options: ConnectOptions): Promise<ZooKeeperClient> {
  let isThere = false
  let early: ClientError | undefined
  const onEnd = (reason: ClientError): void => {
    if (isThere) options.onEnd?.(reason)
    else early = reason
  }
  const client = await connect({ ...options, onEnd })
  isThere = true
  if (early !== undefined) options.onEnd?.(early)
  return client
}
