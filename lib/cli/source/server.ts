/**
 * A connection to the first serving server of a list. Paths of the user are relative to the chroot of the connect
 * string. With `--dir`, the server is a gateway in this process.
 */
import type { Answer, ConnectOptions, Credential, ZooKeeperClient } from './connection.js'
import { isTurnedAway } from './connection.js'
import { textOf, textsOf } from '../command.js'
import type { Given } from '../command.js'
import { underChroot, withoutChroot } from '../connect-string.js'
import type { ConnectString, Server } from '../connect-string.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import { connectOnce, PAUSE_MS } from './reconnect.js'
import { targetsOf } from './server-socket.js'
import { ANSWER_MS, NOTE_AFTER_MS, waitOf } from '../wait.js'
import type { ZnodeReader } from './znode-reader.js'

export interface Remote extends ZnodeReader {
  readonly client: ZooKeeperClient
  readonly servers: readonly Server[]
  /** Rejects when the connection has ended for any reason. Use it with Promise.race. */
  readonly ended: Promise<never>
  /**
   * Prepends the chroot to a path that the user has given.
   *
   * @throws Failure for a path that is not absolute.
   */
  readonly toServer: (path: string) => string
  /** Removes the chroot from a path that the server has sent. */
  readonly toUser: (path: string) => string
}

/**
 * @throws Failure (unreachable) with the error of each server, if none serves.
 * @throws Failure (usage) for an invalid option.
 * @throws ClientError `AUTH_FAILED` if a server refuses a credential.
 */
export async function openRemote(
  given: Given,
  onEvent?: ConnectOptions['onEvent'],
  sessionTimeoutMs?: number,
): Promise<Remote> {
  const { timeout: timeoutMs, onWait } = waitOf(given, ANSWER_MS)
  const { servers, chroot, leave, ...access } = await routeOf(given)
  let onEnd: ConnectOptions['onEnd']
  const ended = new Promise<never>((_resolve, reject) => {
    onEnd = reject
  })
  // Most commands do not use this promise. It is marked as handled, so that its rejection does not end the process.
  ended.catch(() => undefined)
  const names = servers.map(({ name }) => name).join(' or ')
  const timer = setTimeout(() => onWait(`a session at ${names}`), NOTE_AFTER_MS)
  const options = { ...access, timeoutMs, sessionTimeoutMs, onEvent, onEnd }
  const client = await connectToAny(servers, options)
    .finally(() => clearTimeout(timer))
    .catch(async (error: unknown) => {
      await leave?.()
      throw error
    })
  const toServer = (path: string): string => {
    if (!path.startsWith('/'))
      throw usageFailure(`${path}: invalid znode path; a path starts with /`)
    return underChroot(chroot, path)
  }
  return {
    client,
    servers,
    ended,
    toServer,
    toUser: (path) => withoutChroot(chroot, path),
    stat: async (path) => {
      const { body } = await read(client, 'exists', toServer(path))
      return body.stat
    },
    data: async (path) => {
      const { body } = await read(client, 'getData', toServer(path))
      return body
    },
    children: async (path) => {
      const { body } = await read(client, 'getChildren2', toServer(path))
      return body
    },
    settings: async (path) => {
      const { body } = await client.request({ kind: 'getACL', path: toServer(path) })
      return body
    },
    close: async () => {
      await client.close()
      await leave?.()
    },
  }
}

/** The servers of a command, and how it gets access to them. */
interface Route extends ConnectString, Pick<ConnectOptions, 'tls' | 'auth' | 'dial'> {
  /** Leaves the ensemble that this process has joined. */
  readonly leave?: () => Promise<void>
}

async function routeOf(given: Given): Promise<Route> {
  const dir = textOf(given, 'dir')
  if (dir === undefined) {
    if (given['secret-file'] !== undefined) throw usageFailure('--secret-file is for --dir only')
    return { ...targetsOf(given), auth: textsOf(given, 'auth').map(credentialOf) }
  }
  if (given['connect'] !== undefined || given['auth'] !== undefined) {
    throw usageFailure('--dir excludes --connect and --auth: use either a directory or a server')
  }
  const { openDirectoryGateway } = await import('./directory-gateway.js')
  const gateway = await openDirectoryGateway(dir, given)
  return {
    servers: [{ host: dir, port: 0, name: dir }],
    chroot: '',
    auth: [gateway.credential],
    dial: gateway.dial,
    leave: () => gateway.close(),
  }
}

function read<Kind extends 'exists' | 'getData' | 'getChildren2'>(
  client: ZooKeeperClient,
  kind: Kind,
  path: string,
): Promise<Answer<Kind>> {
  return client.request({ kind, path, watch: false })
}

/**
 * Connects to the first serving server. If a server runs but refuses clients, there is probably an election. Elections
 * are short, so all servers are tried again. If no server runs, the call fails at once.
 */
async function connectToAny(
  servers: readonly Server[],
  options: Omit<ConnectOptions, 'host' | 'port'>,
): Promise<ZooKeeperClient> {
  const deadline = performance.now() + options.timeoutMs
  for (;;) {
    const errors: unknown[] = []
    for (const { host, port } of servers) {
      try {
        return await connectOnce({ ...options, host, port })
      } catch (error) {
        if (failureOf(error).code !== 'CONNECTION_LOSS') throw error
        errors.push(error)
      }
    }
    if (!errors.some(isTurnedAway) || performance.now() + PAUSE_MS > deadline) {
      throw unreachable(servers, errors)
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}

function unreachable(servers: readonly Server[], errors: readonly unknown[]): Failure {
  const reasons = servers.map(({ name }, index) => {
    const { message } = failureOf(errors[index])
    return message.includes(name) ? message : `${name}: ${message}`
  })
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', reasons.join('; '))
}

function credentialOf(text: string): Credential {
  const colon = text.indexOf(':')
  if (colon < 1) throw usageFailure(`--auth ${text}: expected SCHEME:AUTH`)
  return { scheme: text.slice(0, colon), auth: text.slice(colon + 1) }
}
