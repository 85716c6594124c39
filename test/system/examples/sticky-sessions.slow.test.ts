// The guide's program for sticky sessions serves socket.io's default client. The test changes its
// address, and adds hooks that name a client's worker and hold a worker while it starts or stops.
import type { ExecutionContext } from 'ava'
import { randomUUID } from 'node:crypto'
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { io } from 'socket.io-client'
import type { Socket } from 'socket.io-client'
import { readPage } from '../../repository/pages.js'
import { Child, eventually, freePorts, rootPath } from '../../support.js'
import { onUnix } from '../../systems.js'
import { project } from './manual.js'

const HANG_MS = 60_000

const BEFORE_WORKER = `
import { existsSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
async function hold(phase) {
  if (existsSync(phase)) console.log(phase)
  while (existsSync(phase)) await setTimeout(20)
}
await hold('starting')
`
const AFTER_WORKER = `
io.on('connection', (socket) => socket.on('pid', (answer) => answer(process.pid)))
gracefulShutdown(shared, { server: [], cleanup: () => hold('stopping') })
console.log('accepting')
`

async function start(t: ExecutionContext) {
  t.timeout(3 * HANG_MS)
  const [cwd, port] = [project(t), await freePorts(1)]
  for (const name of ['node_modules/socket.io', 'node_modules/@socket.io'])
    symlinkSync(rootPath(name), join(cwd, name))
  const blocks = readPage('docs/guide/libraries.md').split(/```(?:js\n)?/)
  const shown = (name: string): string => blocks.find((code) => code.startsWith(`// ${name}`))!
  const address = `${port}, '127.0.0.1', () => console.log('listening')`
  writeFileSync(join(cwd, 'main.mjs'), shown('main.mjs').replace('8080', address))
  writeFileSync(join(cwd, 'chat.mjs'), BEFORE_WORKER + shown('chat.mjs') + AFTER_WORKER)
  const main = Child.start(t, 'main.mjs', [], { cwd, env: { NODE_ENV: '' } })
  await main.said('listening', HANG_MS)
  await eventually(
    'both accept',
    () => main.lines.filter((line) => line === 'accepting').length === 2,
  )

  const clients: Socket[] = []
  const errors: string[] = []
  function addClient(): void {
    const client = io(`http://127.0.0.1:${port}`, { forceNew: true })
    t.teardown(() => void client.close())
    t.is(client.io.engine.transport.name, 'polling')
    client.on('connect_error', ({ message }) => errors.push(message))
    // The upgrade can reach the primary before the session's id does, and is not tried again.
    client.io.on('open', () => {
      const { engine } = client.io
      engine.once('upgradeError', () => engine.close())
    })
    clients.push(client)
  }
  await eventually(
    'both workers have a client',
    async () => {
      addClient()
      await chat(clients)
      return (await pidsOf(clients)).size === 2
    },
    HANG_MS,
  )
  return { cwd, main, clients, errors, addClient }
}

async function pidsOf(clients: readonly Socket[]): Promise<Set<number>> {
  return new Set(await Promise.all(clients.map((client) => client.emitWithAck('pid'))))
}

/** Resolves when all clients have upgraded, and have received a broadcast. */
async function chat(clients: readonly Socket[]): Promise<void> {
  const hasUpgraded = (client: Socket): boolean =>
    client.connected && client.io.engine.transport.name === 'websocket'
  await eventually('all have upgraded', () => clients.every(hasUpgraded), HANG_MS)
  const [text, heard] = [randomUUID(), new Set<Socket>()]
  for (const client of clients) client.on('said', (said) => said === text && heard.add(client))
  await eventually('all have a broadcast', () => {
    clients[0]!.emit('say', text)
    return heard.size === clients.length
  })
}

onUnix(
  'default clients chat across workers, and avoid one that is starting or stopping',
  async (t) => {
    const { cwd, main, clients, errors, addClient } = await start(t)
    const phases = ['starting', 'stopping']
    for (const phase of phases) writeFileSync(join(cwd, phase), '')
    main.process.kill('SIGHUP')
    for (const phase of phases) {
      await main.said(phase, HANG_MS)
      addClient()
      await chat(clients)
      rmSync(join(cwd, phase))
    }
    await main.said('deployed', HANG_MS)
    await chat(clients)
    t.false(errors.includes('timeout'))
    main.process.kill('SIGTERM')
    t.like(await main.end(), { code: 0 })
  },
)

onUnix(
  'while all workers are dead, clients get an error and no timeout, and then reconnect',
  async (t) => {
    const { cwd, main, clients, addClient } = await start(t)
    writeFileSync(join(cwd, 'starting'), '')
    for (const pid of await pidsOf(clients)) process.kill(pid, 'SIGKILL')
    await eventually(
      'both start',
      () => main.lines.filter((line) => line === 'starting').length === 2,
    )
    addClient()
    const error = await new Promise((resolve) => clients.at(-1)!.once('connect_error', resolve))
    t.like(error, { message: 'xhr poll error' })
    rmSync(join(cwd, 'starting'))
    await chat(clients)
    await main.kill('SIGTERM')
  },
)
