// Each option and variable of `open` reaches its deployment. No test opens a connection.
import test from 'ava'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkOpenOptions, deploymentOf } from '../../../lib/open/open-options.js'
import { checkVariableNames } from '../../../lib/open/unknown-variables.js'
import { Variables } from '../../../lib/open/variables.js'
import { temporaryDirectory } from '../../support.js'

type Values = Record<string, string>

const [first, second] = ['tcp://127.0.0.1:1', 'tcp://127.0.0.1:2']
const listed = { id: 1, peers: { 1: first } }
const instance = { discover: '127.0.0.1:1' }
const code = 'BAD_ARGUMENTS'

function deployment(values: Values, options: object = {}): object {
  const entries = Object.entries(values).map(([name, text]) => [`VIVARIUM_${name}`, text] as const)
  checkOpenOptions(options)
  return deploymentOf(options, new Variables(Object.fromEntries(entries)))
}

test('each variable gives its option, unless the program has set that', (t) => {
  const rows: [Values, option: string, value: unknown, given: unknown, others?: object][] = [
    [{ DIR: '" /a "' }, 'dir', '/a', '/b'],
    [{ DIR: '"a"b' }, 'dir', '"a"b', '/b'],
    [{ DIR: 'a"b"' }, 'dir', 'a"b"', '/b'],
    [{ SIZE: '999999999' }, 'size', 999_999_999, 3],
    [{ SECRET: ' "s" ' }, 'secret', ' "s" ', 't'],
    [{ ACCEPT_SECRET: 'a' }, 'acceptSecret', 'a', 'b', { secret: 's' }],
    [{ ARCHIVE: '/a' }, 'archive', '/a', '/b'],
    [{}, 'sessionTimeout', 30_000, 5000],
    [{ LISTEN: second }, 'listen', second, first, listed],
    [{ ID: '9' }, 'id', 9, 8, { peers: listed.peers, observer: true }],
    [{ PEERS: `{" 1 ":" ${second} "}` }, 'peers', { 1: second }, listed.peers, { id: 1 }],
    [{ DISCOVER: 'a:1', SIZE: '1' }, 'discover', 'a:1', 'b:1'],
    [{ VOTERS: '5', SIZE: '2' }, 'size', 5, 7, instance],
    [{ FOUNDERS: '0' }, 'founders', 0, 1, instance],
    [{ FOUNDERS: '2' }, 'founders', 2, 0, instance],
    [{ AUTH: 'a:b' }, 'auth', 'a:b', 'c:d', { connect: 'a' }],
  ]
  for (const name of ['listen', 'advertise', 'name', 'zone'])
    rows.push([{ [name.toUpperCase()]: 'a' }, name, 'a', 'b', instance])
  for (const [values, option, value, given, others] of rows) {
    t.like(deployment(values, others), { options: { [option]: value } })
    t.like(deployment(values, { ...others, [option]: given }), { options: { [option]: given } })
  }
  t.deepEqual(
    [' t ', ' '].map((VIVARIUM_TOKEN) => new Variables({ VIVARIUM_TOKEN }).token()),
    ['t', undefined],
  )
})

test('clients, threads and members get their own options', (t) => {
  const options = {
    sessionTimeout: 1,
    signal: AbortSignal.abort(),
    tls: { ca: 'a' },
    auth: 'a:b',
    maxRequestBytes: 2,
  }
  t.deepEqual(deployment({}, { connect: 'a', ...options }), {
    kind: 'client',
    servers: 'a',
    options: { ...options, resume: true },
  })
  t.deepEqual(deployment({ AUTH: 'a:b' }, { port: 'p', timeout: 1 }), {
    kind: 'thread',
    options: { port: 'p', resume: true },
    auth: 'a:b',
  })
  const TLS = temporaryDirectory(t)
  const tls = { ca: join(TLS, 'ca.crt'), cert: join(TLS, 'tls.crt'), key: join(TLS, 'tls.key') }
  t.throws(() => deployment({ TLS, CONNECT: 'a' }), { code, message: /with ca\.crt/ })
  for (const path of Object.values(tls)) {
    t.throws(() => deployment({ TLS }), {
      code,
      message: (text) => text.endsWith(`${path} cannot be found`),
    })
    writeFileSync(path, '')
  }
  t.like(deployment({ TLS }), { options: { tls } })
})

