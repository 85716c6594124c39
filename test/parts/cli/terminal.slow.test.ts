// What commands write to a terminal and to a pipe. The tests replace the streams of the process.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { writeBackup } from '../../../lib/cli/commands/backup.js'
import { inspect } from '../../../lib/cli/commands/inspect.js'
import { status, statusOf } from '../../../lib/cli/commands/status.js'
import { top } from '../../../lib/cli/commands/top.js'
import { Failure } from '../../../lib/cli/failure.js'
import { parseJsonArgument } from '../../../lib/cli/json-values.js'
import { Output } from '../../../lib/cli/output.js'
import { join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const timeout = '45s'
const ERASE = '\r\u001b[K'
const SRVR =
  'Zookeeper version: 3.9.1, built on x\nLatency min/avg/max: 0/1/2\nConnections: 4\nOutstanding: 5\nZxid: 0x10\nMode: leader\nNode count: 6\n'

async function written(
  isTTY: boolean,
  act: () => unknown,
): Promise<[stdout: string, stderr: string, result: unknown]> {
  const texts: [string, string] = ['', '']
  const streams = [process.stdout, process.stderr]
  for (const [at, stream] of streams.entries())
    Object.assign(stream, { isTTY, write: (chunk: unknown) => (texts[at] += String(chunk)) })
  try {
    const result = await act()
    return [...texts, result]
  } finally {
    for (const stream of streams)
      for (const name of ['isTTY', 'write']) Reflect.deleteProperty(stream, name)
  }
}

/** Starts a server that answers four-letter words, and returns its address. */
async function answering(
  t: ExecutionContext,
  answer: (socket: Socket, word: string) => unknown,
): Promise<string> {
  const server = createServer((socket) =>
    socket.once('data', (word) => answer(socket, String(word))),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('progress is shown only as text on a terminal, and the next output erases it', async (t) => {
  const act = (isJson: boolean) => (): void => {
    const output = new Output(isJson)
    output.progress('reading', 2, 3)
    output.note('a')
    output.note('b')
    output.progress('reading', 3, 3)
    output.result('\u009b', () => '\u001b\t\r\n\r\u202e')
  }
  t.deepEqual(await written(true, act(false)), [
    '\\u001b\t\r\n\\u000d\\u202e',
    `${ERASE}reading: 66 %${ERASE}vivarium: a\nvivarium: b\n${ERASE}reading: 100 %${ERASE}`,
    undefined,
  ])
  t.deepEqual(await written(false, act(false)), [
    '\u001b\t\r\n\r\u202e',
    'vivarium: a\nvivarium: b\n',
    undefined,
  ])
  t.deepEqual(await written(true, act(true)), [
    '"\\u009b"\n',
    '{"note":"a"}\n{"note":"b"}\n',
    undefined,
  ])
  t.is((await written(true, () => new Output(false).clearScreen()))[0], '\u001b[H\u001b[J')
})

test('a failure is printed with its code once, and as JSON with its number', async (t) => {
  const rows = [
    [false, 'gone', 'vivarium: NO_NODE: gone\n'],
    [false, '/a: NO_NODE', 'vivarium: /a: NO_NODE\n'],
    [true, 'gone', '{"error":{"code":"NO_NODE","errno":-101,"message":"gone"}}\n'],
  ] as const
  for (const [isJson, message, text] of rows) {
    const failure = new Failure(1, 'NO_NODE', message, { errno: -101 })
    t.deepEqual(await written(false, () => new Output(isJson).failure(failure)), [
      '',
      text,
      undefined,
    ])
  }
})

test('`status` reports each kind of answer with its exit code', async (t) => {
  let answer = ''
  const server = await answering(t, (socket, word) =>
    socket.end(word === 'srvr' ? answer : 'zk_version\t3\n'),
  )
  const run = (isJson: boolean, all = false): ReturnType<typeof written> =>
    written(false, () => status({ connect: server, timeout, all }, new Output(isJson)))
  const rows = [
    [SRVR, 'leader 0x10 6 4 0/1/2 3.9.1', '', 0],
    ['Mode: read-only', 'read-only - - - - -', '', 1],
    [
      'It is not currently serving requests',
      'not serving - - - - -',
      ' has no leader: `vivarium status --dir` on its machine shows why',
      1,
    ],
    ['HTTP/1.1 400\nmore', 'unknown - - - - BAD_ANSWER', ': HTTP/1.1 400', 3],
    ['', 'no answer - - - - ECONNRESET', ': the connection was closed without an answer', 3],
  ] as const
  for (const [text, row, note, exitCode] of rows) {
    answer = text
    const [stdout, stderr, code] = await run(false)
    t.is(
      stdout.replaceAll(/ +/g, ' '),
      `SERVER MODE ZXID ZNODES CONNECTIONS LATENCY VERSION\n${server} ${row}\n`,
    )
    t.deepEqual([stderr, code], [note && `vivarium: ${server}${note}\n`, exitCode])
  }
  answer = SRVR
  t.true(
    (await run(false, true))[0]
      .replaceAll(/ +/g, ' ')
      .endsWith(`3.9.1\n\n${server}\nzk_version 3\n`),
  )
  t.deepEqual(JSON.parse((await run(true))[0]), {
    server,
    mode: 'leader',
    zxid: '0x10',
    znodes: 6,
    connections: 4,
    outstanding: 5,
    latency: '0/1/2',
    version: '3.9.1',
    metrics: { zk_version: '3' },
  })
})

test('an answer counts even if the server then resets the connection', async (t) => {
  // Two turns of the event loop let the client, which is in this process, read the answer.
  const name = await answering(t, (socket) =>
    socket.write(SRVR, () => setImmediate(() => setImmediate(() => socket.resetAndDestroy()))),
  )
  t.like(await statusOf({ name, host: '127.0.0.1', port: Number(name.split(':')[1]) }, 45_000), {
    mode: 'leader',
    error: undefined,
  })
})

test('an answer may have 16 MiB, and a server that stays silent is given up', async (t) => {
  let bytes = 0
  const name = await answering(t, (socket, word) => {
    socket.on('error', () => undefined)
    if (bytes > 0) socket.end(word === 'srvr' ? 'Mode: leader\n'.padEnd(bytes, '\t') : 'no')
  })
  const server = { name, host: '127.0.0.1', port: Number(name.split(':')[1]) }
  for (const [size, timeoutMs, error] of [
    [0, 1, { code: 'ETIMEDOUT', message: `${name}: no answer within 1 ms` }],
    [2 ** 24, 45_000, undefined],
    [2 ** 24 + 1, 45_000, { code: 'BAD_ANSWER', message: `${name}: the answer is too long` }],
  ] as const) {
    bytes = size
    const found = await statusOf(server, timeoutMs)
    t.deepEqual([found.error, found.metrics], [error, undefined])
  }
})

test('`top` fails at its start if no answer is that of a server', async (t) => {
  const server = await answering(t, (socket) => socket.end('HTTP/1.1 400'))
  const flags = { connect: `${server},${server}`, timeout, interval: '1ms' }
  await t.throwsAsync(
    written(true, () => top(flags, new Output(false))),
    { code: 'CONNECTION_LOSS', message: `no member answers: ${server}, ${server}` },
  )
})

test('`top` prints once with --once, with --json and into a pipe', async (t) => {
  let [samples, epochs] = [0, 0]
  const connect = await answering(t, (socket, word) => {
    if (word === 'srvr') samples += 1
    // A second refresh would clear the screen, and so end the command.
    socket.end(`Mode: leader\nZxid: 0x${1 + samples * epochs}00000001\nNode count: 6`)
  })
  const run = async (isTTY: boolean, isJson: boolean, isOnce: boolean): Promise<string> => {
    const output = new Output(isJson)
    output.clearScreen = () => {
      throw new Error('it refreshes')
    }
    const [stdout, , code] = await written(isTTY, () =>
      top({ connect, timeout, interval: '1ms', once: isOnce }, output),
    )
    t.is(code, 0)
    return stdout.replaceAll(/ +/g, ' ')
  }
  const text = `writes a second: 0\n\nMEMBER MODE ZXID ZNODES SESSIONS LAG PID\n${connect} leader 0x100000001 6 - - -\n`
  t.deepEqual([await run(true, false, true), await run(false, false, false)], [text, text])
  t.deepEqual(JSON.parse(await run(true, true, false)), {
    writesPerSecond: 0,
    members: [{ member: connect, mode: 'leader', zxid: 2 ** 32 + 1, znodes: 6 }],
  })
  epochs = 1
  t.regex(await run(false, false, false), /^writes a second: unknown\n/)
})

test('`inspect` fails for a running replica, and describes a stopped one', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir, size: 1 })
  t.teardown(() => zk.close())
  const run = (): ReturnType<typeof written> =>
    written(false, () => inspect({ dir, deep: true }, new Output(false)))
  const [held, , heldCode] = await run()
  t.regex(held, /^replica 1: .+\n {2}not read: .+\n$/)
  t.is(heldCode, 1)
  await zk.close()
  const [text, , code] = await run()
  t.is(code, 0)
  const lines = [
    'format \\d+',
    'bytes \\d+ \\+ \\d+ of write-ahead log',
    'cluster \\S+',
    'database \\w+',
    'voters 1',
    'vote yes',
    'incarnation 1',
    'accepted epoch \\d+',
    'current epoch \\d+',
    'votes for 1 \\w+, incarnation 1',
    'closed in good order',
    'log 0x\\w+ … 0x\\w+, \\d+ txns',
    'log bytes \\d+',
  ]
  t.regex(
    text.replaceAll(/ +/g, ' '),
    new RegExp(`^replica 1: .+\n ${lines.join('\n ')}\n\n( .+ ok\n)+$`),
  )
})

