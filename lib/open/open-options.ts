/**
 * The options of `open`, and how they and the environment variables choose a deployment: whether
 * the process becomes a replica, attaches a thread to one, connects as a client, or uses an
 * existing session. An option takes precedence over its variable.
 */
import { badArguments, checkFunction, checkOptions, describe } from '../app/api/arguments.js'
import { without } from '../core/base/option-set.js'
import type { OptionSet } from '../core/base/option-set.js'
import { JOIN_OPTIONS, checkElectionTimeout } from '../app/join/join-options.js'
import type { AttachOptions, JoinOptions } from '../app/join/join-options.js'
import { checkSameVersion, isCoordinator } from '../app/session/coordinator.js'
import type { Coordinator } from '../app/session/coordinator.js'
import type { ErrorContext } from '../app/session/service.js'
import type { ConnectOptions } from '../client/index.js'
import { checkTimeout } from '../recipes/common/timeouts.js'
import type { Variables } from './variables.js'

/**
 * On one machine, the death of a process is noticed at once. So a long session timeout costs little
 * there, and it tolerates a job that blocks the event loop for 20 s.
 */
const ONE_MACHINE_SESSION_TIMEOUT_MS = 30_000
export const DEFAULT_DIR = './data'

/**
 * The options of {@link open}. All are optional, and those that you leave out come from environment
 * variables:
 *
 * - One machine: `dir` (`VIVARIUM_DIR`, by default `./data`) and `size` (`VIVARIUM_SIZE`).
 * - Identical instances that find each other: `discover` (`VIVARIUM_DISCOVER`), with
 *   `VIVARIUM_VOTERS` for `size`, and `VIVARIUM_FOUNDERS`, `VIVARIUM_LISTEN`, `VIVARIUM_ADVERTISE`,
 *   `VIVARIUM_NAME` and `VIVARIUM_ZONE`.
 * - A fixed list of machines: `id` (`VIVARIUM_ID`), `peers` (`VIVARIUM_PEERS`, as JSON) and
 *   `listen` (`VIVARIUM_LISTEN`, by default the member's address in `peers`).
 * - A client of servers: `connect` (`VIVARIUM_CONNECT`).
 * - Security: `secret` (`VIVARIUM_SECRET`), `acceptSecret` (`VIVARIUM_ACCEPT_SECRET`), `auth`
 *   (`VIVARIUM_AUTH`, as `user:password`) and `tls` (`VIVARIUM_TLS`, a directory with `ca.crt`,
 *   `tls.crt` and `tls.key`, of which a client needs only the first).
 * - Backups: `archive` (`VIVARIUM_ARCHIVE`).
 *
 * An empty variable counts as absent, and blanks and quotes around a value are ignored. The two
 * secrets keep their quotes, and `VIVARIUM_SECRET` must not be empty. An unknown variable that
 * starts with `VIVARIUM_` causes `BAD_ARGUMENTS`.
 *
 * `VIVARIUM_CONNECT` contradicts `dir`. So call `open()` without a directory if the variables are
 * to choose the deployment.
 */
