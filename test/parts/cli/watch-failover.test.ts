// The zxid from which a watch resumes at another server. Scripted servers force timings that are
// rare with real ones.
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import type { Socket } from 'node:net'
import type { ConnectOptions } from '../jute/one-connection.js'
import type { Flags } from '../../../lib/cli/command.js'
import { Output } from '../../../lib/cli/output.js'
import { watch } from '../../../lib/cli/commands/watch.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'
import { writeNotification } from '../../../lib/shell/jute/replies.js'
import type { RequestFrame } from '../../../lib/shell/jute/requests.js'
import { encodeReply } from '../jute/encode.js'
import { scriptedServer, welcome } from '../gateway/scripted-server.js'

/** Serial, because other tests would block the event loop for longer than these sessions last. */
const test = ava.serial

type Script = (socket: Socket, request: RequestFrame) => void

/** Collects the output of the command for the test. */
class Heard extends Output {
  readonly events: string[] = []

  constructor() {
    super(false)
  }

  override result(_value: unknown, text: () => string): void {
    this.events.push(text())
  }

  override note(): void {
    // The note that the watch is set is ignored.
  }
}

/** Runs `vivarium watch /a` with these servers, until it has printed `count` events. */
async function watched(
  t: ExecutionContext,
  scripts: readonly Script[],
  given: Flags,
): Promise<readonly string[]> {
  const places: ConnectOptions[] = []
  for (const script of scripts) places.push(await scriptedServer(t, script, welcome(600)))
  const connect = places.map(({ host, port }) => `${host}:${port}`).join(',')
  const heard = new Heard()
  t.is(await watch({ connect, ...given }, ['/a'], heard), 0)
  return heard.events
}

function event(path: string, zxid: number): Uint8Array {
  const writer = new JuteWriter()
  writeNotification(writer, { type: 'NodeDataChanged', path, zxid })
  return writer.take()
}

/**
 * Sets the watch at zxid 5 and sends an event with zxid 7. The test decides what happens at the
 * ping that follows.
 */
function firstServer(onPing: Script): Script {
  return (socket, frame) => {
    const { xid, request } = frame
    if (request.kind === 'ping') return onPing(socket, frame)
    if (request.kind !== 'addWatch') return
    socket.write(encodeReply({ xid, zxid: 5, err: 0 }, { kind: 'addWatch', err: 0 }))
    socket.write(event('/a', 7))
  }
}

/**
 * Records from which zxid the client wants events, sends one event more, and ends the session when
 * asked.
 */
function nextServer(since: unknown[]): Script {
  return (socket, { xid, request }) => {
    if (request.kind === 'setWatches2') {
      since.push(request.relativeZxid)
      socket.write(event('/a', 9))
    }
    socket.write(encodeReply({ xid, zxid: 9, err: 0 }))
    if (request.kind === 'closeSession') socket.end()
  }
}

const answerAndDie: Script = (socket, { xid }) => {
  socket.end(encodeReply({ xid, zxid: 7, err: 0 }))
}

test('an event before the last answer is not requested again from the next server', async (t) => {
  const since: unknown[] = []
  const servers = [firstServer(answerAndDie), nextServer(since)]
  t.is((await watched(t, servers, { count: '2' })).length, 2)
  t.deepEqual(since, [7])
})

test('events after the last answer are requested again from the next server', async (t) => {
  const since: unknown[] = []
  const servers = [firstServer((socket) => socket.destroy()), nextServer(since)]
  t.is((await watched(t, servers, { count: '2' })).length, 2)
  t.deepEqual(since, [5])
})

test('answers of a new server before the watch is set do not prove that all events have arrived', async (t) => {
  const since: unknown[] = []
  const next = nextServer(since)
  const credentials: number[] = []
  // The server accepts the credentials only after the client has sent a ping.
  const slow: Script = (socket, frame) => {
    if (frame.request.kind === 'auth') credentials.push(frame.xid)
    else next(socket, frame)
    if (frame.request.kind !== 'ping') return
    for (const xid of credentials.splice(0)) socket.write(encodeReply({ xid, zxid: 0, err: 0 }))
  }
  const first = firstServer(answerAndDie)
  const prompt: Script = (socket, frame) => {
    if (frame.request.kind !== 'auth') return first(socket, frame)
    socket.write(encodeReply({ xid: frame.xid, zxid: 0, err: 0 }))
  }
  t.is((await watched(t, [prompt, slow], { count: '2', auth: ['digest:a:b'] })).length, 2)
  t.deepEqual(since, [7])
})
