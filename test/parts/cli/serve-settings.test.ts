// What `vivarium serve` makes of its flags and of the lines of a zoo.cfg, and the reasons that it
// gives.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { ignoredLinesIn } from '../../../lib/cli/serve/ignored-lines.js'
import { parseLoginFile } from '../../../lib/cli/serve/login-file.js'
import { parseProperties } from '../../../lib/cli/serve/properties.js'
import { checkSecuritySettings } from '../../../lib/cli/serve/security-settings.js'
import { planFromFlags, planFromZooCfg } from '../../../lib/cli/serve/serve-plan.js'
import type { ServeFlags, ServePlan } from '../../../lib/cli/serve/serve-plan.js'
import { parseServerLine } from '../../../lib/cli/serve/server-line.js'
import { Settings } from '../../../lib/cli/serve/settings.js'
import { temporaryDirectory } from '../../support.js'

/** Leaves out the options that are `undefined`. */
function defined(options: unknown): unknown {
  return JSON.parse(JSON.stringify(options))
}

test('each flag of `serve` reaches the replica, the gateway or the admin server', (t) => {
  const dir = temporaryDirectory(t)
  const internals = { bounds: { containerIntervalMs: 60_000 } }
  t.deepEqual(defined(planFromFlags({ dir })), {
    join: { dir },
    gateway: { port: 2181 },
    internals,
    notes: [],
  })
  const plan = planFromFlags({
    dir,
    id: '12',
    listen: 'l',
    peers: '1=tcp://a:1;2181, 20=unix:/b',
    observer: true,
    insecure: true,
    'election-timeout': '60s',
    'max-state-mib': '2',
    'client-port': '0',
    'client-address': 'h',
    'max-client-connections': '0',
    'four-letter-words': 'ruok, mntr',
    'super-digest': 's',
    'session-timeout': '1s-2s',
    'require-auth': 'x509, sasl',
    'read-only': true,
    'admin-port': '65535',
    'admin-write': true,
  })
  t.deepEqual(defined(plan), {
    join: {
      dir,
      id: 12,
      listen: 'l',
      peers: { 1: 'tcp://a:1', 20: 'unix:/b' },
      observer: true,
      insecure: true,
      electionTimeout: 60_000,
      maxStateBytes: 2 ** 21,
    },
    gateway: {
      port: 0,
      host: 'h',
      maxClientConnections: 0,
      whitelist: ['ruok', 'mntr'],
      superDigest: 's',
      minSessionTimeout: 1000,
      maxSessionTimeout: 2000,
      requiredAuth: ['x509', 'sasl'],
      insecure: true,
      readOnly: true,
    },
    internals: {
      ...internals,
      servers: [
        { id: 1, address: 'tcp://a:1', client: '2181' },
        { id: 20, address: 'unix:/b' },
      ],
    },
    admin: { port: 65_535, host: '127.0.0.1', write: true },
    notes: [],
  })
  for (const [text, minSessionTimeout, maxSessionTimeout] of [
    ['3s', 3000, 3000],
    ['5s', 4000, 5000],
  ] as const)
    t.like(planFromFlags({ dir, 'session-timeout': text }).gateway, {
      minSessionTimeout,
      maxSessionTimeout,
    })
  const rows: (readonly [ServeFlags, string])[] = [
    ...['size', 'id', 'max-state-mib', 'max-client-connections'].map(
      (name) => [{ [name]: 'x' }, `--${name} x: expected a number`] as const,
    ),
    ...['client-port', 'admin-port'].map(
      (name) => [{ [name]: '65536' }, `--${name} 65536: expected a port`] as const,
    ),
    ...['admin-address', 'admin-token-file', 'admin-write'].map(
      (name) => [{ [name]: 'x' }, `--${name} needs --admin-port`] as const,
    ),
    ...['x1=a', '1=a b', '1=tcp://a:1;x'].map(
      (peers) =>
        [{ peers }, `--peers ${peers}: expected ID=ADDRESS, as in 1=tcp://10.0.0.1:2888`] as const,
    ),
  ]
  for (const [flags, message] of rows)
    t.throws(() => planFromFlags({ ...flags, dir }), { code: 'USAGE', message })
})

