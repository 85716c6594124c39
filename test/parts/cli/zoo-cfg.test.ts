// ZooKeeper's configuration file: Java's property syntax, the lines of servers, and the checks.
import test from 'ava'
import { Failure } from '../../../lib/cli/failure.js'
import { parseProperties } from '../../../lib/cli/serve/properties.js'
import { parseServerLine } from '../../../lib/cli/serve/server-line.js'
import type { ServerLine } from '../../../lib/cli/serve/server-line.js'
import { parseZooCfg } from '../../../lib/cli/serve/zoo-cfg.js'
import type { ZooCfg } from '../../../lib/cli/serve/zoo-cfg.js'

const PROPERTIES: readonly (readonly [string, string, readonly (readonly [string, string])[]])[] = [
  ['an equals sign', 'a=b', [['a', 'b']]],
  ['a colon', 'a:b', [['a', 'b']]],
  ['a blank', 'a b', [['a', 'b']]],
  ['a tab', 'a\tb', [['a', 'b']]],
  ['blanks around the sign', '  a \t= \t b', [['a', 'b']]],
  ['only the first sign counts', 'a==b:c', [['a', '=b:c']]],
  ['a sign after a blank', 'a :b', [['a', 'b']]],
  ['no value', 'a', [['a', '']]],
  ['an empty value', 'a=', [['a', '']]],
  ['blanks at the end of a value stay', 'a=b  ', [['a', 'b  ']]],
  ['comments', '# a=b\n  ! c=d\na=b', [['a', 'b']]],
  ['a sign of a comment inside a value', 'a=b # c', [['a', 'b # c']]],
  [
    'empty lines, all kinds of ends',
    '\n\r\n a=1\rb=2\r\nc=3\n \t\n',
    [
      ['a', '1'],
      ['b', '2'],
      ['c', '3'],
    ],
  ],
  ['a line that goes on', 'a=b,\\\n   c', [['a', 'b,c']]],
  [
    'two backslashes at the end do not go on',
    'a=b\\\\\nc=d',
    [
      ['a', 'b\\'],
      ['c', 'd'],
    ],
  ],
  ['a line that goes on into the end', 'a=b\\', [['a', 'b']]],
  ['what looks like a comment in a line that goes on', 'a=b\\\n#c', [['a', 'b#c']]],
  ['a comment does not go on', '# a\\\nb=c', [['b', 'c']]],
  ['escaped signs in a key', 'a\\=b\\:c\\ d=e', [['a=b:c d', 'e']]],
  ['escapes', 'a=\\t\\n\\r\\f\\\\\\q\\u0041', [['a', '\t\n\r\f\\qA']]],
  [
    'a Windows path as it should be written',
    'dataDir=C:\\\\zk\\\\data',
    [['dataDir', 'C:\\zk\\data']],
  ],
  [
    'twice the same',
    'a=1\na=2',
    [
      ['a', '1'],
      ['a', '2'],
    ],
  ],
]

for (const [what, text, expected] of PROPERTIES) {
  test(`a property file: ${what}`, (t) => {
    t.deepEqual(
      parseProperties(text).map(({ key, value }) => [key, value] as const),
      [...expected],
    )
  })
}

test('a Windows path with single backslashes is refused with its line', (t) => {
  for (const path of ['C:\\zk\\temp', 'd\\:\\zk'])
    t.throws(() => parseProperties(`a=1\ndataDir=${path}`), { message: /^line 2 .* with \/ or/ })
})

test('a malformed character escape is refused, and shown', (t) => {
  const error = t.throws(() => parseProperties('a=1\nb=\\u12g4'), { instanceOf: Failure })
  t.regex(error?.message ?? '', /^malformed .*\\u12g4/)
})

const LINE: Omit<ServerLine, 'id' | 'host' | 'quorumPort' | 'electionPort'> = {
  role: 'participant',
  clientPort: undefined,
  clientAddress: undefined,
  others: [],
}
const zk1 = { ...LINE, id: 1, host: 'zk1', quorumPort: 2888, electionPort: 3888 }

