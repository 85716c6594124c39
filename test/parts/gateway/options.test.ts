// The options of a gateway: their defaults, their limits, and the messages that refuse them.
import test from 'ava'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { checkOptions, VERSION } from '../../../lib/gateway/options.js'

const SAFE = Number.MAX_SAFE_INTEGER

test('a gateway without options has the defaults of ZooKeeper, on the loopback address', (t) => {
  t.deepEqual(checkOptions(), {
    port: 2181,
    host: '127.0.0.1',
    sharePort: true,
    tls: undefined,
    tickMs: 2000,
    timeoutMsMin: 4000,
    timeoutMsMax: 40_000,
    connectionsPerAddress: 60,
    words: new Set(['srvr', 'isro'] as const),
    frameBytesMax: 0xf_ffff,
    superDigest: undefined,
    saslUsers: undefined,
    requiredAuth: new Set<string>(),
    digestLogins: new Set<string>(),
    enforceQuota: true,
    readOnly: false,
    version: VERSION,
  })
})

test('an address that other machines can reach needs a login or `insecure`', (t) => {
  const saslUsers = { bob: 'pw' }
  for (const host of ['0.0.0.0', '::', '10.0.0.1', 'gateway.test']) {
    for (const open of [{}, { saslUsers }])
      t.throws(() => checkOptions({ host, ...open }), { code: 'INSECURE' })
    for (const allowed of [{ insecure: true }, { saslUsers, requiredAuth: ['digest'] }])
      t.like(checkOptions({ host, ...allowed }), { host })
  }
})

test('each option of a gateway replaces its default', (t) => {
  const same = { port: 65_535, host: '::1', sharePort: false, frameBytesMax: 64, version: 'v' }
  const flags = { superDigest: 'root:ab+/9==', enforceQuota: false, readOnly: true }
  const user = 'u'.repeat(256)
  const checked = checkOptions({
    ...same,
    ...flags,
    tickTime: 1,
    minSessionTimeout: 700,
    maxSessionTimeout: 700,
    maxClientConnections: 0,
    whitelist: ['ruok', 'gtmk', 'stmk'],
    saslUsers: { [user]: '' },
    requiredAuth: ['sasl', 'x509'],
  })
  t.deepEqual(checked, {
    ...same,
    ...flags,
    tls: undefined,
    tickMs: 1,
    timeoutMsMin: 700,
    timeoutMsMax: 700,
    connectionsPerAddress: 0,
    words: new Set(['srvr', 'isro', 'ruok'] as const),
    saslUsers: new Map([[user, '']]),
    requiredAuth: new Set(['sasl', 'x509']),
    digestLogins: new Set([digestIdentity(user, '').id, flags.superDigest]),
  })
  t.is(
    [...checkOptions({ whitelist: ['*'] }).words].sort().join(' '),
    'conf cons crst dirs dump envi hash isro mntr ruok srst srvr stat wchc wchp wchs',
  )
})

test('the range of session timeouts follows the tick and a raised election timeout', (t) => {
  for (const [options, electionMs, range] of [
    [{ tickTime: 300 }, 3000, [600, 6000]],
    [{ tickTime: 300 }, 6000, [600, 20_000]],
    [{ tickTime: 1 }, 3000, [500, 500]],
    [{ minSessionTimeout: 50_000 }, 3000, [50_000, 50_000]],
    [{ maxSessionTimeout: SAFE }, 3000, [4000, 86_400_000]],
  ] as const) {
    const { timeoutMsMin, timeoutMsMax } = checkOptions(options, electionMs)
    t.deepEqual([timeoutMsMin, timeoutMsMax], [...range])
  }
})

test('a wrong option of a gateway is refused with its name and what is expected', (t) => {
  const digest = 'superDigest must be user:base64(sha1(user:password))'
  const name = 'the name of a user in saslUsers must have 1 to 256 characters'
  const rows: [unknown, string][] = [
    [null, 'options must be an object'],
    [2181, 'options must be an object'],
    [{ prot: 1 }, 'there is no option "prot"'],
    ...[-1, 65_536, 1.5, '1'].map((port): [unknown, string] => [
      { port },
      'port must be an integer from 0 to 65535',
    ]),
    [{ host: '' }, 'host must be a string that is not empty'],
    [{ version: 3 }, 'version must be a string that is not empty'],
    [{ sharePort: 1 }, 'sharePort must be true or false'],
    [{ enforceQuota: 1 }, 'enforceQuota must be true or false'],
    [{ readOnly: 1 }, 'readOnly must be true or false'],
    [{ tickTime: 0 }, 'tickTime must be an integer from 1 to 86400000'],
    [{ minSessionTimeout: 0 }, `minSessionTimeout must be an integer from 1 to ${SAFE}`],
    [{ maxSessionTimeout: 0 }, `maxSessionTimeout must be an integer from 1 to ${SAFE}`],
    [{ maxSessionTimeout: 3999 }, 'minSessionTimeout must not be above maxSessionTimeout'],
    [{ maxClientConnections: -1 }, `maxClientConnections must be an integer from 0 to ${SAFE}`],
    [{ frameBytesMax: 63 }, 'frameBytesMax must be an integer from 64 to 4194304'],
    [{ whitelist: 'srvr' }, 'whitelist must be a list of four-letter words'],
    [{ whitelist: ['nope'] }, `whitelist: "nope" is not one of ZooKeeper's four-letter words`],
    [{ whitelist: [4] }, "whitelist: 4 is not one of ZooKeeper's four-letter words"],
    ...['a:', ':b', 'a:b:c', 'a:b===', 'a:b c', ['a:b']].map((superDigest): [unknown, string] => [
      { superDigest },
      digest,
    ]),
    [{ saslUsers: null }, 'saslUsers must be an object'],
    [{ saslUsers: 'bob' }, 'saslUsers must be an object'],
    [{ saslUsers: { '': 'p' } }, name],
    [{ saslUsers: { ['u'.repeat(257)]: 'p' } }, name],
    [{ saslUsers: { bob: 1 } }, 'the password of "bob" in saslUsers must be a string'],
    [{ requiredAuth: 'ip' }, 'requiredAuth must be a list of schemes'],
    [{ requiredAuth: ['sasl'] }, "requiredAuth contains 'sasl', so saslUsers must be set"],
    [{ requiredAuth: ['digest'] }, "requiredAuth contains 'digest', so saslUsers must be set"],
    [{ requiredAuth: ['ip'] }, 'requiredAuth: "ip" is not one of digest, sasl, x509'],
    [{ insecure: 'no' }, 'insecure must be true or false'],
  ]
  for (const [options, message] of rows)
    t.throws(() => checkOptions(options as never), {
      name: 'TypeError',
      code: 'BAD_ARGUMENTS',
      message,
    })
})
