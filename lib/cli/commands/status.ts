/**
 * `vivarium status`: shows the state of each server in `--connect`, or of the replicas in `--dir`.
 * Servers are queried with ZooKeeper's four-letter words `srvr` and `mntr`. The exit code is 0 if
 * all of them serve, 3 if none answers, and 1 otherwise. The replicas of a directory also tell
 * whether backups fail or the service has two ensembles, and both mean 1.
 */
import { withoutInternals } from '../../app/view/status.js'
import { readArchiveReport } from '../../app/archive/archive-report.js'
import type { ArchiveReport } from '../../app/archive/archive-report.js'
import { isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import type { Server } from '../../client/link/connect-string.js'
import { EXIT, Failure, failureOf } from '../failure.js'
import type { ExitCode } from '../failure.js'
import { membersOf, memberTable, connectToReplicas } from './member-table.js'
import type { Output } from '../output.js'
import { openSocket, targetsOf } from '../connection/server-socket.js'
import type { ClientTls } from '../connection/server-socket.js'
import { table } from '../table.js'
import { REPLY_TIMEOUT_MS, NOTE_AFTER_MS, waitOptionsOf } from '../timeouts.js'

interface ServerStatus {
  readonly server: string
  /**
   * `leader`, `follower`, `standalone` …; `not serving`, `no answer`, or `unknown` for an
   * unexpected answer.
   */
  readonly mode: string
  readonly zxid?: string | undefined
  readonly znodes?: number | undefined
  readonly connections?: number | undefined
  readonly outstanding?: number | undefined
  /** The shortest, average and longest time of a request in ms. */
  readonly latency?: string | undefined
  readonly version?: string | undefined
  readonly error?: { readonly code: string; readonly message: string }
  /** The answer to `mntr`, if the server allows it. */
  readonly metrics?: Readonly<Record<string, string>>
}

export async function status(flags: Flags, output: Output): Promise<ExitCode> {
  const dir = flagValue(flags, 'dir')
  if (dir !== undefined) return directoryStatus(dir, flags, output)
  const { servers, tls } = targetsOf(flags)
  const { timeout, onWait } = waitOptionsOf(flags, REPLY_TIMEOUT_MS)
  const found = await Promise.all(
    servers.map((server) => {
      const timer = setTimeout(() => onWait(`an answer of ${server.name}`), NOTE_AFTER_MS)
      return statusOf(server, timeout, tls).finally(() => clearTimeout(timer))
    }),
  )
  if (output.isJson) for (const each of found) output.result(each, () => '')
  else output.result(undefined, () => textOfAll(found, isSet(flags, 'all')))
  if (!output.isJson) for (const note of found.flatMap(notesOn)) output.note(note)
  if (found.every(({ error }) => error !== undefined)) return EXIT.unreachable
  return found.every(isServing) ? EXIT.ok : EXIT.refused
}

/** The table has room only for a code, and ZooKeeper's four-letter words tell no cause. */
function notesOn({ server, mode, error }: ServerStatus): string[] {
  if (error !== undefined) return [error.message]
  if (mode !== NOT_SERVING) return []
  return [`${server} has no leader: \`vivarium status --dir\` on its machine shows why`]
}

/** Shows the replicas that run in a directory. */
async function directoryStatus(dir: string, flags: Flags, output: Output): Promise<ExitCode> {
  const live = await connectToReplicas(dir, waitOptionsOf(flags, REPLY_TIMEOUT_MS))
  try {
    const statuses = await live.statuses()
    const silent = live.silent()
    for (const { reason } of silent) output.note(reason)
    const served = statuses.find(({ established }) => established)
    const archive = served && (await readArchiveReport(dir, served))
    if (output.isJson)
      for (const each of statuses) output.result({ ...withoutInternals(each), archive }, () => '')
    else output.result(undefined, () => memberTable(membersOf(statuses, silent)))
    if (!output.isJson) for (const line of linesOfArchive(archive)) output.note(line)
    const leader = served?.leader
    if (!output.isJson && leader !== undefined && !statuses.some(({ id }) => id === leader))
      output.note(`member ${leader} leads. vivarium member list has its address`)
    const other = statuses.find(({ otherEnsembleAt }) => otherEnsembleAt)?.otherEnsembleAt
    if (other !== undefined)
      output.note(`this service has two ensembles: the instance at ${other} belongs to the other`)
    const allServe = silent.length === 0 && statuses.every(({ established }) => established)
    const isHealthy = allServe && archive?.failure === undefined && other === undefined
    return isHealthy ? EXIT.ok : EXIT.refused
  } finally {
    live.close()
  }
}

/** Describes the state of the archive, the directory that receives automatic backups. */
function linesOfArchive(report: ArchiveReport | undefined): string[] {
  if (report === undefined) return []
  const { lastBackup, savedAt = 0, failure, kept } = report
  const ageSeconds = Math.max(0, Math.round((Date.now() - savedAt) / 1000))
  return [
    lastBackup === undefined
      ? 'the archive has no known backup of this ensemble'
      : `the last backup in the archive is ${ageSeconds} s old (${lastBackup})`,
    ...(failure === undefined ? [] : [`backups fail: ${failure}`]),
    ...kept.map(
      (name) => `the archive keeps ${name}, which may have writes that this ensemble lacks`,
    ),
  ]
}

function isServing({ error, mode }: ServerStatus): boolean {
  return error === undefined && mode !== NOT_SERVING && mode !== 'read-only'
}

const NOT_SERVING = 'not serving'

/** Queries one server. A failure is reported in the field `error`, and not thrown. */
export async function statusOf(
  server: Server,
  timeoutMs: number,
  tls?: ClientTls,
): Promise<ServerStatus> {
  const { name } = server
  try {
    const answer = await sendFourLetterWord(server, 'srvr', timeoutMs, tls)
    const values = parseReply(answer)
    const mode = values.get('Mode')
    if (mode === undefined) return statusWithoutMode(name, answer)
    const numberOf = (line: string): number | undefined => {
      const value = values.get(line)
      return value === undefined ? undefined : Number(value)
    }
    return {
      server: name,
      mode,
      zxid: values.get('Zxid'),
      znodes: numberOf('Node count'),
      connections: numberOf('Connections'),
      outstanding: numberOf('Outstanding'),
      latency: values.get('Latency min/avg/max'),
      version: values.get('Zookeeper version')?.replace(/,.*$/, ''),
      ...(await metricsOf(server, timeoutMs, tls)),
    }
  } catch (error) {
    const { code, message } = failureOf(error)
    return { server: name, mode: 'no answer', error: { code, message } }
  }
}

/** Returns the status for a reply to `srvr` that has no `Mode` line. */
function statusWithoutMode(server: string, answer: string): ServerStatus {
  if (answer.includes('not currently serving')) return { server, mode: NOT_SERVING }
  const message = answer.split('\n')[0] ?? ''
  return {
    server,
    mode: 'unknown',
    error: { code: 'BAD_ANSWER', message: `${server}: ${message}` },
  }
}

/**
 * Returns the answer to `mntr` as `metrics`; an empty object if the server does not allow `mntr`,
 * as is usual.
 */
async function metricsOf(
  server: Server,
  timeoutMs: number,
  tls: ClientTls | undefined,
): Promise<Pick<ServerStatus, 'metrics'>> {
  const values = parseReply(await sendFourLetterWord(server, 'mntr', timeoutMs, tls))
  return values.has('zk_version') ? { metrics: Object.fromEntries(values) } : {}
}

function textOfAll(found: readonly ServerStatus[], withMetrics: boolean): string {
  const titles = ['SERVER', 'MODE', 'ZXID', 'ZNODES', 'CONNECTIONS', 'LATENCY', 'VERSION']
  const rows = found.map(({ server, mode, zxid, znodes, connections, latency, version, error }) => [
    server,
    mode,
    zxid ?? '-',
    znodes ?? '-',
    connections ?? '-',
    latency ?? '-',
    version ?? error?.code ?? '-',
  ])
  const parts = [table(titles, rows)]
  for (const { server, metrics } of found) {
    if (!withMetrics || metrics === undefined) continue
    parts.push(table([server, ''], Object.entries(metrics)))
  }
  return parts.join('\n')
}

/** The maximum size of a server's answer to a four-letter word. */
const ANSWER_BYTES_MAX = 16 * 1024 * 1024

/**
 * Sends one of ZooKeeper's four-letter words. Resolves with the whole answer, when the server has
 * closed the connection.
 *
 * @throws Failure if the connection fails, or the answer is empty, too long or late.
 */
function sendFourLetterWord(
  { host, port, name }: Server,
  word: string,
  timeoutMs: number,
  tls: ClientTls | undefined,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = openSocket(host, port, tls, () => socket.write(word))
    const chunks: Buffer[] = []
    let bytes = 0
    const fail = (code: string, why: string): void => {
      socket.destroy()
      reject(new Failure(EXIT.unreachable, code, `${name}: ${why}`))
    }
    const timer = setTimeout(() => fail('ETIMEDOUT', `no answer within ${timeoutMs} ms`), timeoutMs)
    socket.on('data', (chunk) => {
      bytes += chunk.length
      chunks.push(chunk)
      if (bytes > ANSWER_BYTES_MAX) fail('BAD_ANSWER', 'the answer is too long')
    })
    // `on` and not `once`, because a TLS socket may have several errors. After some of them it
    // stays open.
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // If the server has sent an answer, an error is ignored: the server may close the connection
      // before it has read all bytes.
      if (bytes === 0) fail(error.code ?? 'FAILED', error.message)
      else socket.destroy()
    })
    socket.once('close', () => {
      clearTimeout(timer)
      const answer = Buffer.concat(chunks).toString()
      if (answer === '') fail('ECONNRESET', 'the connection was closed without an answer')
      else resolve(answer)
    })
  })
}

/** Parses lines of the forms `Name: value` and `name<tab>value`. Skips all others. */
function parseReply(answer: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>()
  for (const line of answer.split('\n')) {
    const match = /^([^:\t]+)(?::\s|\t)(.*)$/.exec(line)
    if (match?.[1] !== undefined) values.set(match[1].trim(), (match[2] ?? '').trim())
  }
  return values
}