export interface OpenOptions
  extends
    Partial<Omit<JoinOptions, 'tls' | 'resume' | 'sessionTimeout'>>,
    Partial<Pick<AttachOptions, 'port'>>,
    Pick<ConnectOptions, 'auth' | 'tls' | 'maxRequestBytes'> {
  /**
   * The connect string of Vivarium gateways or of Apache ZooKeeper: `host:port,host:port/chroot`.
   * The process is then a client, which keeps no files. Options such as `dir` or `peers` then cause
   * `BAD_ARGUMENTS`. This option overrides variables such as `VIVARIUM_DIR`, whereas
   * `VIVARIUM_CONNECT` together with one of them causes `BAD_ARGUMENTS` too.
   *
   * @default The variable `VIVARIUM_CONNECT`. Without it, the process is a replica.
   */
  readonly connect?: string | undefined
  /**
   * An existing session to use instead of opening one, for example from `vivarium/testing`. Open it
   * with `resume: true`. `shared.close()` and `shared.drain()` close it. Options for opening a
   * session, such as `dir`, then cause `BAD_ARGUMENTS`.
   */
  readonly session?: Coordinator | undefined
  /**
   * The time in ms after which a process that is blocked or cut off loses its session, and with it
   * its locks and running jobs. It then continues with a new session. Raise it if jobs block the
   * event loop for long. Replicas on the same machine usually notice each other's crash at once,
   * but a crashed client keeps its locks for this time.
   *
   * @default 30000 for the processes of one directory, and otherwise 10000; at least 10/3 of
   *   `electionTimeout`
   */
  readonly sessionTimeout?: number | undefined
  /**
   * The time in ms after which a call that the ensemble has not answered rejects with a
   * `TimeoutError`, or with `OUTCOME_UNKNOWN` if its write may still take effect. `Infinity` waits
   * without limit. It limits neither `open` itself nor the wait for a lock's holder.
   *
   * The default is extended during a burst: while 100 or more calls are pending and the ensemble
   * keeps answering, it counts from the latest answer. A failover does not use it up either: it
   * counts from the last answer before the failover, and again from its end. A timeout that you set
   * always counts from the call, so you can use it to shed load.
   *
   * @default 5000, or 5/3 of an `electionTimeout` above 3000
   */
  readonly timeout?: number | undefined
  /**
   * Receives each error of background work: of jobs, schedules, singletons, shards and listeners,
   * and invalid stored values. It also gets the error of a write that nobody awaits, if a timeout
   * or the end of the session has ended it. `context` has the `kind` and the `name` of the source.
   * The kind `session` reports an outage that has lasted for `timeout`, or a failed replica.
   *
   * After `REPLICA_FAILED` all calls reject until the process restarts. `gracefulShutdown` ends the
   * process then. Without it, exit in `onError`.
   *
   * @default A function that emits a process warning of the type `VivariumWarning`.
   */
  readonly onError?: ((error: unknown, context: ErrorContext) => unknown) | undefined
}

type Auth = OpenOptions['auth']

export type Deployment =
  | { readonly kind: 'session'; readonly session: Coordinator }
  | { readonly kind: 'client'; readonly servers: string; readonly options: ConnectOptions }
  | { readonly kind: 'replica'; readonly options: JoinOptions; readonly auth: Auth }
  | { readonly kind: 'thread'; readonly options: AttachOptions; readonly auth: Auth }

/**
 * The options that `open` handles itself. Only these are allowed together with the option
 * `session`.
 */
const SERVICE_OPTIONS: readonly string[] = ['timeout', 'onError'] satisfies (keyof OpenOptions)[]
/**
 * These options make the process a replica. A client ignores the other options of replicas, so that
 * one program can run as either.
 */
const REPLICA_OPTIONS = [
  'dir',
  'discover',
  'size',
  'id',
  'listen',
  'peers',
  'observer',
  'port',
] as const
const OPEN_OPTIONS: OptionSet<OpenOptions> = {
  ...without(JOIN_OPTIONS, 'resume'),
  timeout: true,
  onError: true,
  port: true,
  connect: true,
  session: true,
  auth: true,
  maxRequestBytes: true,
}

export function checkOpenOptions(options: OpenOptions): void {
  if (isCoordinator(options)) throw badArguments('open takes a session as an option: { session }')
  checkOptions(options, OPEN_OPTIONS)
  checkTimeout(options.timeout)
  if (options.onError !== undefined) checkFunction("option 'onError'", options.onError)
}

