// How `reload`, `scale` and `workers` deal with a primary that is silent, old or still starting.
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
const OLD =
  'a running vivarium start is of version 0.6.0, which lacks workers, --name and --drain-timeout. A reload does not upgrade it, but a restart of the service does'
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

const old: Script = ({ command }) => (command === 'workers' ? { error: {} } : RESULT)
const named =
  (name: string, isStarting = false): Script =>
  ({ command }) =>
    command === 'workers' ? { listing: { name, workers: [], isStarting } } : RESULT

test('a silent primary is given up after --timeout, with the risk of a late reload', async (t) => {
  const { dir, asked, stage } = await primaries(t, () => undefined)
  for (const [command, risk] of [
    [listWorkers, ''],
    [reload, '. If it is suspended, it will still carry out the command'],
  ] as const) {
    stage.begin((output) => command({ dir }, output))
    await stage.until(() => asked.pop())
    await stage.advance(5000)
    t.deepEqual(await stage.output(), [
      `3 CONNECTION_LOSS: vivarium start has not answered within 5000 ms${risk}`,
    ])
  }
})

test('a primary of 0.6.0 gets no flag that it would ignore, and hides no other', async (t) => {
  const { dir, asked, stage } = await primaries(t, old, named('app'))
  const deployed = 'deployed /p to 1 worker\n'
  for (const [flags, reloads, ...printed] of [
    [{}, 2, deployed, deployed, '0'],
    [{ 'drain-timeout': '1s' }, 0, `1 FAILED: ${OLD}`],
    [{ name: 'app' }, 1, `vivarium: skips a program: ${OLD}\n`, deployed, '0'],
    [{ name: 'other' }, 0, `1 FAILED: ${OLD}`],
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
    stage.begin((output) => listWorkers({ dir, name, timeout: '200' }, output))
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
  t.deepEqual((await first).value, [1, 2])
  stream.end(' ')
  await t.throwsAsync(messages.next(), { message: 'a message is too long' })
})
