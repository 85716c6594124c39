/**
 * Opens a `Remote`: a session of ZooKeeper's protocol at the first server in `--connect` that
 * accepts it. With `--dir`, the server is a gateway inside this process (directory-gateway.ts). The
 * paths that the user gives are relative to the chroot of the connect string.
 */
import type { ConnectString } from '../../client/link/connect-string.js'
import type { Credential } from '../../client/link/link.js'
import { TCP } from '../../client/link/network.js'
import { secureNetwork } from '../../client/link/secure-network.js'
import { reasonOf } from '../../core/base/kind.js'
import { flagValue, flagValues } from '../command.js'
import type { Flags } from '../command.js'
import { underChroot, withoutChroot } from '../connect-string.js'
import { Failure, failureOf, usageFailure } from '../failure.js'
import { ServerSession } from './server-session.js'
import type { Answer, ServerSessionOptions } from './server-session.js'
import { targetsOf } from './server-socket.js'
import { REPLY_TIMEOUT_MS, NOTE_AFTER_MS, waitOptionsOf } from '../timeouts.js'
import type { WaitOptions } from '../timeouts.js'
import type { ZnodeReader } from './znode-reader.js'

export interface Remote extends ZnodeReader {
  readonly client: ServerSession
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
  flags: Flags,
  onEvent?: ServerSessionOptions['onEvent'],
  sessionTimeoutMs?: number,
): Promise<Remote> {
  return openRoute(
    waitOptionsOf(flags, REPLY_TIMEOUT_MS),
    await routeOf(flags),
    onEvent,
    sessionTimeoutMs,
  )
}

export async function openRoute(
  { timeout: timeoutMs, onWait }: WaitOptions,
  { servers, chroot, leave, ...access }: Route,
  onEvent?: ServerSessionOptions['onEvent'],
  sessionTimeoutMs?: number,
): Promise<Remote> {
  const names = servers.map(({ name }) => name).join(' or ')
  const timer = setTimeout(() => onWait(`a session at ${names}`), NOTE_AFTER_MS)
  const client = new ServerSession({ servers, ...access, timeoutMs, sessionTimeoutMs, onEvent })
  await client.opened
    .finally(() => clearTimeout(timer))
    .catch(async (error: unknown) => {
      await leave?.()
      throw withSchemeHint(error, access.credentials)
    })
  const toServer = (path: string): string => {
    if (!path.startsWith('/'))
      throw usageFailure(`${path}: invalid znode path; a path starts with /`)
    return underChroot(chroot, path)
  }
  return {
    client,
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

/** The servers to try, and the transport and credentials to use for them. */
interface Route extends ConnectString, Pick<ServerSessionOptions, 'network' | 'credentials'> {
  /** Set with `--dir`: closes the gateway, and leaves the ensemble that this process has joined. */
  readonly leave?: () => Promise<void>
}

export async function routeOf(flags: Flags): Promise<Route> {
  const dir = flagValue(flags, 'dir')
  if (dir === undefined) {
    for (const name of ['secret-file', 'accept-secret-file', 'start-replica'])
      if (flags[name] !== undefined) throw usageFailure(`--${name} is for --dir only`)
    const { tls, ...targets } = targetsOf(flags)
    const network = tls === undefined ? TCP : secureNetwork({ context: tls })
    return { ...targets, network, credentials: flagValues(flags, 'auth').map(credentialOf) }
  }
  const { openDirectoryGateway } = await import('./directory-gateway.js')
  const gateway = await openDirectoryGateway(dir, flags)
  return {
    servers: [{ host: dir, port: 0, name: dir }],
    chroot: '',
    credentials: [gateway.credential],
    network: gateway.network,
    leave: () => gateway.close(),
  }
}

function read<Kind extends 'exists' | 'getData' | 'getChildren2'>(
  client: ServerSession,
  kind: Kind,
  path: string,
): Promise<Answer<Kind>> {
  return client.request({ kind, path, watch: false })
}

/**
 * Parses `--auth SCHEME:AUTH`, as in ZooKeeper's shell. The scheme is not validated here, because a
 * server may have custom schemes.
 */
function credentialOf(text: string): Credential {
  const colon = text.indexOf(':')
  if (colon < 1)
    throw usageFailure('--auth has no scheme: expected SCHEME:AUTH, as in digest:user:password')
  return { scheme: text.slice(0, colon), auth: text.slice(colon + 1) }
}

/**
 * Adds a hint to `AUTH_FAILED`. If the user forgot `digest:`, the server takes the user name for
 * the scheme, and refuses it without a reason.
 */
function withSchemeHint(error: unknown, credentials: readonly Credential[] = []): unknown {
  const { exitCode, code } = failureOf(error)
  const others = credentials.flatMap(({ scheme }) => (scheme === 'digest' ? [] : `'${scheme}'`))
  if (code !== 'AUTH_FAILED' || others.length === 0) return error
  const cause = `--auth has the scheme ${others.join(' and ')}; expected one that the server knows, as in digest:user:password`
  return new Failure(exitCode, code, `${reasonOf(error)}: ${cause}`, error)
}
