/**
 * Finds Debian's Apache ZooKeeper, starts it on loopback with its own directory and port, and stops
 * it.
 */
import '../../guard.js'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { freePorts } from '../../support.js'

export const JAR = '/usr/share/java/zookeeper.jar'
const CLI = '/usr/share/zookeeper/bin/zkCli.sh'
const START_TIMEOUT_MS = 30_000
const STARTS = 3

/**
 * User `super` with the password `secret`, as ZooKeeper's DigestAuthenticationProvider writes it.
 */
export const SUPER_DIGEST = 'super:lK75jTNcA+U9vtVEw5vB51mj/w4='

/** A server that clients may be sent to. */
export interface Server {
  readonly name: string
  readonly port: number
  /** The ports of its replicas, if it has several. Clients are spread over them. */
  readonly ports?: readonly number[]
  stop(): Promise<void>
}

export interface ApacheServer extends Server {
  readonly dataDir: string
}

/** Why ZooKeeper cannot be started on this machine; `undefined` if it can. */
export function zooKeeperMissing(): string | undefined {
  if (!existsSync(JAR))
    return `no ${JAR}: install Debian's packages zookeeper and default-jre-headless`
  if (javaPath() === undefined) return 'no java on the path: install default-jre-headless'
  return undefined
}

/** Debian's zkCli.sh; `undefined` where the package is absent. */
export function zkCliPath(): string | undefined {
  return zooKeeperMissing() === undefined && existsSync(CLI) ? CLI : undefined
}

/**
 * One standalone ZooKeeper that does not wait for its disk. Ends with `stop`, and at the latest
 * with this process.
 *
 * @param lines  Extra lines of zoo.cfg. If a key occurs twice, the last value wins.
 */
export async function startZooKeeper(lines: readonly string[] = []): Promise<ApacheServer> {
  let failure: unknown
  for (let start = 0; start < STARTS; start++) {
    // The port is free when it is chosen; somebody else may take it before Java does.
    try {
      return await startOnce(await freePorts(1), lines)
    } catch (error) {
      failure = error
    }
  }
  throw failure
}

/** Returns the server's answer to a four-letter word. Rejects if no server listens. */
export function fourLetterWord(port: number, word: string, host = '127.0.0.1'): Promise<string> {
  return new Promise((resolve, reject) => {
    let answer = ''
    const socket = createConnection({ port, host }, () => socket.write(word))
    socket.setEncoding('utf8')
    socket.on('data', (text) => (answer += String(text)))
    socket.on('error', reject)
    socket.on('close', () => resolve(answer))
    socket.setTimeout(5000, () => socket.destroy(new Error(`no answer to ${word}`)))
  })
}

async function startOnce(port: number, lines: readonly string[]): Promise<ApacheServer> {
  const directory = mkdtempSync(join(tmpdir(), 'vivarium-zookeeper-'))
  const child = spawnJava(directory, port, lines)
  const gone = new Promise<void>((resolve) => {
    child.once('exit', () => resolve())
    child.once('error', () => resolve())
  })
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await gone
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    await untilServing(child, port, join(directory, 'log'))
  } catch (error) {
    await stop()
    throw error
  }
  return { name: 'ZooKeeper', port, stop, dataDir: join(directory, 'data') }
}

function spawnJava(directory: string, port: number, lines: readonly string[]): ChildProcess {
  const configuration = join(directory, 'zoo.cfg')
  const log = openSync(join(directory, 'log'), 'a')
  writeFileSync(configuration, configurationText(directory, port, lines))
  const java = javaPath() ?? 'java'
  return spawn(
    java,
    [
      ...loginArguments(lines),
      ...JAVA_ARGUMENTS,
      ...lines.filter((line) => line.startsWith('-Xmx')),
      ...lines.filter((line) => /^(znode|jute)\./.test(line)).map((line) => `-D${line}`),
      'org.apache.zookeeper.server.ZooKeeperServerMain',
      configuration,
    ],
    {
      stdio: ['ignore', log, log],
      // Java's environment variables of the caller must not change what is compared.
      env: { PATH: process.env['PATH'] ?? '', LANG: 'C.UTF-8' },
    },
  )
}

/** Java takes the path of the JAAS file from a system property. */
function loginArguments(lines: readonly string[]): string[] {
  const key = 'vivarium.loginFile='
  const line = lines.find((each) => each.startsWith(key))
  return line === undefined ? [] : [`-Djava.security.auth.login.config=${line.slice(key.length)}`]
}

/** A day: no container vanishes while a script runs. */
const CONTAINER_INTERVAL_MS = 86_400_000

const JAVA_ARGUMENTS: readonly string[] = [
  '-Xmx256m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-Dfile.encoding=UTF-8',
  '-Dzookeeper.jmx.log4j.disable=true',
  `-Dznode.container.checkIntervalMs=${CONTAINER_INTERVAL_MS}`,
  '-cp',
  JAR,
]

/** Starts one server of an ensemble, if the path of a zoo.cfg is appended. */
export const QUORUM_COMMAND: readonly string[] = [
  'java',
  ...JAVA_ARGUMENTS,
  'org.apache.zookeeper.server.quorum.QuorumPeerMain',
]

/** A zoo.cfg for both servers. It allows very short and very long session timeouts. */
export function configurationText(
  directory: string,
  port: number,
  more: readonly string[] = [],
): string {
  const lines = [
    'tickTime=500',
    `dataDir=${join(directory, 'data')}`,
    `clientPort=${port}`,
    'clientPortAddress=127.0.0.1',
    'maxClientCnxns=0',
    'maxSessionTimeout=600000',
    '4lw.commands.whitelist=*',
    'preAllocSize=1024',
    'forceSync=no',
    'admin.enableServer=false',
    'extendedTypesEnabled=true',
    'enforceQuota=true',
    // ZooKeeper takes it from a Java property instead.
    `znode.container.checkIntervalMs=${CONTAINER_INTERVAL_MS}`,
    `DigestAuthenticationProvider.superDigest=${SUPER_DIGEST}`,
    ...more,
  ]
  return `${lines.join('\n')}\n`
}

export async function untilServing(child: ChildProcess, port: number, log: string): Promise<void> {
  const end = performance.now() + START_TIMEOUT_MS
  for (;;) {
    if (child.exitCode !== null || child.signalCode !== null || performance.now() > end) {
      throw new Error(`ZooKeeper does not serve: ${readFileSync(log, 'utf8').slice(-2000)}`)
    }
    // It says imok before it takes clients.
    const answer = await fourLetterWord(port, 'srvr').catch(() => '')
    if (answer.includes('Mode: standalone')) return
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

function javaPath(): string | undefined {
  const directories = (process.env['PATH'] ?? '').split(delimiter)
  return directories.map((directory) => join(directory, 'java')).find((path) => existsSync(path))
}