export function deploymentOf(options: OpenOptions, variables: Variables): Deployment {
  const { timeout: _timeout, onError: _onError, ...deploymentOptions } = options
  const { session, connect, maxRequestBytes, ...sessionOptions } = deploymentOptions
  if (session !== undefined) return withSession(session, options)
  const { auth = variables.auth(), ...others } = sessionOptions
  const replicaOption = REPLICA_OPTIONS.find((name) => options[name] !== undefined)
  const servers = connect ?? variables.connect()
  if (servers === undefined) {
    const common = { ...others, resume: true }
    if (options.port !== undefined)
      return { kind: 'thread', options: common as AttachOptions, auth }
    return {
      kind: 'replica',
      options: replicaOptionsOf(common as Partial<JoinOptions>, variables),
      auth,
    }
  }
  const variable = connect === undefined ? variables.firstReplicaVariable() : undefined
  if (replicaOption !== undefined || variable !== undefined) {
    const one = connect === undefined ? 'VIVARIUM_CONNECT' : "option 'connect'"
    const other = replicaOption === undefined ? variable : `option '${replicaOption}'`
    throw badArguments(
      `${one} makes this process a client, but ${other} makes it a replica. Leave out one of them`,
    )
  }
  // The option `connect` overrides the variables of a replica as a whole.
  const isOverridden = variables.firstReplicaVariable() !== undefined
  const { archive = isOverridden ? undefined : variables.archive() } = options
  if (archive !== undefined)
    throw badArguments(
      `${variables.sourceOf('archive')} has no effect in a client: the servers have the data, and only they can make backups. Set it there instead`,
    )
  // The servers' `electionTimeout` gives a client the same defaults.
  const { sessionTimeout = checkElectionTimeout(options.electionTimeout).sessionTimeoutMs } =
    options
  const { signal, tls = variables.clientTls() } = options
  const clientOptions = { sessionTimeout, signal, tls, auth, maxRequestBytes }
  return { kind: 'client', servers, options: { ...clientOptions, resume: true } }
}

function withSession(session: Coordinator, options: OpenOptions): Deployment {
  checkSameVersion(session)
  if (!isCoordinator(session))
    throw badArguments(`option 'session' must be a session, not ${describe(session)}`)
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && name !== 'session' && !SERVICE_OPTIONS.includes(name))
      throw badArguments(`option '${name}' is for opening a session, but option 'session' has one`)
  }
  return { kind: 'session', session }
}

/** Takes the options that are not given from their variables. */
export function replicaOptionsOf(options: Partial<JoinOptions>, variables: Variables): JoinOptions {
  const {
    dir = variables.dir() ?? DEFAULT_DIR,
    secret = variables.secret(),
    acceptSecret = variables.acceptSecret(secret !== undefined),
    tls = variables.memberTls(),
    peers = variables.peers(),
    id = variables.id(),
    discover = variables.discover(),
    archive = variables.archive(),
  } = options
  const common = { ...options, dir, secret, acceptSecret, tls, archive }
  if (discover !== undefined)
    return instanceOptionsOf({ ...common, discover, peers, id }, variables)
  const [idle] = variables.setAmong(['advertise', 'founders', 'name', 'voters', 'zone'])
  if (idle !== undefined)
    throw badArguments(`${idle} has no effect without VIVARIUM_DISCOVER or the option 'discover'`)
  const { listen = variables.listen(), size = variables.size() } = options
  const source = (name: string): string => variables.sourceOf(name)
  if (peers === undefined) {
    const lone = id === undefined ? listen && 'listen' : 'id'
    if (lone) throw badArguments(`${source(lone)} is for listed members, and needs VIVARIUM_PEERS`)
    const { sessionTimeoutMs } = checkElectionTimeout(options.electionTimeout)
    const { sessionTimeout = Math.max(sessionTimeoutMs, ONE_MACHINE_SESSION_TIMEOUT_MS) } = options
    return { ...common, size, sessionTimeout }
  }
  if (id === undefined)
    throw badArguments(`${source('peers')} needs the id of this member in VIVARIUM_ID`)
  // `startWorkers` sets VIVARIUM_SIZE to 1 for listed members too.
  if (options.size !== undefined || (size ?? 1) !== 1)
    throw badArguments(
      `${source('size')} is for one directory, but ${source('peers')} lists members`,
    )
  const address = listen ?? peers[id]
  if (options.observer !== true && peers[id] === undefined)
    throw badArguments(
      `${source('id')} is ${describe(id)}, but ${source('peers')} has no such member`,
    )
  return { ...common, id, peers, listen: address }
}

function instanceOptionsOf(options: JoinOptions, variables: Variables): JoinOptions {
  const {
    size = variables.voters(),
    founders = variables.founders(),
    listen = variables.ofInstance('listen'),
    advertise = variables.ofInstance('advertise'),
    name = variables.ofInstance('name'),
    zone = variables.ofInstance('zone'),
  } = options
  if (size === undefined && (variables.size() ?? 1) !== 1)
    throw badArguments(
      'VIVARIUM_SIZE is for one directory. The number of voters among instances is in VIVARIUM_VOTERS',
    )
  return { ...options, size, founders, listen, advertise, name, zone }
}
