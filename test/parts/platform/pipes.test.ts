// The proofs at the start of a pipe. They work on any stream, so these tests use TCP on every
// system.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { createPipe, pipeAt } from '../../../lib/shell/platform/pipes.js'
import { eventually, temporaryDirectory } from '../../support.js'

async function connected(t: ExecutionContext) {
  const file = join(temporaryDirectory(t), '1.sock')
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const dialled = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [accepted] = (await once(server, 'connection')) as [Socket]
  server.close()
  for (const socket of [dialled, accepted]) {
    socket.on('error', () => undefined)
    t.teardown(() => void socket.destroy())
  }
  return { file, pipe: createPipe(file), dialled, accepted }
}

test('a reader of the file gets a connection that shows no byte of the proofs', async (t) => {
  const { file, pipe, dialled, accepted } = await connected(t)
  pipe.onAccepted(accepted, () => accepted.pipe(accepted))
  pipeAt(file).onDialled(dialled)
  dialled.write('echo')
  t.is(String(await once(dialled, 'data')), 'echo')
})

test('a dialler with another secret gets no byte', async (t) => {
  const { file, pipe, dialled, accepted } = await connected(t)
  pipe.onAccepted(accepted, () => t.fail())
  createPipe(`${file}2`).onDialled(dialled, () => t.fail())
  await eventually('it is closed', () => dialled.closed)
  t.is(dialled.bytesRead, 0)
})

for (const [deed, act] of Object.entries({
  'repeats the seal': (socket: Socket, hello: Buffer) => socket.write(hello.subarray(16)),
  'hangs up': (socket: Socket) => socket.end(),
})) {
  test(`a false listener that ${deed} gets no message`, async (t) => {
    const { file, dialled, accepted } = await connected(t)
    pipeAt(file).onDialled(dialled, () => t.fail())
    dialled.on('data', () => t.fail()).write('a query')
    accepted.on('data', (hello: Buffer) => act(accepted, hello))
    await eventually('it is closed', () => accepted.closed)
    t.is(accepted.bytesRead, 48)
  })
}

test('a silent stranger does not keep a listener open', async (t) => {
  const { pipe, accepted } = await connected(t)
  pipe.onAccepted(accepted, () => t.fail())
  pipe.close()
  t.true(accepted.destroyed)
})

test('the pipe of a dead process is not dialled', (t) => {
  const file = join(temporaryDirectory(t), '1.sock')
  const { name } = createPipe(file)
  t.is(pipeAt(file).name, name)
  writeFileSync(file, readFileSync(file, 'utf8').replace(/\d+\n/, `${2 ** 31 - 4}\n`))
  t.not(pipeAt(file).name, name)
})
