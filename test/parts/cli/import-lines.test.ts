// The lines that `vivarium import` refuses, and the requests that it builds.
import test from 'ava'
import { parseTree, sequenceAfter } from '../../../lib/cli/migration/export-format.js'
import {
  LARGE_BYTES,
  aclRequests,
  versionRequests,
} from '../../../lib/cli/migration/import-requests.js'
import { sequenceOf } from '../../../lib/cli/migration/subtree.js'
import { linesOf } from '../../../lib/cli/text-lines.js'

test('a wrong line of an export is named with its place and its fault', async (t) => {
  const int32 = 'must be a whole number from -2147483648 to 2147483647, not'
  const natural = 'must be a whole number from 0 to 9007199254740991, not'
  const rows: [fields: object, message: string][] = [
    [{ path: '/' }, '/ is also in f:1'],
    [{ path: {} }, '"path" must be a string, not an object'],
    [
      { size: 1 },
      'unknown field "size"; expected path, data, base64, acl, container, ttl, scaffold, quota, version, aclVersion, sequence, due',
    ],
    [{ data: '', base64: '' }, 'both "data" and "base64"'],
    [{ data: 1 }, 'the data must be a string, not 1'],
    [{ data: '\ud800' }, '"data" has half of a surrogate pair, which is no text: use "base64"'],
    [{ base64: 'YQ' }, 'wrong base64: the field "base64" must be standard base64 with padding'],
    [{ acl: [] }, '"acl" must be a non-empty array'],
    [{ acl: 'a:b:r' }, '"acl" must be a non-empty array'],
    [{ acl: [null] }, '"acl": expected "SCHEME:ID:PERMS", found null'],
    [
      { container: true, ttl: 1 },
      'a container cannot have a "ttl": remove either "container" or "ttl"',
    ],
    [{ scaffold: true, ttl: 1 }, '"scaffold" excludes "container" and "ttl"'],
    [{ scaffold: true, container: true }, '"scaffold" excludes "container" and "ttl"'],
    [{ container: 'x'.repeat(200) }, `"container" must be true or false, not "${'x'.repeat(200)}"`],
    [{ scaffold: 'x'.repeat(201) }, `"scaffold" must be true or false, not "${'x'.repeat(200)}…"`],
    [{ version: 2 ** 31 }, `"version" ${int32} 2147483648`],
    [{ aclVersion: -(2 ** 31) - 1 }, `"aclVersion" ${int32} -2147483649`],
    [{ sequence: 0.5 }, `"sequence" ${natural} 0.5`],
    [{ due: '1' }, `"due" ${natural} "1"`],
    [{ quota: [] }, 'expected an object in braces, found an array'],
    [{ quota: { enforced: 1 } }, '"enforced" must be true or false, not 1'],
    [{ quota: null }, 'expected an object in braces, found null'],
    [{ quota: { hardBytes: -1 } }, `"hardBytes" ${natural} -1`],
    [
      { quota: { x: 1 } },
      'unknown field "x"; expected count, bytes, hardCount, hardBytes, reserve, enforced',
    ],
    [
      { acl: Array.from({ length: 10_000 }, () => 0) },
      'the line has more than 10000 values; expected one znode',
    ],
  ]
  for (const [fields, message] of rows) {
    const text = `{"path":"/"}\r\n\n${JSON.stringify({ path: '/a', ...fields })}`
    await t.throwsAsync(parseTree('f', [Buffer.from(text)]), {
      code: 'BAD_DATA',
      message: `f:3: ${message}`,
    })
  }
  const limits = { version: 2 ** 31 - 1, aclVersion: -(2 ** 31), sequence: 0, due: 0 }
  const line = JSON.stringify({ path: '/', data: ',"'.repeat(30_000), ...limits })
  t.like(await parseTree('f', [Buffer.from(line)]), [limits])
})