const LINES: readonly (readonly [string, Partial<ServerLine>])[] = [
  ['zk1:2888:3888', {}],
  ['zk1:2888:3888:participant', {}],
  ['zk1:2888:3888:OBSERVER', { role: 'observer' }],
  ['zk1:2888:3888;2181', { clientPort: 2181 }],
  ['zk1:2888:3888:observer;2181', { role: 'observer', clientPort: 2181 }],
  ['zk1:2888:3888;0.0.0.0:2181', { clientPort: 2181, clientAddress: '0.0.0.0' }],
  ['zk1:2888:3888;[::]:2181', { clientPort: 2181, clientAddress: '::' }],
  ['[2001:db8::1]:2888:3888', { host: '2001:db8::1' }],
  ['zk1:2888:3888|zk1b:2889:3889', { others: ['zk1b:2889:3889'] }],
]

for (const [text, expected] of LINES) {
  test(`a server: ${text}`, (t) => {
    t.deepEqual(parseServerLine('server.1', text), { ...zk1, ...expected })
  })
}

const BAD_LINES = [
  ['server.1', 'zk1'],
  ['server.1', 'zk1:2888'],
  ['server.1', 'zk1:2888:3888:leader'],
  ['server.1', 'zk1:2888:3888:participant:x'],
  ['server.1', 'zk1:2888:66000'],
  ['server.1', ':2888:3888'],
  ['server.1', 'zk1:2888:3888;'],
  ['server.1', 'zk1:2888:3888;a:b'],
  ['server.1', 'zk1:2888:3888;2181;2182'],
  ['server.0', 'zk1:2888:3888'],
  ['server.x', 'zk1:2888:3888'],
  ['server.70000', 'zk1:2888:3888'],
] as const

for (const [key, text] of BAD_LINES) {
  test(`an invalid server line is refused: ${key}=${text}`, (t) => {
    const error = t.throws(() => parseServerLine(key, text), { instanceOf: Failure })
    t.true(error?.message.startsWith(`${key}=${text}: `), error?.message)
    t.is(error?.exitCode, 2)
  })
}

const FILES = { '/tls': 'server.1=a:1:2\nsslQuorum=true' }

function parse(text: string, files: Readonly<Record<string, string>> = FILES): ZooCfg {
  return parseZooCfg(text, (path) => files[path] ?? '')
}

test('the sample configuration of ZooKeeper is understood, and only its limits have no effect', (t) => {
  const { tls, warnings, ...found } = parse(`
    # The number of milliseconds of each tick
    tickTime=2000
    initLimit=10
    syncLimit=5
    dataDir=/tmp/zookeeper
    clientPort=2181
    maxClientCnxns=60
  `)
  t.like(tls, { securePort: undefined, members: undefined })
  t.regex(
    warnings.join('\n'),
    /^line 4: initLimit is ignored: .*\nline 5: syncLimit is ignored: .*$/,
  )
  t.deepEqual(found, {
    dataDir: '/tmp/zookeeper',
    clientPort: 2181,
    clientPortAddress: undefined,
    tickTime: 2000,
    minSessionTimeout: undefined,
    maxSessionTimeout: undefined,
    electionTimeout: undefined,
    maxClientCnxns: 60,
    frameBytesMax: undefined,
    containerIntervalMs: undefined,
    fourLetterWords: [],
    superDigest: undefined,
    enforceQuota: true,
    readOnly: false,
    peerType: undefined,
    requiredAuth: [],
    loginFile: undefined,
    loginSection: 'Server',
    loginLine: undefined,
    secretFile: undefined,
    listensEverywhere: false,
    servers: [],
  })
})

const BASE = 'dataDir=/d\nclientPort=2181\n'

const UNKNOWN_KEY = /is ignored$|spelling/m

const UNDERSTOOD: readonly (readonly [string, Partial<ZooCfg>])[] = [
  ['clientPortAddress=0.0.0.0', { clientPortAddress: '0.0.0.0' }],
  ['clientPortAddress=[::1]', { clientPortAddress: '::1' }],
  ['clientPort = 0', { clientPort: 0 }],
  ['minSessionTimeout=-1', { minSessionTimeout: undefined }],
  [
    'minSessionTimeout=100\nmaxSessionTimeout=200',
    { minSessionTimeout: 100, maxSessionTimeout: 200 },
  ],
  ['4lw.commands.whitelist=stat, ruok,,*', { fourLetterWords: ['stat', 'ruok', '*'] }],
  ['jute.maxbuffer=0xfffff', { frameBytesMax: 0xf_ffff }],
  ['enforceQuota=TRUE', { enforceQuota: true }],
  ['enforceQuota=false', { enforceQuota: false }],
  ['readonlymode.enabled=true', { readOnly: true }],
  ['quorumListenOnAllIPs=True', { listensEverywhere: true }],
  ['znode.container.checkIntervalMs=500', { containerIntervalMs: 500 }],
  ['vivarium.secretFile=/etc/secret', { secretFile: '/etc/secret' }],
  ['DigestAuthenticationProvider.superDigest=super:abc=', { superDigest: 'super:abc=' }],
  ['electionAlg=3\nstandaloneEnabled=false', { servers: [] }],
]