test('a zoo.cfg gives a member its addresses, and what contradicts it is named', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, 'zoo.cfg')
  const plan = (lines: string, flags: ServeFlags): ServePlan => {
    writeFileSync(
      path,
      `server.1=a:1:2;3\nserver.2=[::1]:4:5;6\nserver.3=c:7:8:observer\ninitLimit=1\nsyncLimit=1\n${lines}`,
    )
    const { notes, ...rest } = planFromZooCfg(path, { dir, ...flags })
    return { ...rest, notes: notes.filter((note) => !note.includes('Limit is ignored')) }
  }
  const local =
    'clients are served on 127.0.0.1:3 only: no clientPortAddress (0.0.0.0 is everywhere)'
  const members = [
    ['1', 'tcp://0.0.0.0:1', false],
    ['2', 'tcp://[::]:4', false],
    ['3', 'tcp://c:7', true],
  ] as const
  for (const [id, listen, observer] of members) {
    const { join: options, notes } = plan('quorumListenOnAllIPs=true', { id, 'client-port': '3' })
    t.deepEqual(defined(options), {
      dir,
      id: Number(id),
      listen,
      observer,
      peers: { 1: 'tcp://a:1', 2: 'tcp://[::1]:4' },
    })
    t.deepEqual(notes, [
      local,
      ...(observer ? ['quorumListenOnAllIPs: an observer listens where voters dial it'] : []),
    ])
  }
  t.deepEqual(plan('peerType=observer', { id: '3', 'client-port': '3' }).notes, [local])
  t.throws(() => plan('peerType=observer', { id: '1' }), { message: /role is participant/ })
  t.throws(() => plan('peerType=participant', { id: '3' }), { message: /role is observer/ })
  const [fixed, one] = ['reconfigEnabled=false', { id: '1' }]
  const superuser = { message: /reconfigEnabled=false: the superuser/ }
  t.deepEqual(plan(fixed, one).notes, [local])
  t.throws(() => plan(fixed, { ...one, 'super-digest': 's' }), superuser)
  t.throws(() => plan(`${fixed}\nDigestAuthenticationProvider.superDigest=s`, one), superuser)
  t.notThrows(() => plan('reconfigEnabled=true', { ...one, 'super-digest': 's' }))
  const words = plan('4lw.commands.whitelist=ruok,what', { id: '1' })
  t.deepEqual(
    [words.gateway.whitelist, words.notes],
    [['ruok'], [local, 'there is no four-letter word what']],
  )
  const rows: (readonly [string, ServeFlags, string])[] = [
    ['dataDir=other', {}, '--dir and dataDir=other exclude each other'],
    ...['size', 'listen', 'peers', 'observer'].map(
      (name) =>
        ['', { [name]: '1' }, `--${name} and the lines server.N exclude each other`] as const,
    ),
    ['', { id: '4' }, '--id: there is no server.4 line in the configuration for this id'],
    [
      'clientPort=9',
      { id: '1' },
      'clientPort is 9, and server.1 has 3 as its client port; the two must be equal',
    ],
  ]
  for (const [lines, flags, message] of rows)
    t.throws(() => plan(lines, flags), { message: `${path}: ${message}` })
  writeFileSync(join(dir, 'myid'), '1\n')
  t.throws(() => plan('', { id: '2' }), {
    message: `${path}: --id 2 contradicts the id 1 in ${join(dir, 'myid')}`,
  })
})

test('the line of a server is read up to its limits, and each fault is named', (t) => {
  t.deepEqual(parseServerLine('server.65535', '[::1]:1:65535:OBSERVER |b:3:4; [::]:0'), {
    id: 65_535,
    host: '::1',
    quorumPort: 1,
    electionPort: 65_535,
    role: 'observer',
    clientPort: 0,
    clientAddress: '::',
    others: ['b:3:4'],
  })
  const faults = {
    'its number is not from 1 to 65535': ['0=a:1:2', '65536=a:1:2', '1x=a:1:2'],
    'it has more than one ;': ['1=a:1:2;3;4'],
    'it has no host': ['1=:1:2'],
    'it has more than four parts': ['1=a:1:2:observer:x'],
    'a port is missing or wrong': ['1=a:1', '1=a:0:2', '1=a:1:65536', '1=a:1:2.0'],
    "there is no role 'Boss'": ['1=a:1:2:Boss'],
    'the part after the ; is neither port nor address:port': [
      '1=a:1:2;',
      '1=a:1:2;:3',
      '1=a:1:2;a:b:3',
    ],
  }
  for (const [why, lines] of Object.entries(faults)) {
    for (const line of lines) {
      const [id, value = ''] = line.split('=')
      t.throws(() => parseServerLine(`server.${id}`, value), {
        message: `server.${line}: ${why}; expected server.N=host:port:port[:participant|observer][;[address:]clientport]`,
      })
    }
  }
})

