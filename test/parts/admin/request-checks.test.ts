// Which requests the handler accepts, the whole text of each refusal, and the routes of a client.
import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import test from 'ava'
import { clientPages } from '../../../lib/admin/client-pages.js'
import { pageFile } from '../../../lib/admin/console/page-files.js'
import { Query } from '../../../lib/admin/console/query.js'
import { dataPattern, pathMatcher } from '../../../lib/admin/console/text-match.js'
import { bodyOf } from '../../../lib/admin/console/znode-writes.js'
import { refusedClient, refusedMethod, refusedWrite } from '../../../lib/admin/guard.js'
import { candidatesOf } from '../../../lib/admin/shown-text.js'

function requestOf(headers: object): IncomingMessage {
  return { method: 'PUT', headers } as never
}

test('a missing token, a wrong method and a write of another site each get their reason', (t) => {
  for (const headers of [{ authorization: 'bearer  key' }, { 'x-vivarium-token': 'key' }])
    t.is(
      refusedClient(requestOf(headers), () => 'key\n'),
      undefined,
    )
  for (const authorization of [undefined, 'key', 'Not Bearer key', 'Bearer keys'])
    t.deepEqual(
      refusedClient(requestOf({ authorization }), () => 'key'),
      {
        status: 401,
        body: 'send the token as Authorization: Bearer …\n',
      },
    )
  t.deepEqual(
    refusedClient(requestOf({ 'x-vivarium-token': '' }), () => 'key'),
    {
      status: 403,
      type: 'application/json; charset=utf-8',
      body: '{"error":"BAD_TOKEN","message":"x-vivarium-token does not have the token"}\n',
    },
  )
  for (const [allow, why] of [
    ['GET, HEAD', 'this path is read-only'],
    ['POST, DELETE', 'use POST, DELETE'],
  ] as const)
    t.deepEqual(refusedMethod(requestOf({}), allow.split(', ')), {
      status: 405,
      body: `PUT is not supported: ${why}\n`,
      headers: { allow },
    })
  const other = 'a page of another site may not write'
  const rows: [headers: object, reason?: string][] = [
    [{}],
    [{ 'sec-fetch-site': 'same-origin' }],
    [{ 'sec-fetch-site': 'same-site', 'x-vivarium-token': 'key' }, other],
    [{ 'x-vivarium-write': undefined }, 'a write needs the header x-vivarium-write: 1'],
  ]
  for (const [headers, reason] of rows)
    t.deepEqual<unknown, unknown>(
      refusedWrite(requestOf({ 'x-vivarium-write': '1', ...headers })),
      reason && { status: 403, body: `${reason}\n` },
    )
})

test('the page may load only from its own server', (t) => {
  t.deepEqual(pageFile('/')?.headers, {
    'content-security-policy':
      "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
    'cross-origin-opener-policy': 'same-origin',
    'cross-origin-resource-policy': 'same-origin',
    'referrer-policy': 'no-referrer',
  })
  t.deepEqual(
    ['/', '/page/style.css', '/page/main.js', '/page/'].map((path) => pageFile(path)?.type),
    [...['html', 'css', 'javascript'].map((type) => `text/${type}; charset=utf-8`), undefined],
  )
})

test('a parameter is accepted up to its limits, and refused with them', (t) => {
  const query = (text: string): Query => new Query(`/?${text}`, ['a', 'b'])
  t.deepEqual(
    ['', 'a=-1', 'a=10'].map((text) => query(text).integer('a', 5, -1, 10)),
    [5, -1, 10],
  )
  t.deepEqual(
    ['', 'a=x'].map((text) => query(text).choice('a', ['x', 'y'], 'y')),
    ['y', 'x'],
  )
  const rows: (readonly [() => unknown, string])[] = [
    [() => query('c=1'), 'unknown parameter "c"; allowed parameters: a, b'],
    [() => new Query('?c', []), 'unknown parameter "c"; allowed parameters: none'],
    [() => query('').choice('a', ['x']), "the parameter 'a' is missing"],
    [
      () => query('a=').choice('a', ['x', 'y'], 'y'),
      `the parameter 'a' must be one of x, y, not ""`,
    ],
    ...['-2', '11', '', '1.0', '0x1'].map(
      (text) =>
        [
          () => query(`a=${text}`).integer('a', 5, -1, 10),
          `the parameter 'a' must be an integer from -1 to 10, not "${text}"`,
        ] as const,
    ),
  ]
  for (const [act, message] of rows) t.throws(act, { code: 'BAD_ARGUMENTS', message })
})

