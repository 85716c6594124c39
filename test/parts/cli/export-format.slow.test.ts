// The file for `vivarium import`, in the forms in which people save it, and in wrong ones.
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Failure } from '../../../lib/cli/failure.js'
import { parseTree, sequenceAfter } from '../../../lib/cli/migration/export-format.js'
import { mutated } from '../../mutation.js'
import { IS_THOROUGH } from '../../thorough.js'

const LINES = [
  '{"path":"/b/c","data":"käse 🧀","version":3,"quota":{"hardCount":5,"enforced":true}}',
  '{"path":"/b","ttl":5,"acl":["ip:10.0.0.0/8:r","sasl:a\\nb:"],"aclVersion":1,"sequence":9}',
  '{"path":"/d","base64":"/wA=","container":true}',
]

function cutAt(bytes: Buffer, size: number): Buffer[] {
  const count = Math.ceil(bytes.length / size)
  return Array.from({ length: count }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
}

test('a file contains the same znodes in each text encoding, with each kind of line end, and with blank lines', async (t) => {
  const clean = await parseTree('f', [Buffer.from(LINES.join('\n'))])
  t.like(clean, [
    { location: 'f:1', path: '/b/c', data: Buffer.from('käse 🧀'), retention: 0, version: 3 },
    { location: 'f:2', path: '/b', data: undefined, retention: 5, aclVersion: 1, sequence: 9 },
    { location: 'f:3', path: '/d', data: Buffer.of(0xff, 0), retention: -1 },
  ])
  t.deepEqual(clean[1]?.acl, [
    { perms: 1, scheme: 'ip', id: '10.0.0.0/8' },
    { perms: 0, scheme: 'sasl', id: 'a\nb' },
  ])
  for (const end of ['\r\n', '\r', ' \t\n', '\n\uFEFF']) {
    const text = `\uFEFF${LINES.join(end)}${end}${end}`
    for (const size of [1, 7, 1000])
      t.deepEqual(await parseTree('f', cutAt(Buffer.from(text), size)), clean)
  }
})

test('the names of children suggest a counter only if they look sequential', (t) => {
  t.is(sequenceAfter(['item-0000000004', 'item-0012345678', '0000000007']), 12_345_679)
  t.is(sequenceAfter(['node10000000041']), 42)
  t.is(sequenceAfter(['202001_1234567890096688477', '1700000000', 'n-007']), 0)
})

const BAD: readonly [string, RegExp][] = [
  ['{"path":"/a"', /^f:2: this is not JSON/],
  ['[]', /^f:2: expected an object/],
  ['{"path":"a"}', /^f:2: path "a"/],
  ['{"path":"/first"}', /^f:2: \/first is also in f:1/],
  ['{"path":"/a","date":""}', /^f:2: unknown field "date"/],
  ['{"path":"/a","data":1}', /^f:2: the data must be a string/],
  ['{"path":"/a","data":"\\ud83e"}', /^f:2: "data" has half of a surrogate pair/],
  ['{"path":"/a","base64":"a"}', /^f:2: wrong base64/],
  ['{"path":"/a","data":"","base64":""}', /^f:2: both/],
  ['{"path":"/a","acl":["world:anyone:x"]}', /^f:2: "acl"/],
  ['{"path":"/a","ttl":0}', /^f:2: "ttl"/],
  ['{"path":"/a","ttl":1,"container":true}', /^f:2: a container cannot have a "ttl"/],
  ['{"path":"/a","version":"3"}', /^f:2: "version" must be a whole number .* not "3"/],
  ['{"path":"/a","sequence":-1}', /^f:2: "sequence"/],
  ['{"path":"/a","quota":{"max":1}}', /^f:2: unknown field "max"; expected count/],
  [`{"path":"/a","data":"${'x'.repeat(2 ** 22 + 1)}"}`, /^f:2: .*4194305 bytes/],
  [`{"path":"${'/a'.repeat(1e5)}"}`, /^f:2: path .{1,500}$/],
  [`{"${'k'.repeat(1e5)}":1}`, /^f:2: unknown field .{1,500}$/],
  [`{"path":"/a","acl":["${':'.repeat(1e5)}"]}`, /^f:2: "acl".{1,500}$/],
  ['['.repeat(1e5), /^f:2: the line has more than 10000 values/],
]

test('a wrong line is refused briefly, with its file and number', async (t) => {
  for (const [line, message] of BAD) {
    const bytes = Buffer.from(`{"path":"/first"}\n${line}\n`)
    await t.throwsAsync(parseTree('f', [bytes]), { message, code: 'BAD_DATA' })
  }
  const text = '{"path":"/a"}\n{"path":"/k\u00e4se"}\n'
  const message = /^f:2: the line is not UTF-8/
  await t.throwsAsync(parseTree('f', [Buffer.from(text, 'latin1')]), { message })
  for (const wide of [text, `\uFEFF${text}`]) {
    await t.throwsAsync(parseTree('f', [Buffer.from(wide, 'utf16le')]), {
      message: /^f:1: the line is not UTF-8 .*UTF-16/,
    })
  }
})

test('endless input is refused at its first wrong line, or at the limit of a line', async (t) => {
  function* endless(chunk: Buffer): Generator<Buffer> {
    for (let bytes = 0; bytes < 2 ** 25; bytes += chunk.length) yield chunk
    t.fail('too much was read')
  }
  await t.throwsAsync(parseTree('f', endless(Buffer.alloc(2 ** 16))), { message: /^f:1: .*longer/ })
  await t.throwsAsync(parseTree('f', endless(Buffer.from('y\n'))), { message: /^f:1: .*not JSON/ })
})

test('a changed file gives znodes, or a short message without control characters that names a line', async (t) => {
  const random = new Random(1)
  const text = `\uFEFF${LINES.join('\r\n')}`
  const samples = [Buffer.from(text), Buffer.from(text), Buffer.from(text, 'utf16le')]
  for (let round = 0; round < (IS_THOROUGH ? 200_000 : 500); round++) {
    const bytes = mutated(random, random.pick(samples))
    const [whole, inPieces] = await Promise.all(
      [[bytes], cutAt(bytes, random.range(1, 40))].map((chunks) => {
        return parseTree('f', chunks).catch((error: unknown) => {
          if (!(error instanceof Failure) || error.code !== 'BAD_DATA') throw error
          t.regex(error.message, /^f:\d+: \P{Cc}{1,600}$/u)
          return error.message
        })
      }),
    )
    t.deepEqual(inPieces, whole)
  }
})
