/**
 * The server side of the web console for operators: it routes requests for the static files of the
 * page and for the JSON API below `/api/`. The console reads and writes znodes through the
 * application's session, with that session's permissions. docs/running/console.md describes each
 * path.
 */
import type { IncomingMessage } from 'node:http'
import { codeOf, isError } from '../../core/base/kind.js'
import { badArguments } from '../../app/api/arguments.js'
import type { Service } from '../../app/session/service.js'
import type { ReplicaHandle } from '../../app/session/session.js'
import { Session } from '../../app/session/session.js'
import { json, warnOfFailure } from '../answer.js'
import type { Answer } from '../answer.js'
import { ConsoleSession } from './console-session.js'
import type { Directory } from '../directory.js'
import { refusedClient, refusedMethod, refusedWrite } from '../guard.js'
import type { Token } from '../token.js'
import { visibilityFor } from '../visibility.js'
import { DELETION_PARAMETERS, deletionReport } from './deletion-report.js'
import { History } from './history.js'
import { KEY_PARAMETERS, limitKeyReport, storeKeyReport } from './key-report.js'
import { membersReport } from './member-report.js'
import { overviewReport } from './overview-report.js'
import { pageFile } from './page-files.js'
import { Processes } from './processes.js'
import { Query } from './query.js'
import { QUEUE_PARAMETERS, queueReport } from './queue-report.js'
import { RECIPE_PARAMETERS, recipesReport } from './recipe-report.js'
import {
  progressOf,
  resetLimit,
  unschedule,
  writeDeadLetter,
  writeItem,
  writeQueue,
  writeSchedule,
} from './recipe-writes.js'
import { SEARCH_PARAMETERS, searchReport } from './search-report.js'
import { SESSION_PARAMETERS, sessionsReport } from './session-report.js'
import { SettingsChecks } from './settings-check.js'
import { writeZnode } from './znode-writes.js'
import { ZNODE_PARAMETERS, znodeReport } from './znode-report.js'

export interface ConsoleOptions {
  readonly token: Token
  readonly write: boolean
  readonly settingsCheckOf?: Service['settingsCheckOf'] | undefined
}

const READS = ['GET', 'HEAD']
const ZNODE = '/api/znode'

type Write = (
  session: Session,
  request: IncomingMessage,
  settings: SettingsChecks,
) => Promise<Answer>

const WRITES: ReadonlyMap<string, readonly [methods: readonly string[], write: Write]> = new Map([
  [ZNODE, [['POST', 'PUT', 'DELETE'], writeZnode]],
  ['/api/dead-letter', [['POST', 'DELETE'], writeDeadLetter]],
  ['/api/item', [['POST', 'DELETE'], writeItem]],
  ['/api/queue', [['POST'], writeQueue]],
  ['/api/limit', [['DELETE'], resetLimit]],
  ['/api/schedule', [['POST', 'DELETE'], writeSchedule]],
  ['/api/stored-schedule', [['DELETE'], unschedule]],
])

/**
 * The HTTP status for each error code. Any other code gets 409 (Conflict), because the request does
 * not fit the state of the znodes.
 */
const STATUS: ReadonlyMap<unknown, number> = new Map([
  ['BAD_ARGUMENTS', 400],
  ['NO_AUTH', 403],
  ['NO_NODE', 404],
  ['DATA_TOO_LARGE', 413],
  ['CONNECTION_LOSS', 503],
  ['SESSION_EXPIRED', 503],
  ['SESSION_CLOSED', 503],
  ['REPLICA_FAILED', 503],
  ['TIMEOUT', 504],
  ['OUTCOME_UNKNOWN', 504],
])

export class Console {
  readonly #from: { readonly replica: ReplicaHandle }
  readonly #options: ConsoleOptions
  readonly #directory: Directory
  readonly #history: History
  readonly #settings: SettingsChecks
  readonly #session: ConsoleSession | undefined

  /** @param from The session through which the console reads and writes. */
  constructor(
    from: { readonly replica: ReplicaHandle },
    options: ConsoleOptions,
    directory: Directory,
  ) {
    this.#from = from
    this.#session = from instanceof Session ? new ConsoleSession(from) : undefined
    this.#options = options
    this.#directory = directory
    this.#history = new History(from.replica, directory)
    this.#settings = new SettingsChecks(options.settingsCheckOf)
  }

  close(): void {
    this.#history.close()
    this.#session?.close()
  }

