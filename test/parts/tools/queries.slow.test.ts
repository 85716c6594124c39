// What the tools make of each answer, silence or failure of a running replica.
import { FakeProcess, emitterAs, outcomeOf } from '../../fake-process.js'
import { readdirSync, writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { bindDirectory } from '../../../lib/app/tools/backup.js'
import { askDirectory } from '../../../lib/app/tools/directory-members.js'
import { LiveDirectory, QueryClient } from '../../../lib/app/tools/query-client.js'
import { revive } from '../../../lib/app/tools/revive.js'
import { removeSpareDatabases } from '../../../lib/app/tools/spare-databases.js'
import { INSTANCE_FILE } from '../../../lib/shell/directory/instance-file.js'

import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

import { standIn } from './stand-in.js'
import { writeDatabase } from './stopped-database.js'

const STATUS = { ask: 'status' } as const
const HOLDER = '(a process with an unknown pid)'

const lost = (message: string) => ({ code: 'CONNECTION_LOSS', message })

function clientIn(t: ExecutionContext) {
  const [dir, waits] = [temporaryDirectory(t), [] as string[]]
  const socket = emitterAs<Socket>({ write() {}, destroy: () => waits.push('destroyed') })
  const client = new QueryClient(dir, 3, '', socket, { onWait: (what) => void waits.push(what) })
  const receive = (text: string): unknown => socket.emit('data', Buffer.from(text))
  return { client, socket, waits, receive, name: `replica 3 in ${dir}` }
}

test.serial('answers reach their queries in order, wherever their bytes are cut', async (t) => {
  const fake = new FakeProcess(t)
  const { client, receive, name } = clientIn(t)
  const answers = Promise.all([client.ask(STATUS), client.ask(STATUS)])
  const refused = t.throwsAsync(client.ask(STATUS), lost(`${name}: no`))
  for (const text of ['{"a"', ':1}', '\n{"b":2}\n{', '"error":"no"}\n{}\n']) receive(text)
  t.deepEqual<unknown, unknown>(await answers, [{ a: 1 }, { b: 2 }])
  await refused
  t.is(fake.timers.size, 0)
})

test.serial('a wait is reported once after 2 s, and ends 30 s after the last answer', async (t) => {
  const fake = new FakeProcess(t)
  const { client, socket, waits, receive, name } = clientIn(t)
  void client.ask(STATUS)
  await fake.advance(500)
  const second = outcomeOf(client.ask(STATUS))
  t.is(await fake.msUntil(() => waits.length > 0), 1500)
  receive('{}\n')
  t.is(await fake.msUntil(() => second() !== 'pending'), 30_000)
  const reason = `${name}: no answer within 30000 ms ${HOLDER}`
  t.deepEqual([second(), client.silence], [reason, { id: 3, pid: undefined, reason }])
  t.deepEqual(waits, [`an answer of replica 3 ${HOLDER}`, 'destroyed'])
  socket.emit('close')
  await t.throwsAsync(client.ask(STATUS), { message: reason })
})

test.serial('a query fails at once if its connection ends', async (t) => {
  const fake = new FakeProcess(t)
  for (const [event, reason] of [
    ['error', 'reset'],
    ['close', 'the replica has closed the connection'],
  ] as const) {
    const { client, socket, name } = clientIn(t)
    const asking = client.ask(STATUS)
    socket.emit(event, new Error('reset'))
    await t.throwsAsync(asking, lost(`${name}: ${reason}`))
    t.deepEqual([client.silence, fake.timers.size], [undefined, 0])
  }
})

onUnix.serial('a backup has the bytes after the first line, or a reason', async (t) => {
  const dir = temporaryDirectory(t)
  let answer = (socket: Socket): unknown => socket.end('{"backup":true}\nfirst\nsecond')
  const server = await standIn(t, dir, 1, (_, socket) => void answer(socket))
  const clientWith = async (timeout?: number): Promise<QueryClient> => {
    const live = await LiveDirectory.open(dir, { timeout })
    t.teardown(() => live.close())
    return live.replicas[0]!
  }
  const read = async (client: QueryClient): Promise<string> => {
    let text = ''
    for await (const bytes of client.backup()) text += String(Buffer.from(bytes))
    return text
  }
  const [patient, hasty] = [await clientWith(), await clientWith(20)]
  t.is(await read(patient), 'first\nsecond')
  // No single read has the end of so long a line.
  answer = (socket) => socket.end(`${' '.repeat(200_000)}{}\n${'x'.repeat(200_000)}`)
  t.true((await read(patient)) === 'x'.repeat(200_000))
  answer = () => undefined
  const name = `replica 1 in ${dir}`
  await t.throwsAsync(read(hasty), lost(`${name}: no answer within 20 ms ${HOLDER}`))
  server.close()
  await t.throwsAsync(
    read(patient),
    lost(`${name}: the replica has ended before the backup could start`),
  )
})

onUnix.serial('a revival asks by ascending id until one replica agrees', async (t) => {
  const dir = temporaryDirectory(t)
  const a = { refusal: 'a' }
  const answers: Record<number, object> = { 10: { refusal: 'b' }, 2: a, 3: {}, 4: a }
  for (const id of [10, 2, 3, 4])
    await standIn(t, dir, id, ({ ask }) => (ask === 'revive' ? answers[id] : { error: ask }))
  const refusals = ['a', 'it has not understood the request', 'b']
  t.deepEqual(await revive(dir, {}), { id: undefined, refusals })
  answers[4] = answers[10] = { refusal: null }
  t.deepEqual(await revive(dir, {}), { id: 4, refusals: [] })
})

onUnix.serial('an abort ends the wait for the members of a directory', async (t) => {
  const [dir, replica] = [temporaryDirectory(t), {} as never]
  const stop = new AbortController()
  t.deepEqual(await askDirectory(replica, stop.signal), [])
  let current = dir
  bindDirectory(replica, { opened: '', current: () => current })
  await standIn(t, dir, 1, (query) => ({ status: query }))
  await standIn(t, dir, 2, () => ({}))
  t.deepEqual<unknown, unknown>(await askDirectory(replica, stop.signal), [
    { id: 1, status: { ask: 'status', withNote: true } },
    { id: 2, status: undefined },
  ])
  // Without its timers, only the abort can end the wait for this replica.
  void new FakeProcess(t)
  await standIn(t, dir, 3, (): undefined => {
    stop.abort()
  })
  for (const _ of ['aborted meanwhile', 'aborted before'])
    t.deepEqual((await askDirectory(replica, stop.signal))[2], { id: 3, status: undefined })
  current = join(dir, 'moved')
  t.deepEqual(await askDirectory(replica, stop.signal), [])
})

const LAST = 2 ** 32 + 1
const VOTER = { ensemble: { kind: 'shared' }, clusterId: 'c', established: true }

/** Its pauses pass at once, and its timeouts never. */
class HurriedProcess extends FakeProcess {
  override setTimer(run: () => void, ms: number, repeats: boolean): object {
    if (ms < 1000) void this.advance(ms)
    return super.setTimer(run, ms, repeats)
  }
}

/**
 * Replica `id` runs with each status for one attempt, and then with the last. The stopped replica
 * 70,000 has the txn `LAST`.
 */
async function afterRemoval(t: ExecutionContext, id: number, statuses: object[]): Promise<string> {
  const dir = temporaryDirectory(t)
  void new HurriedProcess(t)
  for (const each of [id, 70_000]) writeDatabase(dir, each)
  const base = { ...VOTER, id, voters: [id], state: { zxid: LAST } }
  writeFileSync(join(dir, INSTANCE_FILE), JSON.stringify({ version: 1, id: 1, block: 2 ** 24 }))
  let attempts = 0
  const server = await standIn(t, dir, id, () => ({
    status: { ...base, ...(statuses[attempts - 1] ?? statuses.at(-1)) },
  }))
  server.on('connection', () => (attempts += 1))
  await removeSpareDatabases(dir, 0)
  const files = readdirSync(dir).filter((name) => name.startsWith('70000.db'))
  return `${files.length > 0 ? 'kept' : 'deleted'} after ${attempts}`
}

onUnix.serial('a spare database is deleted once a main replica has its txns', async (t) => {
  const observerOf = (kind: string): object => ({ voters: [], ensemble: { kind } })
  const behind = { state: { zxid: LAST - 1 } }
  const rows: [id: number, statuses: object[], expected: string][] = [
    [1, [{}], 'deleted after 1'],
    [1, [{ voters: [] }, {}], 'deleted after 2'],
    [65_535, [observerOf('listed')], 'deleted after 1'],
    [65_536, [observerOf('listed'), {}], 'deleted after 2'],
    [1, [observerOf('instance')], 'deleted after 1'],
    [2, [observerOf('instance'), {}], 'deleted after 2'],
    [1, [{ state: undefined }, { ...behind, established: false }, {}], 'deleted after 3'],
    [1, [{ established: false }], 'deleted after 1'],
    [1, [behind], 'kept after 1'],
    [1, [{ voters: [1, 70_000] }], 'kept after 1'],
    [1, [{ ensemble: undefined }], 'kept after 1'],
    [1, [{ voters: [] }], 'kept after 101'],
  ]
  for (const [id, statuses, expected] of rows)
    t.is(await afterRemoval(t, id, statuses), expected, JSON.stringify([id, statuses]))
  await t.notThrowsAsync(removeSpareDatabases(join(temporaryDirectory(t), 'missing'), 0))
})