for (const [lines, expected] of UNDERSTOOD) {
  test(`understood: ${lines.replaceAll('\n', ', ')}`, (t) => {
    t.like(parse(BASE + lines), expected)
    t.notRegex(parse(BASE + lines).warnings.join('\n'), UNKNOWN_KEY)
  })
}

const REFUSED: readonly (readonly [string, RegExp])[] = [
  ['clientPort=2181', /^dataDir is not set$/],
  ['dataDir=\nclientPort=2181', /^dataDir is not set$/],
  ['dataDir=/d\nclientPortAddress=::', /clientPort is not set/],
  [`${BASE}clientPort=x`, /^line 3: clientPort=x: /],
  [`${BASE}clientPort=70000`, /^line 3: clientPort=70000: /],
  [`${BASE}tickTime=0`, /^line 3: tickTime=0: /],
  [`${BASE}tickTime=2s`, /^line 3: tickTime=2s: /],
  [`${BASE}jute.maxbuffer=4m`, /^line 3: jute\.maxbuffer=4m: /],
  [`${BASE}quorumListenOnAllIPs=yes`, /^line 3: quorumListenOnAllIPs=yes: expected true or false$/],
  [`${BASE}enforceQuota=1`, /^line 3: enforceQuota=1: /],
  [`${BASE}minSessionTimeout=90000`, /minSessionTimeout must not be larger/],
  [`${BASE}maxClientCnxns=-1`, /^line 3: maxClientCnxns=-1: /],
  [`${BASE}electionAlg=1`, /electionAlg can only be 3/],
  [`${BASE}server.1=a:1:2\nserver.2=b:1:2\nsyncLimit=5`, /initLimit is not set/],
  [`${BASE}server.1=a:1:2\nserver.2=b:1:2\ninitLimit=5`, /syncLimit is not set/],
  [`${BASE}server.1=a:1`, /^line 3: server\.1=a:1: a port is missing/],
  [`${BASE}dynamicConfigFile=/x\nserver.1=a:1:2`, /^line 4: server\.1 must be in \/x$/],
  [
    `${BASE}dynamicConfigFile=/tls`,
    /^\/tls: line 2: sslQuorum=true: this file is for servers only$/,
  ],
]

for (const [text, message] of REFUSED) {
  test(`refused: ${text.replaceAll('\n', ', ')}`, (t) => {
    t.throws(() => parse(text), { instanceOf: Failure, message })
  })
}

test('servers are ordered by number, and of two with the same number the last counts', (t) => {
  const text = `${BASE}initLimit=5\nsyncLimit=2\nserver.3=c:1:2\nserver.1=a:1:2\nserver.3=d:1:2\n`
  t.deepEqual(
    parse(text).servers.map(({ id, host }) => [id, host]),
    [
      [1, 'a'],
      [3, 'd'],
    ],
  )
})

test('the servers may be in a dynamic configuration file', (t) => {
  const dynamic = 'server.1=a:1:2:participant;2181\nversion=100000000\n'
  const { servers } = parse('dataDir=/d\ndynamicConfigFile=/zoo.dynamic', {
    '/zoo.dynamic': dynamic,
  })
  t.like(servers, [{ id: 1, host: 'a', clientPort: 2181 }] as unknown as typeof servers)
})

test('there is one warning for each key without an effect', (t) => {
  const text = `${BASE}dataLogDir=/l\nautopurge.purgeInterval=1\nautopurge.purgeInterval=2\nfoo=bar`
  t.deepEqual(parse(text).warnings, [
    'line 3: dataLogDir is ignored: the log is part of the database in dataDir',
    'line 4: autopurge.purgeInterval is ignored',
    'line 6: foo is ignored',
  ])
})

