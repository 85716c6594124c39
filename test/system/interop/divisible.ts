/**
 * Three servers that reach each other through proxies, so that a test can cut one off from the
 * others in silence.
 */
import '../../guard.js'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import { configurationText, fourLetterWord } from './apache-zookeeper.js'
import { Proxy } from './proxy.js'

const IDS = [1, 2, 3]
/**
 * A follower without a leader answers its clients for 30 s, far longer than the sessions of a test
 * last.
 */
const LIMITS = ['initLimit=120', 'syncLimit=60']
const START_MS = 100_000

export interface Divisible {
  /** `host:port` of the leader, and of a follower. */
  readonly leader: string
  readonly follower: string
  /** Stops all traffic between that follower and the other servers. No socket is closed. */
  cutOff(): void
}

/** @param command Starts a server, if the path of a zoo.cfg is appended. */
export async function startDivisible(scope: Scope, command: readonly string[]): Promise<Divisible> {
  const directory = temporaryDirectory(scope)
  const first = await freePorts(3 * IDS.length)
  const portOf = (id: number, kind = 0): number => first + kind * IDS.length + id - 1
  const proxies: { readonly ends: readonly number[]; readonly proxy: Proxy }[] = []
  const routeOf = async (from: number, to: number, kind: number): Promise<number> => {
    if (from === to) return portOf(to, kind)
    const proxy = await Proxy.start(portOf(to, kind))
    scope.teardown(() => proxy.stop())
    proxies.push({ ends: [from, to], proxy })
    return proxy.port
  }
  for (const id of IDS) {
    const lines = [...LIMITS]
    for (const to of IDS)
      lines.push(`server.${to}=127.0.0.1:${await routeOf(id, to, 1)}:${await routeOf(id, to, 2)}`)
    const own = join(directory, String(id))
    mkdirSync(join(own, 'data'), { recursive: true })
    writeFileSync(join(own, 'data', 'myid'), String(id))
    writeFileSync(join(own, 'zoo.cfg'), configurationText(own, portOf(id), lines))
    start(scope, [...command, join(own, 'zoo.cfg')])
  }
  let modes: string[] = []
  const areServing = async (): Promise<boolean> => {
    modes = await Promise.all(IDS.map((id) => modeOf(portOf(id))))
    return modes.toSorted().join() === 'follower,follower,leader'
  }
  await eventually('three servers serve', areServing, START_MS)
  const follower = modes.indexOf('follower') + 1
  return {
    leader: `127.0.0.1:${portOf(modes.indexOf('leader') + 1)}`,
    follower: `127.0.0.1:${portOf(follower)}`,
    cutOff: () => {
      for (const { ends, proxy } of proxies) if (ends.includes(follower)) proxy.silence()
    },
  }
}

function start(scope: Scope, [program = '', ...words]: readonly string[]): void {
  const child = spawn(program, words, { stdio: 'ignore' })
  const gone = once(child, 'exit')
  scope.teardown(async () => {
    child.kill('SIGKILL')
    await gone
  })
}

async function modeOf(port: number): Promise<string> {
  return /Mode: (\w+)/.exec(await fourLetterWord(port, 'srvr').catch(() => ''))?.[1] ?? ''
}
