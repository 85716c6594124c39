/** The sides, which are the columns of the table. Each starts an ensemble and its services. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OpenOptions } from 'vivarium'
import { eventually, pause, programPath, rootPath } from '../../support.js'
import { fourLetterWord, QUORUM_COMMAND } from '../interop/apache-zookeeper.js'
import type { Machine } from './machine.js'
import type { Order, Report } from './service.js'

export const START_MS = 60_000
const SERVICE = [process.execPath, programPath('system/bad-machine/service.js')]
const CLIENT_PORT = 2181
const CLIENTS_PER_SERVER = 5

export interface Service {
  readonly machine: Machine
  /** All reports so far, with the time of their arrival. */
  readonly reports: (Report & { readonly atMs: number })[]
}

export interface Ensemble {
  readonly services: readonly Service[]
  /** `leader` or `follower`, or `undefined` if this voter has no leader. */
  modeOf(voter: Machine): Promise<string | undefined>
}

export interface Side {
  readonly title: string
  start(voters: readonly Machine[], clientMachine: Machine): Promise<Ensemble>
}

export const SIDES: Readonly<Record<string, Side>> = {
  replicas: { title: 'Vivarium replicas', start: startReplicas },
  servers: {
    title: 'Clients of `vivarium serve`',
    start: withClients([process.execPath, rootPath('dist/module/cli.js'), 'serve', '--insecure']),
  },
  apache: { title: 'Clients of Apache ZooKeeper', start: withClients(QUORUM_COMMAND) },
}

function startService(
  machine: Machine,
  child: ChildProcess,
  name: string,
  options: OpenOptions,
): Service {
  const service: Service = { machine, reports: [] }
  child.on('message', (report: Report & { name: string }) => {
    if (report.name === name) service.reports.push({ ...report, atMs: performance.now() })
  })
  child.send({ name, options } satisfies Order)
  return service
}

async function startReplicas(voters: readonly Machine[]): Promise<Ensemble> {
  const peers = Object.fromEntries(voters.map(({ id, address }) => [id, `tcp://${address}:2888`]))
  const services = voters.map((voter) => {
    const options = { id: voter.id, dir: voter.dir, peers, secret: 'the secret of a bad machine' }
    return startService(voter, voter.start(SERVICE, 'ipc'), `replica-${voter.id}`, options)
  })
  const modeOf = async (voter: Machine): Promise<string | undefined> =>
    services[voters.indexOf(voter)]?.reports.findLast((each) => each.kind === 'mode')?.mode
  return { services, modeOf }
}

/** @param command Starts a server, if the path of a zoo.cfg is appended. */
function withClients(command: readonly string[]): Side['start'] {
  return async (voters, clientMachine) => {
    for (const voter of voters) voter.start([...command, configure(voter, voters)])
    const child = clientMachine.start(SERVICE, 'ipc').setMaxListeners(0)
    const modeOf = (voter: Machine): Promise<string | undefined> =>
      ask(voter, /Mode: (leader|follower)/)
    for (const voter of voters)
      await eventually(`server ${voter.id} serves`, async () => !!(await modeOf(voter)), START_MS)

    // A client chooses its server at random. The question itself counts as a connection.
    const hasClient = async (voter: Machine): Promise<boolean> =>
      Number(await ask(voter, /Connections: (\d+)/)) > 1
    const connect = voters.map(({ address }) => `${address}:${CLIENT_PORT}`).join()
    const services: Service[] = []
    const least = CLIENTS_PER_SERVER * voters.length
    while (services.length < least || (await Promise.all(voters.map(hasClient))).includes(false)) {
      assert.ok(services.length < 4 * least, 'a server gets no client')
      services.push(startService(clientMachine, child, `client-${services.length}`, { connect }))
      // So the heartbeats of the clients have different phases.
      await pause(110)
    }
    return { services, modeOf }
  }
}

/** Writes a zoo.cfg with the timeouts of Apache's sample, and returns its path. */
function configure({ id, address, dir }: Machine, voters: readonly Machine[]): string {
  const lines = [
    'tickTime=2000',
    'initLimit=10',
    'syncLimit=5',
    `dataDir=${dir}`,
    `clientPort=${CLIENT_PORT}`,
    `clientPortAddress=${address}`,
    'admin.enableServer=false',
    ...voters.map((each) => `server.${each.id}=${each.address}:2888:3888`),
  ]
  writeFileSync(join(dir, 'myid'), `${id}\n`)
  writeFileSync(`${dir}.cfg`, `${lines.join('\n')}\n`)
  return `${dir}.cfg`
}

async function ask({ address }: Machine, pattern: RegExp): Promise<string | undefined> {
  return pattern.exec(await fourLetterWord(CLIENT_PORT, 'srvr', address).catch(() => ''))?.[1]
}
