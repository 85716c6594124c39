// How `reload`, `scale` and `workers` deal with a primary that is silent or still starting.
import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import type { ExecutionContext } from 'ava'
import { Stage } from './stage.js'
import { reload } from '../../../lib/cli/workers/control-client.js'
import { messagesOf, send } from '../../../lib/cli/workers/control-messages.js'
import type { ControlRequest } from '../../../lib/cli/workers/control-messages.js'
import { listWorkers } from '../../../lib/cli/workers/list.js'
import { listenForControl } from '../../../lib/cluster/control-socket.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial
const RESULT = { result: { workers: 1, program: '/p' } }

type Script = (request: ControlRequest) => object | undefined

/** Serves a socket for each script. Returns the directory and the commands that have arrived. */
async function primaries(t: ExecutionContext, ...scripts: Script[]) {
  const dir = temporaryDirectory(t)
  const asked: string[] = []
  const answer = async (socket: Socket, script: Script): Promise<void> => {
    for await (const request of messagesOf<ControlRequest>(socket.unref())) {
      asked.push(request.command)
      const reply = script(request)
      if (reply !== undefined) send(socket, reply)
    }
  }
  for (const script of scripts) {
    const control = await listenForControl(
      dir,
      (socket) => void answer(socket, script).catch(String),
    )
    t.teardown(() => control.close())
  }
  return { dir, asked, stage: new Stage(t) }
}

const named =
  (name: string, isStarting = false): Script =>
  ({ command }) =>
    command === 'workers' ? { listing: { name, workers: [], isStarting } } : RESULT

test('a silent primary is given up after --timeout, with the risk of a late reload', async (t) => {
  const listsOnly: Script = (request) =>
    request.command === 'workers' ? named('a')(request) : undefined
  const scripts = [() => undefined, () => undefined, listsOnly]
  let script: Script
  const { dir, asked, stage } = await primaries(t, (request) => script(request))
  for (const [command, last, risk] of [
    [listWorkers, 'workers', ''],
    [reload, 'workers', ''],
    [reload, 'reload', '. If it is suspended, it will still carry out the command'],
  ] as const) {
    script = scripts.shift()!
    stage.begin((output) => command({ dir }, output))
    await stage.until(() => asked.pop() === last)
    await stage.advance(5000)
    t.deepEqual(await stage.output(), [
      `3 CONNECTION_LOSS: vivarium start has not answered within 5000 ms${risk}`,
    ])
  }
})

test('a primary that lists nothing is not reloaded, and hides no other', async (t) => {
  const refusing: Script = () => ({ error: { code: 'FAILED', message: 'no' } })
  const { dir, asked, stage } = await primaries(t, refusing, named('app'))
  for (const [flags, reloads, ...printed] of [
    [{}, 0, '1 FAILED: no'],
    [{ name: 'app' }, 1, 'vivarium: skips a program: no\n', 'deployed /p to 1 worker\n', '0'],
    [{ name: 'other' }, 0, '1 FAILED: no'],
  ] as const) {
    t.deepEqual(await stage.run((output) => reload({ dir, ...flags }, output)), printed)
    t.is(asked.splice(0).filter((command) => command === 'reload').length, reloads)
  }
})

test('commands wait until --timeout for a name, and for the end of a start', async (t) => {
  const { dir, asked, stage } = await primaries(t, named('a', true), named('b', true))
  const unknown = `3 CONNECTION_LOSS: no program named c runs with the directory ${dir}, only a, b`
  for (const [name, end] of [
    ['c', unknown],
    [undefined, '3 CONNECTION_LOSS: the workers have not started yet'],
  ]) {
    stage.begin((output) => listWorkers({ dir, name, timeout: '200ms' }, output))
    for (const count of [2, 4]) {
      await stage.until(() => asked.length === count && stage.isSleeping)
      await stage.advance(100)
    }
    t.deepEqual([await stage.output(), asked.splice(0).length], [[end], 6])
  }
})

test('`workers` neither waits nor fails for a starting program beside one that runs', async (t) => {
  const { dir, stage } = await primaries(t, named('a', true), named('b'))
  stage.begin((output) => listWorkers({ dir }, output))
  t.deepEqual(await stage.output(), ['0'])
})

test('a message may arrive in pieces, but not without an end', async (t) => {
  const stream = new PassThrough()
  const messages = messagesOf(stream as never)
  const first = messages.next()
  for (const piece of ['[1,', `2]\n${' '.repeat(2 ** 24)}`]) stream.write(piece)
  t.deepEqual<unknown, unknown>((await first).value, [1, 2])
  stream.end(' ')
  await t.throwsAsync(messages.next(), { message: 'a message is too long' })
})
