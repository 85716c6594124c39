// Real processes on Windows, with the faults that it has. `npm run long -- wine` runs these tests
// on Linux.
import type { ExecutionContext } from 'ava'
import { once } from 'node:events'
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import * as http from 'node:http'
import * as net from 'node:net'
import { join as pathOf } from 'node:path'
import { join, open } from 'vivarium'
import { admin } from 'vivarium/admin'
import { connect } from 'vivarium/client'
import { startWorkers } from 'vivarium/cluster'
import { serve } from 'vivarium/gateway'
import { hasLivenessListener } from '../../../lib/shell/directory/liveness-socket.js'
import { pipeAt } from '../../../lib/shell/platform/pipes.js'
import {
  Child,
  eventually,
  freePorts,
  pause,
  programPath,
  rootPath,
  temporaryDirectory,
} from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { onWindows } from '../../systems.js'

const test = onWindows.serial
const KILLS = IS_THOROUGH ? 50 : 4
const PROGRAM = programPath('system/windows/program.js')

const newDirectory = (t: ExecutionContext) => pathOf(temporaryDirectory(t), 'my däta')
const logOf = (dir: string) => readFileSync(`${dir}.log`, 'utf8').trim().split('\n')
const command = (t: ExecutionContext, ...args: string[]) =>
  Child.start(t, rootPath('dist/module/cli.js'), args).end()

async function start(t: ExecutionContext, role: string, path: string, line: string) {
  const child = Child.start(t, PROGRAM, [role, path])
  await child.said(line)
  return child
}

function pipesOf(dir: string): string[] {
  const files = readdirSync(dir).filter((name) => /\.(sock|ask|life)$/.test(name))
  return files.map((name) => pipeAt(pathOf(dir, name)).name)
}

test('the demo holds its claims', async (t) => {
  const { code, stderr } = await Child.start(t, rootPath('dist/examples/cluster.js'), []).end(
    110_000,
  )
  t.is(code, 0, stderr)
})

test(`${KILLS} kills under writes lose nothing, and a lock never has two holders`, async (t) => {
  t.timeout(900_000)
  const dir = newDirectory(t)
  const writers: Child[] = []
  for (let count = 0; count < KILLS + 2; count++) {
    writers.push(await start(t, 'writer', dir, 'has written'))
    t.deepEqual(
      writers.filter(({ isEnded }) => isEnded).map(({ stderr }) => stderr),
      [],
    )
    if (writers.length === 3) await writers.splice(count % 3, 1)[0]!.kill()
  }
  await Promise.all(writers.map((writer) => writer.kill()))
  await using shared = await open(dir)
  await shared.zk.sync()
  const lines = logOf(dir).map((line) => line.split(' '))
  const tokens = lines.map(([, token]) => Number(token))
  t.deepEqual(
    tokens.filter((token, at) => token < tokens[at - 1]!),
    [],
  )
  const written = lines.filter(([what]) => what === 'wrote')
  t.deepEqual(
    written.filter(([, token]) => shared.zk.existsSync(`/${token}`) === null),
    [],
  )
  t.log(`${written.length} writes`)
})

test('a process without the secret gets no byte from any pipe', async (t) => {
  const dir = newDirectory(t)
  await start(t, 'writer', dir, 'has written')
  await eventually('all pipes are there', () => pipesOf(dir).length === 3)
  for (const name of pipesOf(dir)) {
    const socket = net.connect(name).resume()
    await once(socket, 'connect')
    socket.on('error', () => undefined).write('{"ask":"status"}\n{"ask":"backup"}\n'.repeat(9))
    await eventually('it is closed', () => socket.closed)
    t.is(socket.bytesRead, 0)
  }
  t.like(await command(t, 'status', '--dir', dir), { code: 0 })
})

test('a listener on the names of dead pipes gets nothing, and keeps no slot', async (t) => {
  const dir = newDirectory(t)
  const dead = await start(t, 'writer', dir, 'has written')
  const names = pipesOf(dir)
  await dead.kill()
  let receivedBytes = 0
  for (const name of names) {
    const server = net.createServer((socket) =>
      socket.on('data', ({ length }) => (receivedBytes += length)),
    )
    await once(server.listen(name), 'listening')
    t.teardown(() => void server.close())
  }
  await using shared = await open(dir)
  t.is(await shared.lock('turn', () => shared.zk.replica.status().id), 1)
  t.is(receivedBytes, 0)
})

