/**
 * Answers to the four-letter words. The text has ZooKeeper's format, because scripts and monitors
 * parse it. Values that exist only in a Java server are omitted. A word comes without a login, so
 * its answer has only the paths that a client may read without one.
 */
import { arch, homedir, hostname, release, tmpdir, totalmem, type, userInfo } from 'node:os'
import { connectionsText, addressText } from './connection-text.js'
import { hexOfLong } from '../shell/jute/long.js'
import { decimal, metricsText } from './metrics-text.js'
import { modeOf, outstandingOf } from './report.js'
import type { GatewayReport, ConnectionReport } from './report.js'
import type { Word } from './words.js'

const NOT_SERVING = 'This ZooKeeper instance is not currently serving requests\n'

export function refusedWord(word: string): string {
  return `${word} is not executed because it is not in the whitelist.\n`
}

export function answerWord(word: Word, gateway: GatewayReport): string {
  if (word === 'ruok') return 'imok'
  if (word === 'envi') return environmentText(gateway.options.version)
  if (!gateway.sessions.isServing && !gateway.isReadOnly)
    return word === 'isro' ? 'null' : NOT_SERVING
  return ANSWERS[word](gateway)
}

const ANSWERS: Readonly<
  Record<Exclude<Word, 'ruok' | 'envi'>, (gateway: GatewayReport) => string>
> = {
  conf: confText,
  cons: (gateway) => `${connectionsText(gateway, false)}\n`,
  crst: (gateway) => {
    gateway.resetConnections()
    return 'Connection stats reset.\n'
  },
  dirs: dirsText,
  dump: dumpText,
  hash: hashText,
  isro: ({ isReadOnly }) => (isReadOnly ? 'ro' : 'rw'),
  mntr: metricsText,
  srst: ({ counters }) => {
    counters.reset()
    return 'Server stats reset.\n'
  },
  srvr: (gateway) => serverText(gateway, ''),
  stat: (gateway) => serverText(gateway, `Clients:\n${connectionsText(gateway, true)}\n`),
  wchc: watchesBySession,
  wchp: watchesByPath,
  wchs: watchesSummary,
}

function serverText(gateway: GatewayReport, clients: string): string {
  const { sessions, counters, options } = gateway
  const { latencyMsMin, latencyMsAverage, latencyMsMax } = counters
  const mode = modeOf(gateway)
  return (
    `Zookeeper version: ${options.version}\n${clients}` +
    `Latency min/avg/max: ${latencyMsMin}/${decimal(latencyMsAverage)}/${latencyMsMax}\n` +
    `Received: ${counters.received}\n` +
    `Sent: ${counters.sent}\n` +
    `Connections: ${gateway.connections().length}\n` +
    `Outstanding: ${outstandingOf(gateway)}\n` +
    `Zxid: 0x${sessions.lastZxid.toString(16)}\n` +
    `Mode: ${mode}\n` +
    `Node count: ${sessions.status().znodes}\n` +
    // The sizes of proposals are not measured here. ZooKeeper prints this text before the first
    // proposal.
    (mode === 'leader' ? 'Proposal sizes last/min/max: -1/-1/-1\n' : '')
  )
}

/**
 * Prints the settings of the gateway. ZooKeeper's settings for files and peers have no equivalent
 * here.
 */
function confText({ options, port, sessions }: GatewayReport): string {
  const { id, voter, voters } = sessions.status()
  const lines = [
    `clientPort=${port}`,
    `clientPortAddress=${options.host}`,
    'secureClientPort=-1',
    `tickTime=${options.tickMs}`,
    `maxClientCnxns=${options.connectionsPerAddress}`,
    `minSessionTimeout=${options.timeoutMsMin}`,
    `maxSessionTimeout=${options.timeoutMsMax}`,
    `serverId=${id}`,
  ]
  if (voters.length > 1) lines.push(`peerType=${voter ? 0 : 1}`, `members=${voters.join(',')}`)
  return `${lines.join('\n')}\n`
}

/** Prints the sizes of the replica's files; 0 if the replica does not report them. */
function dirsText({ sessions }: GatewayReport): string {
  const { databaseBytes = 0, logBytes = 0 } = sessions.metrics()
  return `datadir_size: ${databaseBytes}\nlogdir_size: ${logBytes}\n`
}

function hashText({ sessions }: GatewayReport): string {
  const { lastZxid, digest } = sessions.status()
  return `${lastZxid.toString(16)}: ${digest}\n`
}

const MIB = 1024 * 1024

