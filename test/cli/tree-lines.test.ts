// The file for `vivarium import`, in the forms in which people save it.
import test from 'ava'
import { parseTree } from '../../lib/cli/tree-lines.js'

const LINES = ['{"path":"/b/c","data":"käse"}', '{"path":"/b","ttl":5,"acl":["ip:10.0.0.0/8:r"]}']

test('a file contains the same znodes in each text encoding, with each kind of line end, and with blank lines', (t) => {
  const clean = parseTree('f', Buffer.from(LINES.join('\n')))
  t.deepEqual(
    clean.map(({ path, data, retention }) => [path, data?.toString(), retention]),
    [
      ['/b', undefined, 5],
      ['/b/c', 'käse', 0],
    ],
  )
  t.deepEqual(clean[0]?.acl, [{ perms: 1, scheme: 'ip', id: '10.0.0.0/8' }])
  const windows = `\uFEFF${LINES.join('\r\n')}\r\n\r\n`
  for (const bytes of [Buffer.from(windows), Buffer.from(windows, 'utf16le')]) {
    t.deepEqual(parseTree('f', bytes), clean)
  }
})

const BAD: readonly [string, RegExp][] = [
  ['{"path":"/a"', /^f:2: this is not JSON/],
  ['[]', /^f:2: expected an object/],
  ['{"path":"a"}', /^f:2: path "a"/],
  ['{"path":"/first"}', /^f:2: \/first is also in f:1/],
  ['{"path":"/a","date":""}', /^f:2: unknown field "date"/],
  ['{"path":"/a","data":1}', /^f:2: the data must be a string/],
  ['{"path":"/a","base64":"a"}', /^f:2: wrong base64/],
  ['{"path":"/a","data":"","base64":""}', /^f:2: both/],
  ['{"path":"/a","acl":["world:anyone:x"]}', /^f:2: "acl"/],
  ['{"path":"/a","ttl":0}', /^f:2: "ttl"/],
  ['{"path":"/a","ttl":1,"container":true}', /^f:2: a container cannot have a "ttl"/],
  [`{"path":"/a","data":"${'x'.repeat(2 ** 20 + 1)}"}`, /^f:2: .*1048577 bytes/],
]

test('a wrong line is refused with its file and number', (t) => {
  for (const [line, message] of BAD) {
    const bytes = Buffer.from(`{"path":"/first"}\n${line}\n`)
    t.throws(() => parseTree('f', bytes), { message, code: 'BAD_DATA' })
  }
  const latin = Buffer.from('{"path":"/a"}\n{"path":"/k\u00e4se"}\n', 'latin1')
  t.throws(() => parseTree('f', latin), { message: /^f:2: the line is not UTF-8/ })
})