test('a busy pipe is not taken for a dead process', async (t) => {
  const dir = newDirectory(t)
  const blocked = await start(t, 'blocked', dir, 'is open')
  await pause(1000)
  const { name } = pipeAt(pathOf(dir, '1.life'))
  const sockets = Array.from({ length: 6 }, () => net.connect(name).on('error', () => undefined))
  t.teardown(() => sockets.forEach((socket) => socket.destroy()))
  t.true(await hasLivenessListener(dir, 1))
  t.true(
    sockets.some(({ connecting }) => connecting),
    'the pipe is busy',
  )
  await blocked.kill()
  t.false(await hasLivenessListener(dir, 1))
})

test('starts, backups and shutdowns tolerate a virus scanner', async (t) => {
  const dir = temporaryDirectory(t)
  await start(t, 'scanner', dir, 'scans')
  for (let round = 1; round <= 10; round++) {
    await using shared = await open({ dir, timeout: Infinity })
    await shared.zk.create('/round', '', { sequential: true })
    t.is(
      shared.zk.getChildrenSync('/').children.filter((name) => name.startsWith('round')).length,
      round,
    )
    t.like(await command(t, 'backup', '--dir', dir, pathOf(dir, 'saved')), { code: 0, stderr: '' })
  }
})

test('a start waits for a lock that has outlasted its process', async (t) => {
  const dir = newDirectory(t)
  await (await start(t, 'writer', dir, 'has written')).kill()
  await start(t, 'lateLock', pathOf(dir, '1.lock'), 'locks')
  await using shared = await open(dir)
  t.is(shared.zk.replica.status().id, 1)
})

test('a worker finishes its job although there is no SIGTERM', async (t) => {
  const dir = newDirectory(t)
  const workers = await startWorkers({ exec: PROGRAM, args: ['worker', dir], workers: 1 })
  await eventually('the job has begun', () => existsSync(`${dir}.log`))
  await workers.close()
  t.deepEqual(logOf(dir), ['begun', 'done'])
})

test('members over TCP serve a client, the console and the command', async (t) => {
  const port = await freePorts(3)
  const peers = { 1: `tcp://127.0.0.1:${port}`, 2: `tcp://127.0.0.1:${port + 1}` }
  const dirs = [newDirectory(t), newDirectory(t)]
  const members = await Promise.all(
    dirs.map((dir, at) =>
      join({
        dir,
        id: at + 1,
        listen: Object.values(peers)[at]!,
        peers,
        secret: 'a secret of the test',
      }),
    ),
  )
  for (const member of members) t.teardown(() => member.close())
  const gateway = await serve(members[0]!.replica, { port: 0 })
  t.teardown(() => gateway.close())
  await using client = await connect(`127.0.0.1:${gateway.port}`)
  await client.create('/greeting', 'hello')
  await members[1]!.sync()
  t.regex((await command(t, 'get', '--dir', dirs[1]!, '/greeting')).stdout, /hello/)
  const server = http.createServer(admin(members[1]!)).listen(port + 2, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const token = (await command(t, 'console', '--dir', dirs[1]!)).stdout.split('=')[1]!.trim()
  const headers = { authorization: `Bearer ${token}` }
  for (const path of ['/', '/api/recipes', '/metrics'])
    t.is((await fetch(`http://127.0.0.1:${port + 2}${path}`, { headers })).status, 200, path)
})

test('what Windows lacks is refused by name', async (t) => {
  const dir = temporaryDirectory(t)
  await t.throwsAsync(join({ dir, id: 1, listen: 'unix:/one', peers: { 1: 'unix:/one' } }), {
    code: 'BAD_ARGUMENTS',
    message: /no Unix sockets on Windows/,
  })
  t.regex((await command(t, 'lock', '--dir', dir, '/a', '--', 'cmd')).stderr, /no process groups/)
})
