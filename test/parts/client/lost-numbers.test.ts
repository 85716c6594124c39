// How a client finds the numbers and versions of several writes whose answers were lost.
import test from 'ava'
import { findResults } from '../../../lib/client/session/lost-results.js'
import { ZOOKEEPER_SEQUENCE_LAST } from '../../../lib/core/protocol/sequence.js'
import { statWith } from './scripted.js'

const nameOf = (number: number | string): string => `n${String(number).padStart(10, '0')}`
const put = (text = '') => ({
  kind: 'create',
  path: '/q/n',
  sequential: true,
  data: Buffer.from(text),
})

/** The operations of each write, by its zxid. */
type Writes = Record<number, object[]>

async function resultsOf(
  writes: Writes,
  bodyOf: (kind: string, path: string) => unknown,
  last?: object,
) {
  const send = (
    { kind, path }: { kind: string; path: string },
    receiver: (reply: object) => void,
  ) => receiver({ err: 0, body: bodyOf(kind, path) })
  const link = { isConnected: true, server: { isGateway: false }, sessionId: 1, send }
  const applied = Object.entries(writes).map(([zxid, operations]) => {
    return { operations, stamp: { mzxid: Number(zxid), mtime: 0 } }
  })
  return (await findResults(link as never, applied as never, last as never)).flat()
}

test('lost creates get the numbers that their siblings, their data and earlier creates leave', async (t) => {
  const last = (czxid: number, path = `/q/${nameOf(3)}`) => ({ path, stat: { czxid } })
  const newer = Object.fromEntries(Array.from({ length: 70 }, (_, at) => [at + 5, at + 51]))
  const top = ZOOKEEPER_SEQUENCE_LAST
  // The writes, the czxid of each child that is left, the next number, the numbers to find, and the
  // last answered create. The parent was created at zxid 10, and each child has the data `b`.
  const rows: [Writes, Record<number, number>, number, string, object?][] = [
    [{ 50: [put()] }, {}, 5, '4', last(10)],
    [{ 50: [put()] }, {}, 5, '?', last(9)],
    [{ 50: [put()] }, {}, 5, '?', last(10, `/p/${nameOf(3)}`)],
    [{ 9: [put()], 10: [put()] }, {}, 1, '?,0'],
    [{ 50: [put(), put()], 52: [put()] }, { 3: 49 }, 7, '4,5,6'],
    [{ 50: [put()], 52: [put()] }, { 3: 49, 5: 51 }, 8, '4,?'],
    [{ 50: [put()], 52: [put()] }, { 3: 49, 6: 52 }, 7, '?,6'],
    [{ 50: [put('a'), put('b')] }, { 5: 50 }, 9, '4,5'],
    [{ 50: [put('b'), put('a')] }, { 5: 50 }, 9, '5,6'],
    [{ 50: [put('a'), put('b')] }, { 4: 49, 5: 50 }, 9, '5,6'],
    [{ 50: [put('b'), put('a')] }, { 5: 50 }, 6, '4,5'],
    [{ 50: [put()] }, { 4: 50, 7: 49 }, 9, '4'],
    [
      { 50: [put(), { ...put(), path: `/q/${nameOf(1)}`, sequential: false }] },
      { 1: 50, 4: 50 },
      9,
      '4,1',
    ],
    [{ 50: [put()] }, { 4: 50, ...newer }, 75, '4'],
    [{ 50: [put()] }, { [top]: 50 }, top, `${top}`],
  ]
  for (const [writes, czxids, next, expected, created] of rows) {
    const children = Object.keys(czxids).map(nameOf)
    const counts = { numChildren: children.length, cversion: (2 * next - children.length) | 0 }
    const bodyOf = (kind: string, path: string): object => {
      const stat = path === '/q' ? { czxid: 10, ...counts } : { czxid: czxids[+path.slice(4)]! }
      return { kind, children, data: Buffer.from('b'), ...statWith(stat) }
    }
    const paths = (await resultsOf(writes, bodyOf, created)).map((one) => 'path' in one && one.path)
    t.is(paths.join().replaceAll(/\/q\/n[0?]{0,9}/g, ''), expected)
  }
  t.like(await resultsOf({ 50: [put()] }, () => undefined), [{ path: '/q/n??????????' }])
})

test('lost writes to one znode get the versions below the present one, in their order', async (t) => {
  const set = () => ({ kind: 'setData', path: '/a', version: -1 })
  const now = (kind: string) => ({ kind, ...statWith({ czxid: 50, mzxid: 52, version: 7 }) })
  const results = await resultsOf({ 50: [set()], 52: [set(), set()] }, now)
  t.like(
    results,
    [5, 6, 7].map((version) => ({ stat: { version, czxid: 50, dataLength: 0 } })),
  )
})