test('`backup` shows its progress only on a terminal, and erases it at the end', async (t) => {
  const [dir, target] = [temporaryDirectory(t), temporaryDirectory(t)]
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  const run = () => writeBackup({ dir, timeout }, [`${target}/backup`], new Output(false))
  t.regex((await written(true, run))[1], /^(\r0\.0 MiB written)+\r {15}\r$/)
  t.is((await written(false, run))[1], '')
})

test('a JSON value on standard input is UTF-8, of at most 16 MiB', async (t) => {
  const { stdin } = process
  t.teardown(() => void Object.defineProperty(process, 'stdin', { value: stdin }))
  const parse = (...chunks: Buffer[]): Promise<unknown> => {
    Object.defineProperty(process, 'stdin', { value: chunks, configurable: true })
    return parseJsonArgument('-')
  }
  t.is(await parse(Buffer.from('\ufeff"é"')), 'é')
  await t.throwsAsync(parse(Buffer.of(255)), {
    message: /^standard input is not UTF-8 text/,
  })
  const positions = { secret: 0, '{"on": True}': 7, '{"a":1,}': 7, '[1,': 3, '': 0 }
  for (const [text, position] of Object.entries(positions)) {
    await t.throwsAsync(parse(Buffer.from(text)), {
      message: `the value is not JSON at position ${position}, so nothing was stored`,
    })
  }
  const [blanks, digit] = [Buffer.alloc(2 ** 24 - 1, ' '), Buffer.from('1')]
  t.is(await parse(blanks, digit), 1)
  await t.throwsAsync(parse(blanks, digit, digit), {
    message: 'standard input has more than 16777216 bytes',
  })
})