test('a security setting is accepted only with a value that holds here', (t) => {
  const provider = 'org.apache.zookeeper.server.auth.IPAuthenticationProvider'
  const rows = [
    [
      'ssl.protocol ssl.quorum.protocol',
      'TLS TLSv1.2 TLSv1.3',
      'TLSv1.1 DTLS',
      'TLS 1.2 and 1.3 are used',
    ],
    [
      'ssl.enabledProtocols ssl.quorum.enabledProtocols',
      'TLSv1.2,TLSv1.3 TLSv1.3,\tTLSv1.2',
      'TLSv1.3 TLSv1.2,TLSv1.3,x x,TLSv1.2,TLSv1.3',
      'TLS 1.2 and 1.3 are used',
    ],
    [
      'ssl.quorum.hostnameVerification',
      'TRUE',
      'false',
      'members always check that a certificate is for the host of its member',
    ],
    ['ssl.hostnameVerification', 'true false', 'untrue truer', 'expected true or false'],
    [
      'ssl.crl ssl.quorum.crl',
      'False',
      'true',
      'lists of revoked certificates are given by --tls-crl',
    ],
    ['ssl.authProvider', 'x509', 'x5090', 'a certificate is an identity of x509 only'],
    [
      'ssl.ocsp X509AuthenticationProvider.user fips-mode',
      'false',
      'true',
      'there is no such setting of TLS here',
    ],
    [
      'quorum.auth.enableSasl zookeeper.quorum.auth.x quorum\u200b.auth.x',
      'false',
      'true',
      'members do not log in by SASL, they prove the secret in vivarium.secretFile',
    ],
    [
      'kerberos.realm requireKerberosConfig security.auth_to_local',
      'false',
      'true',
      'there are no Kerberos logins',
    ],
    [
      'authProvider authProvider.12',
      provider,
      `${provider}2 my.${provider}`,
      'clients can authenticate by ip, digest, sasl and x509 only',
    ],
    [
      'DigestAuthenticationProvider.enabled',
      'true',
      'false',
      'clients can always authenticate by digest',
    ],
    [
      'DigestAuthenticationProvider.digestAlg',
      'SHA1 sha-1',
      'SHA128 xSHA1',
      'the hash of digest identities is SHA1',
    ],
    [
      'SASLAuthenticationProvider.user',
      'false',
      'x',
      'the passwords of SASL are those in vivarium.loginFile',
    ],
    ['audit.enable', 'false', 'true', 'there is no audit log'],
    ['ensembleAuthName', 'false', 'falser unfalse', 'ensembles have no names here'],
  ] as const
  for (const [keys, accepted, refused, why] of rows) {
    for (const key of keys.split(' ')) {
      const check = (value: string): void => checkSecuritySettings([{ key, value, line: 1 }])
      for (const value of ['', ...accepted.split(' ')]) t.notThrows(() => check(value))
      for (const value of refused.split(' '))
        t.throws(() => check(value), { message: `line 1: ${key}=${value}: ${why}` })
    }
  }
})