test('lines are the same wherever the input is cut', async (t) => {
  const read = async (bytes: Buffer, bytesMax = 99): Promise<string[]> => {
    const found = []
    for await (const line of linesOf(
      Array.from(bytes, (byte) => Buffer.of(byte)),
      bytesMax,
    ))
      found.push('text' in line ? line.text : line.problem)
    return found
  }
  const text = '\ufeffa\r\n😀\r\rb\n\nc'
  t.deepEqual(await read(Buffer.from(text)), ['a', '😀', '', 'b', '', 'c'])
  t.deepEqual(await read(Buffer.from('ab\nabc\na'), 2), ['ab', 'the line is longer than 2 bytes'])
  t.deepEqual(await read(Buffer.from('a')), ['a'])
  for (const bytes of [
    Buffer.of(255),
    Buffer.of(0),
    Buffer.of(255, 254, 97),
    Buffer.of(255, 254, 0, 0xdc),
  ])
    t.deepEqual(await read(bytes), [
      'the line is not UTF-8 text. If it is in UTF-16 or Latin-1, save it as UTF-8',
    ])
})

test('counters are raised by writes that show no other data or ACL', (t) => {
  const set = (data: Uint8Array | undefined, version: number): object => ({
    kind: 'setData',
    path: '/a',
    data,
    version,
  })
  const data = Buffer.from('x')
  t.deepEqual([...versionRequests('/a', data, 4, 1)()], [set(data, 4)])
  t.deepEqual(
    [...versionRequests('/a', data, 2 ** 31 - 2, 3)()],
    [
      {
        kind: 'multi',
        operations: [
          set(undefined, 2 ** 31 - 2),
          set(undefined, 2 ** 31 - 1),
          set(data, -(2 ** 31)),
        ],
      },
    ],
  )
  const kinds = (bytes: number): string[] =>
    Array.from(versionRequests('/a', Buffer.alloc(bytes), 0, 2)(), ({ kind }) => kind)
  t.deepEqual([kinds(LARGE_BYTES), kinds(LARGE_BYTES + 1)], [['multi'], ['setData', 'setData']])
  const [before, acl] = [[{ scheme: 'a', id: '', perms: 31 }], [{ scheme: 'b', id: '', perms: 1 }]]
  t.deepEqual(
    [...aclRequests('/a', before, acl, 5, 2)()],
    [
      { kind: 'setACL', path: '/a', acl: before, version: 5 },
      { kind: 'setACL', path: '/a', acl, version: 6 },
    ],
  )
  t.deepEqual(
    [
      [0, 0],
      [5, 1],
      [-1, 1],
      [-(2 ** 31), 0],
    ].map(([cversion, numChildren]) => sequenceOf({ cversion, numChildren } as never)),
    [0, 3, 0, 2 ** 30],
  )
  t.deepEqual(
    [
      ['a-0000000007', 'a-0000000003'],
      ['10000000007'],
      ['10012345678'],
      ['a-0100000000'],
      ['0000000007x'],
    ].map(sequenceAfter),
    [8, 8, 0, 0, 0],
  )
})

test('an export is read with and without its header, and a newer one is refused', async (t) => {
  const read = (header: string, end = '') =>
    parseTree('f', [Buffer.from(`${header}\n{"path":"/a"}\n${end}`)])
  t.deepEqual(await read('{"exportFormat":2}', '{"exportEnd":true}'), await read(''))
  await t.throwsAsync(read('{"exportFormat":3}'), { code: 'NEWER_FORMAT', message: /^f:1: / })
  await t.throwsAsync(read('{"exportFormat":"2"}'), { code: 'BAD_DATA' })
})

test('an export that is cut at any byte is refused, also before another one', async (t) => {
  const text = '{"exportFormat":2}\n{"path":"/"}\n{"path":"/a"}\n{"exportEnd":true}'
  const read = (file: string) => parseTree('f', [Buffer.from(file)])
  const other = '{"exportFormat":2}\n{"path":"/b"}\n{"exportEnd":true}'
  t.is((await read(`${text}\n${other}`)).length, 3)
  for (let at = 0; at < text.length; at++) {
    await t.throwsAsync(read(text.slice(0, at)), { code: 'BAD_DATA' })
    if (at === 0) continue
    await t.throwsAsync(read(text.slice(at)), { code: 'BAD_DATA' })
    await t.throwsAsync(read(`${text.slice(0, at)}\n${other}`), { code: 'BAD_DATA' })
  }
})