  /**
   * @param path The path of the request, relative to where the handler is mounted.
   * @returns `undefined` for a path that does not belong to the console.
   */
  answerTo(path: string, request: IncomingMessage): Promise<Answer> | Answer | undefined {
    const file = pageFile(path)
    // The files contain nothing private, and a browser requests them without the token.
    if (file !== undefined) return refusedMethod(request, READS) ?? file
    const read = Object.hasOwn(this.#reads, path) ? this.#reads[path] : undefined
    const [methods = [], write] = (this.#options.write && WRITES.get(path)) || []
    if (read === undefined && write === undefined) return undefined
    const refusal =
      refusedMethod(request, read === undefined ? methods : [...READS, ...methods]) ??
      refusedClient(request, this.#options.token)
    if (refusal !== undefined) return refusal
    if (write === undefined || !methods.includes(request.method ?? '')) {
      return read && answerOrError(() => read(request.url ?? ''))
    }
    return (
      refusedWrite(request) ??
      answerOrError(async () => write(await this.#current(), request, this.#settings))
    )
  }

  readonly #reads: Readonly<Record<string, (url: string) => Promise<Answer> | Answer>> = {
    '/api/history': (url) => {
      const query = new Query(url, ['after'])
      const after = query.integer('after', 0, 0, Number.MAX_SAFE_INTEGER)
      return json(this.#history.since(after))
    },
    [ZNODE]: this.#reporting(ZNODE_PARAMETERS, (session, query) =>
      znodeReport(session, query, this.#settings),
    ),
    '/api/data': async (url) => {
      const session = await this.#current()
      const { data } = session.getDataSync(new Query(url, ['path']).required('path'))
      const headers = { 'content-disposition': 'attachment; filename="data"' }
      return { status: 200, type: 'application/octet-stream', body: data, headers }
    },
    '/api/members': async () =>
      json(await membersReport(this.#from.replica, this.#directory, this.#history.seenAt)),
    '/api/sessions': async (url) => {
      const query = new Query(url, SESSION_PARAMETERS)
      const processes = await this.#processes()
      return json(sessionsReport(this.#from.replica, query, processes, visibilityFor(this.#from)))
    },
    '/api/search': async (url) => {
      return json(await searchReport(await this.#current(), new Query(url, SEARCH_PARAMETERS)))
    },
    '/api/recipes': this.#reporting(RECIPE_PARAMETERS, async (session, query) =>
      recipesReport(session, query, await this.#processes()),
    ),
    '/api/overview': this.#reporting(['filter'], overviewReport),
    '/api/queue': this.#reporting(QUEUE_PARAMETERS, async (session, query) =>
      queueReport(session, query, await this.#processes()),
    ),
    '/api/deletion': this.#reporting(DELETION_PARAMETERS, deletionReport),
    '/api/progress': this.#reporting(['path'], progressOf),
    '/api/store': this.#reporting(KEY_PARAMETERS, storeKeyReport),
    '/api/limit': this.#reporting(KEY_PARAMETERS, limitKeyReport),
  }

  /**
   * Wraps a report as a GET route. The response also has `canWrite`, which tells the page whether
   * to offer actions.
   */
  #reporting(
    parameters: readonly string[],
    report: (session: Session, query: Query) => Promise<object> | object,
  ): (url: string) => Promise<Answer> {
    return async (url) => {
      const query = new Query(url, parameters)
      return json({
        ...(await report(await this.#current(), query)),
        canWrite: this.#options.write,
      })
    }
  }

  #processes(): Promise<Processes> {
    return Processes.of(this.#from.replica, this.#directory)
  }

  #current(): Promise<Session> {
    if (this.#session === undefined)
      throw badArguments('the console needs a session: pass the result of join() to admin()')
    return this.#session.current()
  }
}

/** Runs a route, and turns any error into a JSON response with a suitable HTTP status. */
async function answerOrError(act: () => Promise<Answer> | Answer): Promise<Answer> {
  try {
    return await act()
  } catch (error) {
    const code = isError(error) && error.name === 'TimeoutError' ? 'TIMEOUT' : codeOf(error)
    // An error without a code is a defect of this library. Its message is not sent, because it may
    // contain private data.
    if (typeof code !== 'string' || !isError(error)) {
      warnOfFailure(error)
      return json({ error: 'INTERNAL', message: 'the console has failed' }, 500)
    }
    return json({ error: code, message: error.message }, STATUS.get(code) ?? 409)
  }
}