test('a key without an effect is named with the reason', (t) => {
  const warningOn = (lines: string, flags = '', servers = 0): string | undefined => {
    const properties = parseProperties(lines.replaceAll(' ', '\n'))
    return ignoredLinesIn(properties, {
      settings: new Settings(properties),
      servers,
      flags: new Set(flags.split(' ')),
    }).find((text) => text.startsWith('line 1:'))
  }
  const never = {
    electionAlg: 'there is only one kind of election',
    standaloneEnabled: 'a single server is an ensemble of one',
    version: 'the version of the members is that of /zookeeper/config',
    dataLogDir: 'the log is part of the database in dataDir',
    'admin.enableServer': 'the HTTP server is started by --admin-port',
    skipACL: 'access control lists always hold',
    superUser: 'the superuser is set by DigestAuthenticationProvider.superDigest',
    'client.certReload': 'changed files are always read',
    'ssl.protocol': 'TLS 1.2 and 1.3 are used',
    'ssl.handshakeDetectionTimeoutMillis': 'that time is fixed',
    'ssl.hostnameVerification': 'a server does not check the host names of its clients',
    'ssl.trustStore.password': 'certificates in a PEM file have no password',
  }
  for (const [key, why] of Object.entries(never)) {
    t.is(warningOn(`${key}=x`), `line 1: ${key} is ignored: ${why}`)
    t.is(warningOn(`my${key}=x`), `line 1: my${key} is ignored`)
  }
  const overridden = `clientPort:client-port clientPortAddress:client-address secureClientPortAddress:client-address
    maxClientCnxns:max-client-connections minSessionTimeout:session-timeout 4lw.commands.whitelist:four-letter-words
    DigestAuthenticationProvider.superDigest:super-digest enforce.auth.schemes:require-auth
    vivarium.electionTimeout:election-timeout vivarium.loginFile:login-file vivarium.secretFile:secret-file
    ssl.trustStore.location:tls-ca ssl.clientAuth:tls-client-auth`
  for (const [key, flag] of overridden.split(/\s+/).map((pair) => pair.split(':')))
    t.deepEqual(
      [warningOn(`${key}=x`, flag), warningOn(`${key}=`, flag)],
      [`line 1: ${key} is ignored: --${flag} overrides it`, undefined],
    )
  const store = 'ssl.trustStore.location=x secureClientPort=1'
  const rows: [lines: string, why: string | undefined, flags?: string, servers?: number][] = [
    ['quorumListenOnAllIPs=true', 'there are no other server lines', '', 1],
    ['sasl.serverconfig=x', 'vivarium.loginFile is not set'],
    ['sasl.serverconfig=x', undefined, 'login-file'],
    ['sasl.serverconfig=x vivarium.loginFile=x', undefined],
    [
      'enforce.auth.enabled=true sessionRequireClientSASLAuth=true',
      'sessionRequireClientSASLAuth admits only sasl',
    ],
    [
      'enforce.auth.schemes=ip',
      'enforce.auth.enabled is not true, so clients need not authenticate',
    ],
    ['ssl.quorum.keyStore.location=x', 'sslQuorum is not set'],
    ['portUnification=true', 'this server has no peers', '', 1],
    ['sslQuorum=true', undefined, '', 2],
    ['sslQuorum=true', undefined, 'peers'],
    ['ssl.keyStore.location=x', 'secureClientPort is not set'],
    ['ssl.keyStore.location=x client.portUnification=true', undefined, 'tls-cert'],
    [store, undefined, 'tls-cert tls-key'],
    [`${store} ssl.keyStore.location=x`, undefined, 'tls-cert tls-key'],
    [
      `ssl.keyStore.location=x ${store}`,
      '--tls-cert and --tls-key override it',
      'tls-cert tls-key',
    ],
    [`${store} ssl.clientAuth=NONE`, 'ssl.clientAuth is none'],
    [`${store} ssl.clientAuth=none`, undefined, 'tls-client-auth'],
    [
      `ssl.keyStore.password=x ssl.keyStore.passwordPath=x ${store}`,
      'ssl.keyStore.passwordPath is set',
    ],
    ['server.001=x server.1=x', 'line 2 sets it again', '', 2],
  ]
  for (const [lines, why, flags, servers] of rows)
    t.is(
      warningOn(lines, flags, servers),
      why && `line 1: ${lines.split('=')[0]} is ignored: ${why}`,
      lines,
    )
})

test('a fault in a login file is named with its line, and without a password', (t) => {
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule'
  const section = (body: string): string => `/* a\r\nb */ Server { // c\n${module} required ${body}`
  t.deepEqual(
    parseLoginFile(section(String.raw`debug=x user_a="\t\n\r\"" user_b=';'; };`), 'Server'),
    { a: '\t\n\r"', b: ';' },
  )
  const rows = [
    ['', 'there is no section Server'],
    ['"Server"', 'line 1: expected the name of a section'],
    ['Server "{"', 'line 1: expected {'],
    ['Server { ;', 'line 1: expected a login module'],
    ['Server { other', `line 1: other: only ${module} is supported as a login module`],
    [`Server { ${module};`, 'line 1: expected required'],
    [section('; };'), 'section Server has no user_NAME="password"'],
    [section('; }'), 'line 3: expected ;'],
    [section(''), 'line 3: expected a key'],
    [section('user_a "secret"'), 'line 3: expected ='],
    [section('user_a=;'), 'line 3: user_a has no value'],
    [section('user_a="secret'), 'line 3: invalid syntax'],
  ] as const
  for (const [text, message] of rows) t.throws(() => parseLoginFile(text, 'Server'), { message })
})
