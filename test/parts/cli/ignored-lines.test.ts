// Each line of a zoo.cfg that has no effect is named, and no other.
import test from 'ava'
import { parseZooCfg } from '../../../lib/cli/serve/zoo-cfg.js'

const BASE = 'dataDir=/d\nclientPort=2181\n'
const LIMITS = 'initLimit=5\nsyncLimit=2\n'
const TWO = 'server.1=a:1:2\nserver.2=b:1:2\n'
const SECURE = 'secureClientPort=1\nssl.keyStore.location=/k.pem\nssl.trustStore.location=/t.pem\n'

function warningsOf(lines: string, flags = '', dynamic = ''): readonly string[] {
  return parseZooCfg(BASE + lines, () => dynamic, { flags: new Set(flags.split(' ')) }).warnings
}

/** Lines after `BASE`, the keys that are named, and the flags on the command line. */
const IGNORED: readonly (readonly [lines: string, keys: string, flags?: string])[] = [
  ['tickTime=1\nmaxClientCnxns=1\nenforceQuota=true\nvivarium.secretFile=/s', ''],
  [`${LIMITS + TWO}quorumListenOnAllIPs=true\nsslQuorum=true`, 'initLimit syncLimit'],
  ['electionAlg=3\nstandaloneEnabled=false\nversion=1', 'electionAlg standaloneEnabled version'],
  ['tickTime=1\ntickTime=2', 'tickTime'],
  [`${TWO}server.02=c:1:2\n${LIMITS}`, 'server.2 initLimit syncLimit'],
  ['server.1=a:1:2\nquorumListenOnAllIPs=true', 'server.1 quorumListenOnAllIPs'],
  ['sslQuorum=true', 'sslQuorum'],
  ['sslQuorum=true', '', 'peers'],
  ['sslQuorum=false\nquorumListenOnAllIPs=false\nssl.keyStore.location=', ''],
  ['enforce.auth.schemes=digest', 'enforce.auth.schemes'],
  ['enforce.auth.enabled=true\nenforce.auth.schemes=digest', ''],
  ['sessionRequireClientSASLAuth=true\nenforce.auth.enabled=true', 'enforce.auth.enabled'],
  ['sasl.serverconfig=Mine', 'sasl.serverconfig'],
  ['sasl.serverconfig=Mine', '', 'login-file'],
  ['sasl.serverconfig=Mine\nvivarium.loginFile=/l', ''],
  ['ssl.trustStore.location=/t\nssl.clientAuth=need', 'ssl.trustStore.location ssl.clientAuth'],
  ['ssl.quorum.trustStore.location=/t', 'ssl.quorum.trustStore.location'],
  [SECURE, ''],
  [`${SECURE}ssl.clientAuth=none`, 'ssl.trustStore.location'],
  [
    `${SECURE}ssl.trustStore.password=x\nssl.protocol=TLSv1.3`,
    'ssl.trustStore.password ssl.protocol',
  ],
  [`${SECURE}ssl.keyStore.password=x\nssl.keyStore.passwordPath=/p`, 'ssl.keyStore.password'],
  [`${SECURE}ssl.keyStore.password=x`, 'ssl.keyStore.location', 'tls-cert tls-key'],
  [SECURE, 'ssl.keyStore.location ssl.trustStore.location', 'tls-cert tls-key tls-ca'],
  [SECURE, 'ssl.trustStore.location', 'tls-ca'],
  ['maxSessionTimeout=9000', 'clientPort maxSessionTimeout', 'client-port session-timeout'],
]

for (const [lines, keys, flags = ''] of IGNORED) {
  test(`of ${lines.replaceAll('\n', ', ')} with the flags [${flags}], [${keys}] have no effect`, (t) => {
    const named = warningsOf(lines, flags).map(
      (each) => /^line \d+: (\S+) is ignored/.exec(each)?.[1],
    )
    t.is(named.join(' '), keys)
  })
}

test('the lines of the dynamic file are named with that file', (t) => {
  const dynamic = `${TWO}group.1=1:2\nweight.1=1\nserver.2=c:1:2`
  t.deepEqual(warningsOf(`${LIMITS}dynamicConfigFile=/dyn`, '', dynamic).slice(2), [
    '/dyn: line 2: server.2 is ignored: line 5 sets it again',
  ])
})

test('weights and groups that change what a quorum is are refused', (t) => {
  for (const [lines, refused] of [
    ['group.1=1:2\nweight.1=3', 'weight.1=3'],
    ['group.1=1\ngroup.2=2', 'group.2=2'],
  ] as const) {
    t.throws(() => warningsOf(lines), { message: new RegExp(`^line 4: ${refused}: `) })
    t.throws(() => warningsOf(`${LIMITS}dynamicConfigFile=/dyn`, '', TWO + lines), {
      message: new RegExp(`^/dyn: line 4: ${refused}: `),
    })
  }
})
