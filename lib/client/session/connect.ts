/** `connect`: checks the options, and gives a client the machine's clock and network. */
import { watchForFailure } from '../../app/session/unhandled-failure.js'
import { isBytes } from '../../core/base/kind.js'
import { Random } from '../../core/base/random.js'
import {
  badArguments,
  checkBoolean,
  checkInteger,
  checkOptions,
  checkSignal,
  describe,
} from '../../app/api/arguments.js'
import type { OptionSet } from '../../core/base/option-set.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import { heapCapacityBytes } from '../../shell/memory/heap-capacity.js'
import { measureHeap } from '../../shell/memory/live-heap.js'
import { performance } from '../../shell/time/real-time.js'
import { parseConnectString } from '../link/connect-string.js'
import type { Credential } from '../link/credentials.js'
import { LINK_CLOCK, TCP } from '../link/network.js'
import type { ClientTlsOptions, Network } from '../link/network.js'
import { openClient, sessionTimeoutMs } from './client.js'
import type { Client } from './client.js'
import { checkCredential } from '../link/credentials.js'
import { lazyModule } from '../../app/api/loading.js'

const importSecureNetwork = lazyModule(() => import('../link/secure-network.js'))

/** The options of {@link connect}. */
export interface ConnectOptions {
  /**
   * The session timeout to request, in ms. The ephemeral znodes and locks of a killed process last
   * until it has passed. The value is limited to the range from 500 ms to one day, and the servers
   * may change it: the client's `timeout` has the actual value.
   *
   * @default 10000
   */
  readonly sessionTimeout?: number | undefined
  /**
   * If true, the same client continues in a new session after its session has expired, as with the
   * option `resume` of `join`. The ephemeral znodes and locks of the expired session are still
   * lost.
   *
   * @default false
   */
  readonly resume?: boolean | undefined
  /**
   * The credentials with which the client authenticates before its first request; by default none.
   * A string is `user:password` for the scheme `digest`, without a scheme in front. The client
   * keeps the credentials in memory for each new connection.
   */
  readonly auth?: string | Credential | readonly (string | Credential)[] | undefined
  /**
   * Encrypts the connections with TLS. `true` trusts the certificate authorities that Node.js
   * trusts; an object names other authorities or a client certificate. A server's certificate must
   * be valid for its host in the connect string.
   *
   * @default false
   */
  readonly tls?: boolean | ClientTlsOptions | undefined
  /**
   * The servers' size limit for one request in bytes: ZooKeeper's `jute.maxbuffer`, or a gateway's
   * `frameBytesMax`. At least 16 KiB. Recipes split their batches to fit it. At Apache ZooKeeper it
   * also limits the total length of the paths of a session's ephemeral znodes.
   *
   * Without this option, a client that reaches that limit tries a larger request in a second
   * session to detect a greater buffer, if `maxClientCnxns` allows another connection. A server
   * that refuses it logs `Len error`. If the servers have a lower
   * `zookeeper.jute.maxbuffer.extrasize`, pass the mean of both settings.
   *
   * A request above this option is not sent, and rejects with `DATA_TOO_LARGE`, except that a
   * gateway accepts 128 KiB more when a queue moves a job. If the servers' real limit is lower, a
   * request above that limit can break up to ten connections before it rejects.
   *
   * @default 1048575 (1 MiB − 1)
   */
  readonly maxRequestBytes?: number | undefined
  /**
   * Aborts the wait for the first connection, which otherwise has no timeout. The signal has no
   * effect afterwards.
   */
  readonly signal?: AbortSignal | undefined
}

/** The environment of a client: that of the machine, or a simulated one. */
export interface Environment {
  readonly clock: Clock
  readonly network: Network
  readonly random: Pick<Random, 'next'>
  readonly heapBytes?: number | undefined
  readonly measureHeap?: typeof measureHeap
}

/**
 * The client's own requests must fit: a read of the longest path, and the creation of receipts
 * (receipts.ts).
 */
const REQUEST_BYTES_MIN = 16 * 1024
/** jute.maxbuffer is an int of Java. */
const JUTE_BYTES_MAX = 2 ** 31 - 1

