// The results that a client gives for writes that took effect, but whose answers were lost.
import test from 'ava'
import { op } from '../../../lib/client/index.js'
import { ZOOKEEPER_SEQUENCE_LAST } from '../../../lib/core/protocol/sequence.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import type { ScriptedServer } from '../link/scripted-server.js'
import { scripted, statWith } from './scripted.js'

type Answer = Parameters<ScriptedServer['answer']>[0]
/** The operations of each multi, by the zxid at which the server applies it. */
type Writes = Record<number, ReturnType<typeof op.create | typeof op.setData>[]>

/**
 * Sends the writes, and breaks the connection before their answers. On the next connection, the
 * server shows that all took effect, and `read` answers the client's reads of the application's
 * znodes.
 */
async function resultsOfLost(
  { server, client }: Awaited<ReturnType<typeof scripted>>,
  writes: Writes,
  read: (path: string) => Answer,
) {
  const results = Promise.all(Object.values(writes).map((ops) => client.patient.multi(ops)))
  const zxids = Object.keys(writes).map(Number)
  const receipts = new Map<string, Answer>()
  for (const [at, request] of (await server.requests()).entries()) {
    const [, name, version] = /^\[setData (r\d+)@(\d+)/.exec(request)!
    receipts.set(name!, statWith({ version: Number(version) + 1, mzxid: zxids[at]! }))
  }
  const answerTo = (request: string): Answer => {
    const path = request.split(' ')[1]!
    const isFence = request.startsWith('[')
    return isFence
      ? { failsAt: 0, err: WIRE_ERROR.BAD_VERSION }
      : (receipts.get(path) ?? read(path))
  }
  let requests = await server.disconnect()
  while (requests.length > 0) requests = await server.answer(...requests.map(answerTo))
  return (await results).flat()
}

const UNKNOWN = '??????????'
const PARENT_CZXID = 10
const nameOf = (number: number | string): string => `n${String(number).padStart(10, '0')}`
const put = (data = '') => op.create('/q/n', data, { sequential: true })

interface Row {
  readonly name: string
  /** The default is one create at zxid 50. */
  readonly writes?: Writes
  /** The client's previous sequential create, which was answered and got the number 3. */
  readonly previous?: { readonly parent: string; readonly czxid: number }
  /** The czxid of each child that `/q` still has, by its number. Each has the data `b`. */
  readonly children?: Record<number, number>
  /** The number that the next child of `/q` gets. */
  readonly next: number
  readonly expected: readonly (number | typeof UNKNOWN)[]
}

const ROWS: readonly Row[] = [
  {
    name: 'a deleted znode gets the only number after that of the previous create',
    previous: { parent: '/q', czxid: PARENT_CZXID },
    next: 5,
    expected: [4],
  },
  {
    name: 'a previous create under an earlier parent of the same path does not count',
    previous: { parent: '/q', czxid: PARENT_CZXID - 1 },
    next: 5,
    expected: [UNKNOWN],
  },
  {
    name: 'a previous create under another parent does not count',
    previous: { parent: '/p', czxid: PARENT_CZXID },
    next: 5,
    expected: [UNKNOWN],
  },
  {
    name: 'a create that is older than the present parent gets no number',
    writes: { [PARENT_CZXID - 1]: [put()], [PARENT_CZXID]: [put()] },
    next: 1,
    expected: [UNKNOWN, 0],
  },
  {
    name: 'deleted znodes that fill a gap get its numbers in order',
    writes: { 50: [put(), put()], 52: [put()] },
    children: { 3: 49 },
    next: 7,
    expected: [4, 5, 6],
  },
  {
    name: 'a deleted znode gets the number between its siblings, but none of two possible ones',
    writes: { 50: [put()], 52: [put()] },
    children: { 3: 49, 5: 51 },
    next: 8,
    expected: [4, UNKNOWN],
  },
  {
    name: 'a znode that still exists gets its number after one whose number is unknown',
    writes: { 50: [put()], 52: [put()] },
    children: { 3: 49, 6: 52 },
    next: 7,
    expected: [UNKNOWN, 6],
  },
  {
    name: 'the data shows that the remaining znode of a multi is its second',
    writes: { 50: [put('a'), put('b')] },
    children: { 5: 50 },
    next: 9,
    expected: [4, 5],
  },
  {
    name: 'the data shows that the remaining znode of a multi is its first',
    writes: { 50: [put('b'), put('a')] },
    children: { 5: 50 },
    next: 9,
    expected: [5, 6],
  },
  {
    name: 'an older sibling counts more than the data',
    writes: { 50: [put('a'), put('b')] },
    children: { 4: 49, 5: 50 },
    next: 9,
    expected: [5, 6],
  },
  {
    name: 'the next number of the parent counts more than the data',
    writes: { 50: [put('b'), put('a')] },
    children: { 5: 50 },
    next: 6,
    expected: [4, 5],
  },
  {
    name: 'an older sibling whose name only looks sequential does not mislead',
    children: { 4: 50, 7: 49 },
    next: 9,
    expected: [4],
  },
  {
    name: 'a name in the same multi that only looks sequential does not mislead',
    writes: { 50: [put(), op.create(`/q/${nameOf(1)}`)] },
    children: { 1: 50, 4: 50 },
    next: 9,
    expected: [4, 1],
  },
  {
    name: 'a znode is found behind many newer siblings',
    children: Object.fromEntries(Array.from({ length: 200 }, (_, at) => [4 + at, 50 + at])),
    next: 204,
    expected: [4],
  },
  {
    name: 'the last number of Apache ZooKeeper is found, although the parent does not count it',
    children: { [ZOOKEEPER_SEQUENCE_LAST]: 50 },
    next: ZOOKEEPER_SEQUENCE_LAST,
    expected: [ZOOKEEPER_SEQUENCE_LAST],
  },
]

for (const { name, writes = { 50: [put()] }, previous, children = {}, next, expected } of ROWS) {
  test(`after a lost answer, ${name}`, async (t) => {
    const scene = await scripted()
    if (previous !== undefined) {
      const creating = scene.client.patient.create(`${previous.parent}/n`, '', { sequential: true })
      await scene.server.requests()
      const path = `${previous.parent}/${nameOf(3)}`
      const created = { kind: 'create2', path, ...statWith({ czxid: previous.czxid }) }
      await scene.server.answer({ results: [{ kind: 'setData', ...statWith() }, created] })
      await creating
    }
    const names = Object.keys(children).map(nameOf)
    // Each create and each delete of a child raises `cversion`, which has 32 bits.
    const counts = { numChildren: names.length, cversion: (2 * next - names.length) | 0 }
    const results = await resultsOfLost(scene, writes, (path) =>
      path === '/q'
        ? { children: names, ...statWith({ czxid: PARENT_CZXID, ...counts }) }
        : { data: Buffer.from('b'), ...statWith({ czxid: children[Number(path.slice(-10))]! }) },
    )
    t.deepEqual(
      results.map((result) => result.kind === 'create' && result.path),
      expected.map((number) => `/q/${nameOf(number)}`),
    )
  })
}

test('after a lost answer, a create whose parent is deleted gets no number', async (t) => {
  const results = await resultsOfLost(await scripted(), { 50: [put()] }, () => WIRE_ERROR.NO_NODE)
  t.like(results, [{ path: `/q/n${UNKNOWN}` }])
})

test('lost writes to one znode get the versions below the present one, in their order', async (t) => {
  const set = () => op.setData('/a', '')
  const now = () => statWith({ czxid: 50, mzxid: 52, version: 7 })
  t.like(
    await resultsOfLost(await scripted(), { 50: [set()], 52: [set(), set()] }, now),
    [5, 6, 7].map((version) => ({ stat: { version, czxid: 50, dataLength: 0 } })),
  )
})