test('a key with wrong upper or lower case is ignored, and the warning names the right one', (t) => {
  t.deepEqual(parse(`${BASE}jute.maxBuffer=4194304\nTickTime=100`).warnings, [
    'line 3: jute.maxBuffer=4194304 is ignored: the correct spelling is jute.maxbuffer',
    'line 4: TickTime=100 is ignored: the correct spelling is tickTime',
  ])
})

test('a frame limit above 4 MiB is lowered, with a warning', (t) => {
  t.deepEqual(parse(`${BASE}jute.maxbuffer=4194304`).warnings, [])
  t.deepEqual(parse(`${BASE}jute.maxbuffer=10485760`).warnings, [
    'line 3: jute.maxbuffer=10485760: 4194304 is used, the maximum',
  ])
})

const AUTH = 'org.apache.zookeeper.server.auth'

/** Lines of zoo.cfg that restrict access, and the resulting configuration. */
const KEPT: readonly (readonly [string, Partial<ZooCfg>])[] = [
  [
    'enforce.auth.enabled=true\nenforce.auth.schemes= digest , x509',
    { requiredAuth: ['digest', 'x509'] },
  ],
  ['enforce.auth.enabled=TRUE\nenforce.auth.schemes=digest', { requiredAuth: ['digest'] }],
  ['enforce.auth.enabled=false\nenforce.auth.schemes=digest', { requiredAuth: [] }],
  ['enforce.auth.schemes=digest', { requiredAuth: [] }],
  ['sessionRequireClientSASLAuth=true\nenforce.auth.schemes=digest', { requiredAuth: ['sasl'] }],
  ['sessionRequireClientSASLAuth=true', { loginLine: 'line 3: sessionRequireClientSASLAuth=true' }],
  [
    `authProvider.1=${AUTH}.SASLAuthenticationProvider`,
    {
      loginLine: `line 3: authProvider.1=${AUTH}.SASLAuthenticationProvider`,
    },
  ],
  [`authProvider.1=${AUTH}.DigestAuthenticationProvider`, { loginLine: undefined }],
  [
    'vivarium.loginFile=/jaas\nsasl.serverconfig=Mine',
    { loginFile: '/jaas', loginSection: 'Mine' },
  ],
  // A restriction that is switched off needs no further settings.
  ['sslQuorum=false\nportUnification=FALSE\nssl.quorum.keyStore.location=', { warnings: [] }],
  ['ssl.protocol=TLSv1.2\nssl.quorum.enabledProtocols=TLSv1.3,TLSv1.2', {}],
  ['client.certReload=true\nsslQuorumReloadCertFiles=false', {}],
  ['DigestAuthenticationProvider.digestAlg=SHA1', { warnings: [] }],
]

for (const [lines, expected] of KEPT) {
  for (const [how, text] of [
    ['as it is', BASE + lines],
    [
      'with CRLF and blanks',
      `${BASE}${lines}\n`.replaceAll('\n', ' \t\r\n').replaceAll('=', ' = '),
    ],
    ['behind a byte order mark', `\ufeff${BASE}${lines}`],
  ] as const) {
    test(`an access restriction is parsed, ${how}: ${lines.replaceAll('\n', ', ')}`, (t) => {
      t.like(parse(text), { dataDir: '/d', clientPort: 2181, ...expected })
      t.notRegex(parse(text).warnings.join('\n'), UNKNOWN_KEY)
    })
  }
}

const UNDONE = [
  'SSLQuorum=True',
  'sslQuorum=yes',
  'zookeeper.ssl.keyStore.location=/k.pem',
  'ssl.keystore.location=/k.pem',
  'ssl.ciphersuites=TLS_AES_128_GCM_SHA256',
  'ssl.enabledProtocols=TLSv1.3',
  'ssl.quorum.hostnameVerification=false',
  'ssl.clientHostnameVerification=true',
  'ssl.crl=true',
  'ssl.quorum.ocsp=true',
  'ssl.context.supplier.class=com.example.Ours',
  'secureClientPort=x',
  'quorum.auth.enableSasl=true',
  'quorum.auth.learnerRequireSasl=true',
  'kerberos.removeHostFromPrincipal=true',
  'ensembleAuthName=prod',
  'authProvider.1=com.example.Ours',
  'X509AuthenticationProvider.superUser=CN=admin',
  'ssl.authProvider=ours',
  'DigestAuthenticationProvider.enabled=false',
  'DigestAuthenticationProvider.digestAlg=SHA-256',
  'enforce.auth.enabled=on',
  'Enforce.Auth.Enabled=true',
  'zookeeper.sessionRequireClientSASLAuth=true',
  'sessionRequireClientSaslAuth=true',
  '\u200bsessionRequireClientSASLAuth=true',
  'sessionRequireClientSASLAuth=true # always',
]

