/**
 * `admin`: an HTTP request handler for `node:http`, Express and Fastify. It serves the health
 * checks, metrics and status of this process, and the web console. This file checks the options and
 * routes requests; replica-pages.ts and client-pages.ts have the routes.
 *
 * Every HTTP client that can reach the server gets health and metrics. The other responses contain
 * names of znodes and members, so they need the token (guard.ts). The metrics name individual
 * queues only to clients that send it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { badArguments, checkBoolean, checkOptions, describe } from '../app/api/arguments.js'
import { checkSameVersion } from '../app/session/coordinator.js'
import { serviceOf } from '../app/session/service.js'
import type { SharedSource } from '../app/session/service.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { send, sendWhenSettled } from './answer.js'
import type { Answer } from './answer.js'
import { clientPages } from './client-pages.js'
import { refusedClient, refusedMethod } from './guard.js'
import type { Pages } from './pages.js'
import { replicaPages } from './replica-pages.js'
import { directoryTokenOf } from './token.js'

/** The options of {@link admin}. */
export interface AdminOptions {
  /**
   * The URL path at which the handler is mounted, such as `'/vivarium'`. Set it only if the server
   * leaves this prefix in `request.url`, as Fastify and `node:http` do. Express's
   * `app.use('/vivarium', handler)` removes the prefix.
   *
   * The slashes at its start and end are optional, and white space around it is ignored.
   *
   * @default ''
   */
  readonly path?: string | undefined
  /**
   * The secret that authenticates requests for `/status` and for the console's data. HTTP clients
   * send it as `Authorization: Bearer …` or `X-Vivarium-Token: …`. A missing or wrong token gets
   * 401, or 403 (`BAD_TOKEN`) if the request has the second header. Health checks, metrics and the
   * console's static files need no token, but only requests with the token get metrics with the
   * label `queue`. The token must not be empty. White space around it is ignored.
   *
   * Without this option, the handler uses a random token, which all processes of the data directory
   * share in its file `console.token`. `vivarium console` prints an address that contains it. A
   * client has no directory, so it refuses `/status` until it gets a token. The handler encrypts
   * nothing, so use TLS if other machines connect.
   *
   * @default The environment variable `VIVARIUM_TOKEN` if `admin` gets the result of `open`;
   *   otherwise the token of the directory.
   */
  readonly token?: string | undefined
  /**
   * Lets the console create, change and delete znodes, pause and resume queues, retry and delete
   * jobs and dead letters, run schedules, and reset rate limits. The console has the permissions of
   * the session that was passed to {@link admin}.
   *
   * @default false
   */
  readonly write?: boolean | undefined
}

/**
 * The request handler that {@link admin} returns. Pass it to `createServer` of `node:http`, or use
 * it as Express middleware. With Fastify, call `reply.hijack()` and then
 * `handler(request.raw, reply.raw)`.
 */
export interface AdminHandler {
  /**
   * Handles one HTTP request. For a path that the handler does not serve, it calls `next`, or
   * responds with 404 if there is no `next`. Middleware that is mounted at the root of an
   * application serves no console, because `/` belongs to the application.
   */
  (request: IncomingMessage, response: ServerResponse, next?: () => void): void
  /**
   * Stops collecting durations and job counts for the metrics, and samples for the console. It
   * closes neither the HTTP server nor the session that was passed to {@link admin}, and the
   * replica keeps running.
   */
  close(): void
}

/** A session from `join`, or another object that has its replica. */
interface WithReplica {
  /** The replica whose health, metrics and status are served. */
  readonly replica: ReplicaHandle
}

const READS = ['GET', 'HEAD']

/**
 * Creates an HTTP request handler with health checks (liveness and readiness probes), Prometheus
 * metrics and a web console (dashboard) for the result of `open`. The handler works with
 * `node:http`, Express and Fastify, and opens no port itself.
 *
 * - `/livez`: 200, or 503 once the replica or client has failed permanently and the process should
 *   be replaced.
 * - `/readyz`: 200 while this process can do its work; otherwise 503 with the reason, such as no
 *   leader or a graceful shutdown. This thread needs a living session other than the console's,
 *   unless the process has an open gateway.
 * - `/servingz`: like `/readyz`, but also 200 without a leader. It exists only with the option
 *   `discover`, and for clients.
 * - `/metrics`: metrics in the text format of Prometheus. Jobs are counted in this thread, from
 *   this call on, so each worker process needs a handler.
 * - `/status`: the status of the replica, as JSON. If this process hosts the leader, `peers` is the
 *   leader's list. With an archive, `archive` has `lastBackup`, `savedAt`, `failure` and `kept`.
 * - `/`: the console, which shows queues, dead letters, schedules, locks, members, sessions and
 *   znodes.
 *
 * Health checks and metrics are open to everybody who can reach the server. `/status` and the
 * console's data need the {@link AdminOptions.token | token}.
 *
 * If `open` has connected as a client, the process has no replica. There is then no console,
 * `/status` is short, and the metrics are only `vivarium_established` and those of jobs, queues and
 * schedules.
 *
 * @param from The result of `open`.
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is unknown or has the wrong type, or if `token`
 *   is empty.
 * @example
 * ```ts
 * import { once } from 'node:events'
 * import { createServer } from 'node:http'
 * import type { AddressInfo } from 'node:net'
 * import { open } from 'vivarium'
 * import { admin } from 'vivarium/admin'
 *
 * const shared = await open('./data')
 * const handler = admin(shared)
 * const server = createServer(handler).listen(0, '127.0.0.1') // a service uses a fixed port, such as 9464
 * await once(server, 'listening')
 *
 * const { port } = server.address() as AddressInfo
 * const response = await fetch(`http://127.0.0.1:${port}/livez`)
 * console.log(response.status, (await response.text()).trim()) // prints: 200 ok
 *
 * server.close()
 * handler.close()
 * await shared.close()
 * ```
 */