test('a near miss or a contradiction is refused with the name of its source', (t) => {
  const rows: [Values, object, RegExp][] = [
    [{}, { onError: 1 }, /^option 'onError' must be a function/],
    [{}, { session: 1 }, /^option 'session' must be a session, not 1$/],
    [{}, { ...listed, size: 1 }, /^option 'size' is for one directory, but option 'peers' lists/],
    [{ SIZE: '3' }, instance, /^VIVARIUM_SIZE is for one directory.* VIVARIUM_VOTERS$/],
    [{ AUTH: 'a' }, {}, /expected 'user:password', but it has no colon$/],
    [
      { PEERS: JSON.stringify({ 1: first, 2: second, 3: second }) },
      {},
      /two members have the address ".*:2"$/,
    ],
  ]
  for (const SIZE of ['0', '+1', '1.0', '1000000000'])
    rows.push([{ SIZE }, {}, /expected a whole number from 1 on, not "/])
  for (const PEERS of ['{}', `["${first}"]`, `{"1":"${first}","2":2}`])
    rows.push([{ PEERS }, {}, /expected JSON such as \{"1":"tcp:/])
  const names = ['dir', 'discover', 'size', 'id', 'listen', 'peers']
  for (const name of [...names, 'observer', 'port'])
    rows.push([
      {},
      { connect: 'a', [name]: 1 },
      new RegExp(`^option 'connect' .* but option '${name}' makes it a replica`),
    ])
  for (const name of names.map((each) => each.toUpperCase()))
    rows.push([
      { CONNECT: 'a', [name]: '1' },
      {},
      new RegExp(`but VIVARIUM_${name} makes it a replica`),
    ])
  for (const [values, options, message] of rows)
    t.throws(() => deployment(values, options), { code, message })
})

test('an error of join names the variables behind its options, also in its stack', (t) => {
  const variables = new Variables({ VIVARIUM_ID: '1', VIVARIUM_VOTERS: '3' })
  const explained = (message: string): Error => variables.explain(new Error(message)) as Error
  t.is(explained("'id' 'size'").message, "'id' 'size'")
  variables.id()
  variables.voters()
  t.is(explained("'idle'").message, "'idle'")
  const { message, stack } = explained("'id' 'size' $$")
  t.is(
    message,
    "'id' 'size' $$ (option 'id' comes from VIVARIUM_ID; option 'size' comes from VIVARIUM_VOTERS)",
  )
  t.true(stack?.includes(message))
  for (const reason of [null, Object.freeze(new Error('frozen'))])
    t.is(variables.explain(reason), reason)
})

test('a client refuses an archive, unless that belongs to a replica of the same process', (t) => {
  for (const [values, options, message] of [
    [{ CONNECT: 'a', ARCHIVE: '/a' }, {}, /^VIVARIUM_ARCHIVE has no effect in a client/],
    [{ ARCHIVE: '/a' }, { connect: 'a' }, /^VIVARIUM_ARCHIVE has no effect in a client/],
    [{ CONNECT: 'a' }, { archive: '/a' }, /^option 'archive' has no effect in a client/],
  ] as const)
    t.throws(() => deployment(values, options), { code, message })
  t.like(deployment({ DIR: '/d', ARCHIVE: '/a' }, { connect: 'a' }), { kind: 'client' })
})

test('the refusal of an unknown variable says what is wrong with its name', (t) => {
  const rows: [name: string, value: string, RegExp][] = [
    ['\ufeffVIVARIUM_FOUNDERS', '1', /FOUNDERS: its name begins with the byte order mark/],
    ['export VIVARIUM_FOUNDERS', '1', /FOUNDERS: its name has further characters/],
    ['VIVARIUM_SECRET: hidden', '1', /^(?!.*hidden).*SECRET: its name has further characters/],
    ['vivarium_founders', '1', /founders: its name must be in capitals$/],
    ['VIVARIUM_ZONES', '1', /ZONES: expected VIVARIUM_ and one of ACCEPT_SECRET, ADVERTISE, /],
    ['VIVARUIM_DIR', '/a', /VIVARUIM_DIR: expected/],
    ['VIVERIUM_DIR', '/a', /VIVERIUM_DIR: expected/],
    ['VIVARIUM_VERSION', '1', /Give a variable of your own another prefix$/],
    ['VIVARIUM_PORT', '2181', /VIVARIUM_PORT: expected/],
    ['VIVARIUM_A_PORT', 'A_PORT=tcp:', /^unknown variable VIVARIUM_A_PORT:/],
  ]
  for (const [name, value, message] of rows)
    t.throws(() => checkVariableNames({ [name]: value }), { code, message })
})

test('a replica without discovery refuses each variable for instances', (t) => {
  for (const name of ['ADVERTISE', 'FOUNDERS', 'NAME', 'VOTERS', 'ZONE'])
    t.throws(() => deployment({ [name]: '1' }), {
      code,
      message: `VIVARIUM_${name} has no effect without VIVARIUM_DISCOVER or the option 'discover'`,
    })
})