/** Answers `envi`. A value that ZooKeeper also reports has ZooKeeper's key. */
function environmentText(version: string): string {
  const { heapTotal, heapUsed } = process.memoryUsage()
  const lines = [
    'Environment:',
    `zookeeper.version=${version}`,
    `host.name=${hostname()}`,
    `node.version=${process.version}`,
    `java.version=<NA>`,
    `java.io.tmpdir=${tmpdir()}`,
    `os.name=${type()}`,
    `os.arch=${arch()}`,
    `os.version=${release()}`,
    `user.name=${userName()}`,
    `user.home=${homedir()}`,
    `user.dir=${workingDirectory()}`,
    `os.memory.free=${Math.floor((heapTotal - heapUsed) / MIB)}MB`,
    `os.memory.max=${Math.floor(totalmem() / MIB)}MB`,
    `os.memory.total=${Math.floor(heapTotal / MIB)}MB`,
  ]
  return `${lines.join('\n')}\n`
}

/** The name of the OS user, or `<NA>` if the system has no entry for the user. */
function userName(): string {
  try {
    return userInfo().username
  } catch {
    return '<NA>'
  }
}

/** The working directory, or `<NA>` if it has been removed. */
function workingDirectory(): string {
  try {
    return process.cwd()
  } catch {
    return '<NA>'
  }
}

/** Prints the sessions of the whole ensemble and the connections of this gateway. */
function dumpText(gateway: GatewayReport): string {
  const sessions = [...gateway.sessions.all()].sort((left, right) => left.id - right.id)
  const owners = sessions
    .map(({ id, ephemerals }) => ({ id, paths: publicAmong(gateway, ephemerals) }))
    .filter(({ paths }) => paths.length > 0)
  const lines = [
    'SessionTracker dump:',
    `Global Sessions(${sessions.length}):`,
    ...sessions.map(({ id, timeoutMs }) => `${hexadecimal(id)}\t${timeoutMs}ms`),
    'ephemeral nodes dump:',
    `Sessions with Ephemerals (${owners.length}):`,
    ...owners.flatMap(({ id, paths }) => [
      `${hexadecimal(id)}:`,
      ...paths.map((path) => `\t${path}`),
    ]),
    'Connections dump:',
    `Connections Sets (1)/(${gateway.connections().length}):`,
    ...gateway.connections().map((connection) => {
      return `\tip: ${addressText(connection)} sessionId: ${hexadecimal(connection.sessionId)}`
    }),
  ]
  return `${lines.join('\n')}\n`
}

function watchesSummary(gateway: GatewayReport): string {
  const watching = gateway
    .connections()
    .map((connection) => connection.watchedPaths())
    .filter((own) => own.length > 0)
  const paths = new Set(watching.flat())
  const total = watching.reduce((sum, own) => sum + own.length, 0)
  return `${watching.length} connections watching ${paths.size} paths\nTotal watches:${total}\n`
}

function watchesBySession(gateway: GatewayReport): string {
  const lines = watchers(gateway).flatMap(({ connection, paths }) => [
    hexadecimal(connection.sessionId),
    ...paths.map((path) => `\t${path}`),
  ])
  return listText(lines)
}

function watchesByPath(gateway: GatewayReport): string {
  const byPath = new Map<string, string[]>()
  for (const { connection, paths } of watchers(gateway)) {
    for (const path of paths) {
      const ids = byPath.get(path)
      if (ids === undefined) byPath.set(path, [hexadecimal(connection.sessionId)])
      else ids.push(hexadecimal(connection.sessionId))
    }
  }
  const lines = [...byPath].flatMap(([path, ids]) => [path, ...ids.map((id) => `\t${id}`)])
  return listText(lines)
}

/** Joins the lines. The text ends with an empty line. */
function listText(lines: readonly string[]): string {
  return `${lines.map((line) => `${line}\n`).join('')}\n`
}

function watchers(
  gateway: GatewayReport,
): { connection: ConnectionReport; paths: readonly string[] }[] {
  return gateway
    .connections()
    .map((connection) => ({
      connection,
      paths: publicAmong(gateway, connection.watchedPaths()),
    }))
    .filter(({ paths }) => paths.length > 0)
}

function publicAmong({ options, sessions }: GatewayReport, paths: Iterable<string>): string[] {
  return options.requiredAuth.size > 0 ? [] : sessions.publicAmong(paths)
}

function hexadecimal(id: number): string {
  return `0x${hexOfLong(id)}`
}