export function admin(from: SharedSource, options?: AdminOptions): AdminHandler
/**
 * Creates an HTTP request handler with health checks (`/livez`, `/readyz`, and with `discover` also
 * `/servingz`), Prometheus metrics (`/metrics`), the replica's status (`/status`) and a web console
 * (`/`) for a session from `join`. The handler works with `node:http`, Express and Fastify, and
 * opens no port itself. One handler is enough for all sessions of a process.
 *
 * Health checks and metrics are open to everybody who can reach the server. `/status` and the
 * console's data need the {@link AdminOptions.token | token}.
 *
 * @param from The session whose permissions the console has. Pass the session itself, not a
 *   namespace of it. If the session expires, the console opens another with the same identities.
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is unknown or has the wrong type, or if `token`
 *   is empty.
 */
export function admin(from: WithReplica, options?: AdminOptions): AdminHandler
export function admin(from: SharedSource | WithReplica, options: AdminOptions = {}): AdminHandler {
  checkOptions(options, { path: true, token: true, write: true })
  const service = serviceOf(from)
  checkSameVersion(service?.session ?? from)
  const { path = '', token: given = service?.token, write = false } = options
  for (const [name, value] of Object.entries({ path, token: given })) {
    if (value === undefined || typeof value === 'string') continue
    throw badArguments(`option '${name}' must be a string, not ${describe(value)}`)
  }
  if (given?.trim() === '') throw badArguments(`option 'token' must not be empty`)
  checkBoolean('write', write)
  const prefix = prefixOf(path)
  const client = service?.session.hasWholeTree === false ? service.session : undefined
  const member = (service?.session ?? from) as WithReplica
  const token =
    given === undefined && client === undefined ? directoryTokenOf(member.replica) : () => given
  const pages = client
    ? clientPages(client, token)
    : replicaPages(member, { token, write, settingsCheckOf: service?.settingsCheckOf })
  const answerTo = (
    name: string,
    request: IncomingMessage,
    servesConsole: boolean,
  ): ReturnType<Pages['console']> => {
    const open = Object.hasOwn(pages.open, name) ? pages.open[name] : undefined
    const page = open ?? (Object.hasOwn(pages.guarded, name) ? pages.guarded[name] : undefined)
    if (page === undefined) return servesConsole ? pages.console(name, request) : undefined
    const refusal =
      refusedMethod(request, READS) ??
      (open === undefined ? refusedClient(request, token) : undefined)
    return refusal ?? page(request)
  }
  const handler = (request: IncomingMessage, response: ServerResponse, next?: () => void): void => {
    const [url = ''] = (request.url ?? '').split('?')
    const name = url.startsWith(`${prefix}/`) ? url.slice(prefix.length) : ''
    const full = fullPath(request)
    // Middleware that is mounted at the root does not serve the console, because `/` belongs to the
    // application.
    const servesConsole = next === undefined || prefix !== '' || full !== url
    const answer = answerTo(name, request, servesConsole)
    if (answer === undefined && next !== undefined) return next()
    const isRoot = (name === '/' || url === prefix) && servesConsole
    if (isRoot && !full.endsWith('/')) return send(request, response, withSlash(full))
    if (answer === undefined) return send(request, response, notFound(prefix, pages))
    if (!('then' in answer)) return send(request, response, answer)
    void sendWhenSettled(request, response, answer)
  }
  return Object.assign(handler, { close: pages.close })
}

/**
 * Returns the option `path` with a slash at its start and none at its end; an empty string for the
 * root.
 */
function prefixOf(path: string): string {
  const trimmed = path.trim()
  return (trimmed.startsWith('/') ? trimmed : `/${trimmed}`).replace(/\/+$/, '')
}

/**
 * Returns the whole path of the request. Express removes the mount path from `url`, and has the
 * whole path in `originalUrl`.
 */
function fullPath(request: IncomingMessage): string {
  const { originalUrl = request.url ?? '' } = request as { readonly originalUrl?: string }
  return originalUrl.split('?')[0] ?? ''
}

/**
 * Redirects to the same path with a slash at the end. The console's page needs the slash, because
 * it loads its files by relative paths.
 */
function withSlash(path: string): Answer {
  const location = `./${path.slice(path.lastIndexOf('/') + 1)}/`
  return { status: 308, body: `${location}\n`, headers: { location } }
}

function notFound(prefix: string, { open, guarded }: Pages): Answer {
  const paths = ['/', ...Object.keys(open), ...Object.keys(guarded)].map((name) => prefix + name)
  return { status: 404, body: `not found; the paths are ${paths.join(', ')}\n` }
}
