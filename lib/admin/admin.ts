/**
 * A request handler for `node:http`, Express and Fastify. It serves the health, metrics and status of the replica in
 * this process, and a console.
 *
 * Every client that can reach the server gets health and metrics. The other answers contain names of znodes and
 * members, so a client must send the token. If no token is set, only clients on this machine get them. The
 * metrics name the queues only to those clients.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { badArguments, checkBoolean, checkOptions, describe } from '../app/api/arguments.js'
import type { ReplicaHandle } from '../app/session/session.js'
import type { Status } from '../app/session/handle.js'
import { JSON_TYPE, send } from './answer.js'
import type { Answer } from './answer.js'
import { Console } from './console/console.js'
import { Directory, hostsLeader } from './directory.js'
import { refusedClient, refusedMethod } from './guard.js'
import { Metrics } from './metrics.js'
import { obstacleOf } from './readiness.js'

export interface AdminOptions {
  /**
   * The path at which the handler is mounted, such as '/vivarium'. Set it only if the server does not remove this path
   * from `request.url`.
   */
  readonly path?: string | undefined
  /**
   * The token that clients must send (`Authorization: Bearer …`) for all paths except health, metrics and the files of
   * the page. Without a token, only clients on this machine may use those other paths.
   */
  readonly token?: string | undefined
  /**
   * Allow the console to create, change and delete znodes, with the permissions of the given session. Default: false.
   */
  readonly write?: boolean | undefined
}

export interface AdminHandler {
  /** Answers a request. If the path does not belong to this handler, calls `next`; without `next`, answers 404. */
  (request: IncomingMessage, response: ServerResponse, next?: () => void): void
  /** Stops collecting durations for the metrics and samples for the console. The replica keeps running. */
  close(): void
}

interface Sources {
  readonly replica: ReplicaHandle
  readonly directory: Directory
  readonly metrics: Metrics
  readonly token: string | undefined
}

type Page = (sources: Sources, request: IncomingMessage) => Answer | Promise<Answer>

const READS = ['GET', 'HEAD']

const PUBLIC: Readonly<Record<string, Page>> = {
  '/livez': ({ replica }) => health(replica.status().error?.message),
  '/readyz': ({ replica }) => health(obstacleOf(replica)),
  '/metrics': ({ metrics, token }, request) =>
    metrics.answerTo(request, refusedClient(request, token) === undefined),
}

const PRIVATE: Readonly<Record<string, Page>> = {
  '/status': ({ replica, directory }) => {
    const own = replica.status()
    return hostsLeader(own) ? directory.status().then(statusAnswer) : statusAnswer(own)
  },
}

function statusAnswer({ error, ...status }: Status): Answer {
  const shown = error === undefined ? status : { ...status, error: error.message }
  return { status: 200, type: JSON_TYPE, body: `${JSON.stringify(shown, undefined, 2)}\n` }
}

/** @throws TypeError (`BAD_ARGUMENTS`) for wrong options. */
export function admin(
  from: { readonly replica: ReplicaHandle },
  options: AdminOptions = {},
): AdminHandler {
  checkOptions(options, ['path', 'token', 'write'])
  const { path = '', token, write = false } = options
  for (const [name, value] of Object.entries({ path, token })) {
    if (value === undefined || typeof value === 'string') continue
    throw badArguments(`option '${name}' must be a string, not ${describe(value)}`)
  }
  if (token?.trim() === '') throw badArguments(`option 'token' must not be empty`)
  checkBoolean('write', write)
  const { replica } = from
  const prefix = path.replace(/\/+$/, '')
  const directory = new Directory(replica)
  const metrics = new Metrics(replica, directory)
  const console = new Console(from, { token, write }, directory)
  const answerTo = (
    name: string,
    request: IncomingMessage,
    isOwnPlace: boolean,
  ): ReturnType<Console['answerTo']> => {
    const open = Object.hasOwn(PUBLIC, name) ? PUBLIC[name] : undefined
    const page = open ?? (Object.hasOwn(PRIVATE, name) ? PRIVATE[name] : undefined)
    if (page === undefined) return isOwnPlace ? console.answerTo(name, request) : undefined
    const refusal =
      refusedMethod(request, READS) ??
      (open === undefined ? refusedClient(request, token) : undefined)
    return refusal ?? page({ replica, directory, metrics, token }, request)
  }
  const handler = (request: IncomingMessage, response: ServerResponse, next?: () => void): void => {
    const [url = ''] = (request.url ?? '').split('?')
    const name = url.startsWith(`${prefix}/`) ? url.slice(prefix.length) : ''
    const full = fullPath(request)
    // Middleware that is mounted at the root does not serve the console, because `/` belongs to the application.
    const isOwnPlace = next === undefined || prefix !== '' || full !== url
    const answer = answerTo(name, request, isOwnPlace)
    if (answer === undefined && next !== undefined) return next()
    const isRoot = (name === '/' || url === prefix) && isOwnPlace
    if (isRoot && !full.endsWith('/')) return send(request, response, withSlash(full))
    if (answer === undefined) return send(request, response, notFound(prefix))
    if (!('then' in answer)) return send(request, response, answer)
    void answer.then((late) => {
      // The application may have ended the response before, for example after a timeout of its own.
      if (!response.headersSent) send(request, response, late)
    })
  }
  const close = (): void => {
    metrics.close()
    console.close()
  }
  return Object.assign(handler, { close })
}

/**
 * Returns the whole path of the request. Express removes the mount path from `url`, and has the whole path in
 * `originalUrl`.
 */
function fullPath(request: IncomingMessage): string {
  const { originalUrl = request.url ?? '' } = request as { readonly originalUrl?: string }
  return originalUrl.split('?')[0] ?? ''
}

/**
 * Redirects to the same path with a slash at the end. The console's page needs the slash, because it loads its files by
 * relative paths.
 */
function withSlash(path: string): Answer {
  const location = `./${path.slice(path.lastIndexOf('/') + 1)}/`
  return { status: 308, body: `${location}\n`, headers: { location } }
}

function health(obstacle: string | undefined): Answer {
  return obstacle === undefined
    ? { status: 200, body: 'ok\n' }
    : { status: 503, body: `${obstacle}\n` }
}

function notFound(prefix: string): Answer {
  const paths = ['/', ...Object.keys(PUBLIC), ...Object.keys(PRIVATE)].map((name) => prefix + name)
  return { status: 404, body: `not found; the paths are ${paths.join(', ')}\n` }
}
