/** Starts the shop of `examples/shop/` in four deployments. Only its variables differ. */
import { join } from 'node:path'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import { Quorum } from '../interop/recipes/quorum.js'
import { send } from './shop-customer.js'

/** Three processes that vote. */
export interface Voters {
  start(index: number): void
  kill(index: number): Promise<void>
  signal(index: number, signal: 'SIGSTOP' | 'SIGCONT'): void
}

export interface Shop {
  readonly voters: Voters
  /** The port of each voter, or the one port of all workers. */
  readonly ports: readonly number[]
  /** The number of processes that serve HTTP. */
  readonly size: number
  /** The process of start.js, if the shop is a client. */
  readonly primary?: Child
  /** The index of the voter that goes on while the others are paused. Default: 0. */
  readonly unpaused?: number
}

export const INDEXES = [0, 1, 2] as const
const START_MS = 100_000
const VIVARIUM_SECRET = 'the secret of all three members of this test'
const COOKIE_SECRET = 'a secret for tests'

export function inDirectory(scope: Scope): Promise<Shop> {
  const dir = temporaryDirectory(scope)
  return asReplicas(scope, () => ({ VIVARIUM_DIR: dir, VIVARIUM_SIZE: '3' }))
}

export async function onListedMembers(scope: Scope): Promise<Shop> {
  const [dir, peers] = [temporaryDirectory(scope), await freePeers()]
  return asReplicas(scope, (index) => ({
    VIVARIUM_DIR: join(dir, String(index)),
    VIVARIUM_ID: String(index + 1),
    VIVARIUM_PEERS: JSON.stringify(Object.fromEntries(peers)),
    VIVARIUM_SECRET,
  }))
}

/**
 * The gateways are listed members, because in one directory the survivor would take over the votes
 * of killed ones.
 */
export async function atGateways(scope: Scope): Promise<Shop> {
  const [dir, peers, ports] = [temporaryDirectory(scope), await freePeers(), await threePorts()]
  const voters = votersOf((index) =>
    Child.start(
      scope,
      rootPath('dist/module/cli.js'),
      [
        'serve',
        `--dir=${join(dir, String(index))}`,
        `--id=${index + 1}`,
        `--listen=${peers[index]![1]}`,
        `--peers=${peers.map((peer) => peer.join('=')).join()}`,
        `--client-port=${ports[index]}`,
      ],
      { env: { VIVARIUM_SECRET } },
    ),
  )
  return asClients(scope, voters, ports)
}

/**
 * The leader is not paused. A leader of Apache ZooKeeper 3.8.0 that resumes together with a
 * follower sometimes keeps its role, but commits no further write of any client.
 */
export async function atApache(scope: Scope): Promise<Shop> {
  const quorum = await Quorum.create()
  scope.teardown(() => quorum.stop())
  const leader = await quorum.whenWhole()
  return { ...(await asClients(scope, quorum, quorum.ports)), unpaused: leader }
}

export async function untilListening(ports: readonly number[]): Promise<void> {
  for (const port of ports) {
    const isListening = async (): Promise<boolean> => (await send(port, 'GET /me')).status === 401
    await eventually(`the shop listens on port ${port}`, isListening, START_MS)
  }
}

async function asReplicas(
  scope: Scope,
  variablesOf: (index: number) => Record<string, string>,
): Promise<Shop> {
  const ports = await threePorts()
  const voters = votersOf((index) => {
    const env = { ...variablesOf(index), PORT: String(ports[index]), COOKIE_SECRET }
    return Child.start(scope, rootPath('dist/examples/shop/service.js'), [], { env })
  })
  await untilListening(ports)
  return { voters, ports, size: 3 }
}

async function asClients(scope: Scope, voters: Voters, servers: readonly number[]): Promise<Shop> {
  const port = await freePorts(1)
  const env = {
    PORT: String(port),
    VIVARIUM_CONNECT: servers.map((server) => `127.0.0.1:${server}`).join(),
  }
  const primary = Child.start(scope, rootPath('dist/examples/shop/start.js'), [], { env })
  await primary.said(`4 workers serve http://127.0.0.1:${port}`, START_MS)
  await untilListening([port])
  return { voters, ports: [port], size: 4, primary }
}

function votersOf(start: (index: number) => Child): Voters {
  const children = INDEXES.map(start)
  return {
    start: (index) => void (children[index] = start(index)),
    kill: (index) => children[index]!.kill(),
    signal: (index, signal) => void children[index]!.process.kill(signal),
  }
}

async function threePorts(): Promise<number[]> {
  const first = await freePorts(3)
  return INDEXES.map((index) => first + index)
}

async function freePeers(): Promise<(readonly [id: number, address: string])[]> {
  return (await threePorts()).map((port, index) => [index + 1, `tcp://127.0.0.1:${port}`])
}