const OPTIONS: OptionSet<ConnectOptions> = {
  sessionTimeout: true,
  resume: true,
  auth: true,
  tls: true,
  maxRequestBytes: true,
  signal: true,
}

/**
 * Connects to a Vivarium gateway or to Apache ZooKeeper 3.6 to 3.9, and opens a session. The
 * process becomes a client: it stores nothing, does not vote, loads no native code and starts no
 * thread. The client keeps the process running until `close()`.
 *
 * `connect` retries the servers in random order until one answers, without a timeout. If none has
 * answered after 2 s, a warning names the error at each server. A short-lived program should pass
 * `signal: AbortSignal.timeout(10_000)`.
 *
 * @param servers The connect string, `host:port,host:port/chroot`. The default port is 2181, and an
 *   IPv6 address needs brackets. A host name may have several addresses, and is looked up again in
 *   each round. The optional chroot is a prefix for all paths.
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 * @throws ZooKeeperError `AUTH_FAILED` if a server refuses a credential.
 * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if a server is a gateway of a release with which
 *   this one cannot work. A client that meets one later fails with that error.
 * @throws `signal.reason` if the signal is aborted.
 * @example
 * ```ts
 * import { open } from 'vivarium'
 * import { connect } from 'vivarium/client'
 * import { serve } from 'vivarium/gateway'
 *
 * // The server usually runs in another process.
 * const shared = await open('./data')
 * const gateway = await serve(shared, { port: 0 })
 *
 * const zk = await connect(`127.0.0.1:${gateway.port}`, { signal: AbortSignal.timeout(30_000) })
 * await zk.createPath('/reports/latest', 'ready')
 * const { data } = await zk.getData('/reports/latest', { encoding: 'utf8' })
 * console.log(data) // prints: ready
 *
 * await zk.close()
 * await shared.close()
 * ```
 */
export async function connect(servers: string, options?: ConnectOptions): Promise<Client> {
  checkOptions(options, OPTIONS)
  const network = await networkOf(options?.tls)
  // The seed only spreads clients over the servers.
  const random = new Random((process.pid + Math.floor(performance.now() * 1000)) >>> 0)
  const client = await connectIn(
    { clock: LINK_CLOCK, network, random, heapBytes: heapCapacityBytes(), measureHeap },
    servers,
    options,
  )
  watchForFailure(client, servers)
  return client
}

/** Like `connect`. The simulated world passes its own environment. */
export async function connectIn(
  environment: Environment,
  connectString: string,
  options: ConnectOptions = {},
): Promise<Client> {
  const { servers, chroot } = parseConnectString(connectString)
  const { resume, signal, maxRequestBytes } = options
  checkBoolean('resume', resume)
  checkSignal(signal)
  if (maxRequestBytes !== undefined)
    checkInteger('maxRequestBytes', maxRequestBytes, JUTE_BYTES_MAX, REQUEST_BYTES_MIN)
  const settings = {
    ...environment,
    servers,
    chroot,
    sessionTimeoutMs: sessionTimeoutMs('sessionTimeout', options.sessionTimeout),
    credentials: [options.auth ?? []].flat().map(credentialOf),
    requestBytesMax: maxRequestBytes,
  }
  return openClient(settings, { prefix: chroot, resumes: resume === true, signal })
}

/**
 * Returns the network for the option `tls`: a boolean, or `ClientTlsOptions`. The code for TLS is
 * loaded only if it is needed.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if the option is wrong.
 */
export async function networkOf(tls: unknown): Promise<Network> {
  if (tls === undefined || tls === false) return TCP
  const { credentialsOf, secureNetwork } = await importSecureNetwork()
  const credentials = credentialsOf(tls)
  return secureNetwork(credentials, credentials)
}

function credentialOf(given: unknown): Credential {
  if (typeof given === 'string') return checkCredential('digest', given)
  if (typeof given === 'object' && given !== null && !isBytes(given) && 'auth' in given)
    return checkCredential('scheme' in given ? given.scheme : undefined, given.auth)
  // The message does not show an object, which may contain a password.
  const found = typeof given === 'object' ? 'another object' : describe(given)
  throw badArguments(
    `option 'auth' must be 'user:password', { scheme, auth } or an array of these, not ${found}`,
  )
}