test('a body is read up to its limit, and one that a parser has consumed is refused', async (t) => {
  const read = async (fields: object, ...chunks: string[]): Promise<string> => {
    const stream = Readable.from(chunks.map((chunk) => Buffer.from(chunk)))
    const request = { headers: {}, iterator: stream.iterator.bind(stream), ...fields }
    return String(await bodyOf(request as never, undefined, 3))
  }
  t.is(await read({}, 'ab', 'c'), 'abc')
  await t.throwsAsync(read({}, 'ab', 'cd'), {
    code: 'DATA_TOO_LARGE',
    message: 'the data of a znode must have at most 3 bytes',
  })
  t.is(await read({ readableEnded: true, body: Buffer.from('raw') }), 'raw')
  t.is(await read({ readableEnded: true, headers: { 'content-length': '0' } }), '')
  for (const headers of [{ 'content-length': '1' }, {}])
    await t.throwsAsync(read({ readableEnded: true, body: {}, headers }), {
      code: 'BAD_ARGUMENTS',
      message:
        'the request body was already read by a body parser; send it as application/octet-stream',
    })
})

test('the health checks of a client follow its state, and it has no console', async (t) => {
  const [noServer, draining] = [
    'this client reaches no server that has a leader',
    'this process is shutting down',
  ]
  const rows = [
    [{ state: 'connected' }, 'ok', 'ok', 'ok'],
    [{ state: 'suspended' }, 'ok', noServer, 'ok'],
    [{ state: 'suspended', draining: true }, 'ok', draining, draining],
    [{ state: 'connected', draining: true }, 'ok', draining, draining],
    [{ state: 'closed', endReason: new Error('why') }, 'ok', 'why', 'why'],
    [{ state: 'failed', endReason: new Error('why') }, 'why', 'why', 'why'],
  ] as const
  const request = requestOf({})
  for (const [session, ...reasons] of rows) {
    const pages = clientPages(
      { id: 7, scope: { prefix: '' }, ...session } as never,
      () => undefined,
    )
    pages.close()
    t.deepEqual(
      ['/livez', '/readyz', '/servingz'].map((path) => pages.open[path]?.(request)),
      reasons.map((reason) => ({ status: reason === 'ok' ? 200 : 503, body: `${reason}\n` })),
    )
    t.deepEqual(pages.guarded['/status']?.(request), {
      status: 200,
      type: 'application/json; charset=utf-8',
      body: `{\n  "role": "client",\n  "state": "${session.state}",\n  "session": "7"\n}\n`,
    })
    t.deepEqual(
      ['/', '/api/znode'].map((path) => pages.console(path, request)),
      [
        { status: 404, body: 'this process is a client, and only a replica has the console\n' },
        undefined,
      ],
    )
    if (session.state === 'connected') continue
    const { body } = await pages.open['/metrics']!(request)
    t.deepEqual(String(body).match(/^vivarium_(established|queue|schedule).*/gm), [
      'vivarium_established 0',
    ])
  }
})

test('a pasted text finds what it was displayed for', (t) => {
  const texts = {
    a: [],
    'a\\nb': ['a\nb'],
    '\\u001b': ['\u001b'],
    '\\u0041': [],
    '" a"': [' a'],
    '"a "': ['a '],
    '""': [''],
    '"a b"': [],
    '"a': [],
  }
  for (const [text, others] of Object.entries(texts))
    t.deepEqual(candidatesOf(text), [text, ...others])
  const paths = [
    ['', '/x', true],
    ['A', '/a', true],
    ['a/b', '/a%2Fb', true],
    ['€', '/%u20AC', true],
    ['ab…', '/abc', true],
    ['a…b', '/ab', false],
    ['…', '/a', false],
  ] as const
  for (const [text, path, expected] of paths) t.is(pathMatcher(text)(path), expected, text)
  const stored = 'Say\n "a.b"'
  for (const data of [stored, JSON.stringify(stored), JSON.stringify(JSON.stringify(stored))])
    t.regex(data, dataPattern('say "a.b"'))
  t.notRegex('say "axb"', dataPattern('say "a.b"'))
})