for (const line of UNDONE) {
  test(`refused with key, value and line: ${line}`, (t) => {
    const { message } = t.throws(() => parse(`\ufeff# comment\r\n${BASE} ${line}`), {
      instanceOf: Failure,
    })!
    t.true(message.startsWith(`line 4: ${line}: `), message)
  })
}

test('one error names all restrictions that cannot be applied, without passwords', (t) => {
  const lines = 'ssl.crl=true\nssl.quorum.keystore.password=hunter2\nfoo=bar'
  const { message } = t.throws(() => parse(BASE + lines), { instanceOf: Failure })!
  t.regex(message, /^line 3: ssl\.crl=true: .*; line 4: ssl\.quorum\.keystore\.password=…: /)
})

test('required authentication needs known schemes', (t) => {
  for (const [lines, expected] of [
    ['enforce.auth.enabled=true', /^line 3: enforce\.auth\.enabled=true: enforce\.auth\.schemes/],
    [
      'enforce.auth.enabled=true\nenforce.auth.schemes=key',
      /^line 4: enforce\.auth\.schemes=key: 'key' is none/,
    ],
  ] as const) {
    t.throws(() => parse(BASE + lines), { instanceOf: Failure, message: expected })
  }
})

test('stores of TLS are PEM files, each with its password', (t) => {
  const files = { '/password': 'typed' }
  const { tls } = parse(
    `${BASE}secureClientPort=2281
      ssl.keyStore.location=/client.pem
      ssl.keyStore.password=plain
      ssl.trustStore.location=/ca
      ssl.trustStore.type=PEM
      portUnification=true
      ssl.quorum.keyStore.location=/member.PEM
      ssl.quorum.keyStore.passwordPath=/password
      ssl.quorum.trustStore.location=/ca.pem`,
    files,
  )
  const client = { cert: '/client.pem', key: '/client.pem', ca: '/ca', passphrase: 'plain' }
  const member = { cert: '/member.PEM', key: '/member.PEM', ca: '/ca.pem', passphrase: 'typed' }
  t.deepEqual(tls.clients(), client)
  t.deepEqual(tls.members?.(), { ...member, allowPlain: true })
  t.is(parse(BASE).tls.members, undefined)
  const unused = parse(`${BASE}ssl.keyStore.location=/k.jks`)
  t.deepEqual(unused.warnings, [
    'line 3: ssl.keyStore.location is ignored: secureClientPort is not set',
  ])
})

const STORES: readonly (readonly [string, RegExp])[] = [
  ['', /^ssl\.keyStore\.location is not set$/],
  ['ssl.keyStore.location=/k.pem', /^ssl\.trustStore\.location is not set, and ssl\.clientAuth /],
  ['ssl.keyStore.location=/k.pem\nssl.clientAuth=want', /clientAuth=want: expected need or none/],
  [
    'ssl.keyStore.location=/etc/k.p12',
    /^line 4: ssl\.keyStore\.location=.* openssl pkcs12 -in \/etc\/k\.p12 -nodes -out \/etc\/k\.pem$/,
  ],
  [
    'ssl.keyStore.location=/k.jks',
    /keytool -importkeystore -srckeystore \/k\.jks .* && openssl pkcs12 -in \/k\.p12 -nodes/,
  ],
  ['ssl.keyStore.location=/k', /set its type to PEM/],
  ['ssl.keyStore.location=/k.pem\nssl.trustStore.location=/t.p12', /-nokeys -out \/t\.pem$/],
]

for (const [lines, message] of STORES) {
  test(`stores that cannot be used: ${lines.replaceAll('\n', ', ')}`, (t) => {
    const { tls } = parse(`${BASE}secureClientPort=2281\n${lines}`)
    t.regex(t.throws(() => tls.clients(), { instanceOf: Failure })!.message, message)
  })
}
