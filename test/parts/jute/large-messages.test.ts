/** The pages of a long listing, and the writes that may exceed the limit on requests. */
import test from 'ava'
import {
  ReceivedPages,
  divideIntoPages,
  isRewrite,
  rewriteBytesMax,
} from '../../../lib/shell/jute/large-messages.js'
import { JuteReader } from '../../../lib/shell/jute/reader.js'
import { decodeNotification } from '../../../lib/shell/jute/replies.js'
import { readResults } from '../../../lib/shell/jute/results.js'

/** 64 of these names fill a page. */
const names = (length: number): string[] =>
  Array.from({ length }, (_, index) => `é${index}`.padEnd(1019))

test('a listing above 64 KiB comes in pages, from which the client gets the whole answer', (t) => {
  t.is(divideIntoPages({ kind: 'getChildren', children: names(64) }), undefined)
  t.is(divideIntoPages({ kind: 'create', path: '/a' }), undefined)
  const listing = (count: number) => ({ kind: 'getChildren', children: names(count) }) as const
  const multi = (...counts: number[]) =>
    ({
      kind: 'multiRead',
      results: [{ kind: 'error', err: -101 }, ...counts.map(listing)],
    }) as const
  for (const [body, emptied, nameCount, expected] of [
    [listing(129), listing(0), 129, '0:64 0:64 0:1'],
    [multi(40, 0, 25), multi(0, 0, 0), 65, '1:40 3:25'],
  ] as const) {
    const paged = divideIntoPages(body)!
    t.deepEqual([paged.body, paged.nameCount], [emptied, nameCount])
    const received = new ReceivedPages()
    const pages = Array.from({ [Symbol.iterator]: () => paged.pages }, (page) => {
      received.add(new Uint8Array(page).subarray(4))
      return [20, 24].map((at) => Buffer.from(page).readInt32BE(at)).join(':')
    })
    t.deepEqual([pages.join(' '), received.complete(paged.body)], [expected, body])
  }
})

test('a page with an error or further bytes, and an unknown result or event, are refused', (t) => {
  const afterZxid = (hex: string): Buffer => Buffer.from('00'.repeat(12) + hex, 'hex')
  for (const [read, message] of [
    [() => new ReceivedPages().add(afterZxid('00000001')), 'a page of names has an error code'],
    [
      () => decodeNotification(afterZxid('0000000000000063')),
      'a watch event has the unknown type 99',
    ],
    [
      () => readResults(new JuteReader(Buffer.from('0000000b0000000000', 'hex'))),
      'a multi result has the invalid opcode 11',
    ],
  ] as const)
    t.throws(read, { code: 'BAD_VALUE', message })
  t.throws(() => new ReceivedPages().add(afterZxid('00'.repeat(13))), { code: 'TRAILING_BYTES' })
})

test('only a multi that first sets data on a receipt is a rewrite, and gets 128 KiB more, up to 4 MiB', (t) => {
  const mark = {
    kind: 'setData',
    path: '/vivarium-receipt-a-1',
    data: Buffer.of(),
    version: 0,
  } as const
  t.true(isRewrite({ kind: 'multi', operations: [mark] }))
  t.false(isRewrite(mark))
  t.false(isRewrite({ kind: 'multi', operations: [] }))
  for (const change of [{ data: undefined }, { path: '/a' }, { kind: 'delete' }] as const)
    t.false(isRewrite({ kind: 'multi', operations: [{ ...mark, ...change }, mark] }))
  t.deepEqual([64, 2 ** 22 - 1].map(rewriteBytesMax), [131_136, 2 ** 22])
})
