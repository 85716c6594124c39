// `vivarium serve` as a process: its start, its output and its end, with options and with a
// zoo.cfg.
import { chmodSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { CAN_LIMIT_FILE_SIZE, limitFileSize } from '../../file-size-limit.js'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'
import { connect } from '../../../lib/client/index.js'
import { planFromZooCfg } from '../../../lib/cli/serve/serve-plan.js'
import {
  COMMAND,
  LONG_TIMEOUT,
  ask,
  jsonOf,
  serve,
  serving,
  startServer,
  vivarium,
} from './support.js'
import type { Server } from './support.js'
import { HAS_SIGNALS } from '../../../lib/shell/platform/system.js'

/** The tests are serial, because one measures the time of a start. */
const test = ava.serial
const withFullDisk = CAN_LIMIT_FILE_SIZE ? test : test.skip

/** Ends the process like a supervisor: with SIGTERM. */
async function terminate({ child }: Server): Promise<number | null> {
  child.process.kill('SIGTERM')
  return (await child.end()).code
}

test('a server prints one line when it serves clients, with the time that the start took', async (t) => {
  const before = performance.now()
  const server = await serve(t, ['--dir', temporaryDirectory(t)])
  const total = performance.now() - before
  t.log(
    `serving ${server.startMs} ms after the start of the process (${Math.round(total)} ms seen from outside)`,
  )
  t.like(server, { id: 1, size: 1, host: '127.0.0.1' })
  t.true(server.port > 0)
  t.is((await vivarium(['ls', '--connect', server.address])).stdout, 'zookeeper\n')
  t.is(await terminate(server), 0)
  const { stdout, stderr } = await server.child.ended
  t.is(stdout.trim().split('\n').length, 1)
  t.is(stderr, '')
})

test('without --json that line is text with the address', async (t) => {
  const args = ['serve', '--dir', temporaryDirectory(t), '--client-port', '0']
  const child = Child.start(t, COMMAND, args)
  await eventually('it says that it serves', () => child.lines.length > 0)
  const line = child.lines[0] ?? ''
  t.regex(
    line,
    /^vivarium: replica 1 of 1 serves clients on 127\.0\.0\.1:\d+, leading, \d+ ms after/,
  )
  const address = /127\.0\.0\.1:\d+/.exec(line)?.[0] ?? ''
  t.is((await vivarium(['ls', '--connect', address])).code, 0)
})

test('with --admin-port, health and metrics are served on that port', async (t) => {
  const options = ['--dir', temporaryDirectory(t), '--client-port', '0', '--admin-port', '0']
  const child = Child.start(t, COMMAND, ['serve', ...options])
  await eventually('it says that it serves', () => child.lines.length > 0)
  const ready = await fetch(`${/http:\/\/\S+/.exec(child.stderr)?.[0]}/readyz`)
  t.is(await ready.text(), 'ok\n')
  child.process.kill('SIGTERM')
  t.is((await child.end()).code, HAS_SIGNALS ? 0 : null)
})

test('the console can require a token from a file, and can be allowed to write', async (t) => {
  const file = join(temporaryDirectory(t), 'token')
  writeFileSync(file, '\ufeff open sesame \r\n')
  const options = ['--admin-port', '0', '--admin-token-file', file, '--admin-write']
  const { child, address } = await serve(t, ['--dir', temporaryDirectory(t), ...options])
  const url = /http:[^\s"]+/.exec(child.stderr)?.[0] ?? ''
  const create = async (token: string): Promise<number> => {
    const headers = { authorization: `Bearer ${token}`, 'x-vivarium-write': '1' }
    const request = { method: 'POST', headers, body: 'x' }
    return (await fetch(`${url}/api/znode?path=/made`, request)).status
  }
  t.is(await create('open'), 401)
  t.is(await create('open sesame'), 201)
  t.is((await vivarium(['get', '--connect', address, '/made'])).stdout, 'x\n')
})

test('a token that no client can send is refused, and so are admin options without --admin-port', async (t) => {
  const file = join(temporaryDirectory(t), 'token')
  const refusalOf = async (...options: string[]): Promise<string> => {
    const { code, stderr } = await vivarium(['serve', '--dir', 'unused', ...options])
    t.is(code, 2)
    return stderr
  }
  const withFile = ['--admin-port', '0', '--admin-token-file', file]
  t.regex(await refusalOf(...withFile), /token cannot be read: ENOENT/)
  for (const [text, reason] of [
    ['\ufeff \r\n', 'is empty'],
    ['one\ntwo', 'must be one line of ASCII characters'],
    ['schlüssel', 'must be one line of ASCII characters'],
  ] as const) {
    writeFileSync(file, text)
    t.true((await refusalOf(...withFile)).includes(`the token in ${file} ${reason}`))
  }
  t.regex(await refusalOf('--admin-write'), /--admin-write needs --admin-port/)
  t.regex(await refusalOf('--admin-token-file', file), /--admin-token-file needs --admin-port/)
})

test('written data still exists after a signal and a new start', async (t) => {
  const dir = temporaryDirectory(t)
  const first = await serve(t, ['--dir', dir])
  await vivarium(['create', '--connect', first.address, '/kept', 'x'])
  first.child.process.kill('SIGINT')
  t.is((await first.child.end()).code, 0)
  const second = await serve(t, ['--dir', dir])
  t.is((await vivarium(['get', '--connect', second.address, '/kept'])).stdout, 'x\n')
  t.is(await terminate(second), 0)
})

test('the first of three servers says that a new ensemble needs all three, and can be interrupted', async (t) => {
  const dir = temporaryDirectory(t)
  const child = startServer(t, ['--dir', dir, '--size', '3', '--client-port', '0'])
  await eventually('it says what it waits for', () => child.stderr.includes('waits for'))
  t.regex(child.stderr, /replica 2 .*replica 3 .*when all 3 are there/)
  child.process.kill('SIGTERM')
  t.like(await child.end(), { code: 0, stdout: '' })
  t.true(readdirSync(dir).includes('1.db'))
})

withFullDisk(
  'disk errors are reported with each new attempt, and finally end the server',
  async (t) => {
    const server = await serve(t, ['--dir', temporaryDirectory(t)])
    const { child, address } = server
    limitFileSize(child.process.pid, 0)
    const creating = vivarium(['create', '--connect', address, '/lost', 'x'])
    const { code, stderr } = await child.end()
    t.is(code, 1)
    const notes = stderr.match(
      /1\.db cannot be used: .* \(this process tries again by itself in \d+ ms\)/g,
    )
    t.is(notes?.length, 6)
    t.not((await creating).code, 0)
  },
)

test('a server beyond the size of its directory observes, and serves the same data', async (t) => {
  const dir = temporaryDirectory(t)
  const first = await serve(t, ['--dir', dir])
  const second = await serve(t, ['--dir', dir])
  const said = { serving: true, id: 2, role: 'observing', size: 1, pid: second.child.process.pid }
  t.like(second, said)
  await vivarium(['create', '--connect', second.address, '/kept', 'x'])
  t.is((await vivarium(['get', '--connect', first.address, '/kept'])).stdout, 'x\n')
  t.is(await terminate(second), 0)
  t.is(await terminate(first), 0)
})

test('a server that cannot listen on one of its ports founds no ensemble', async (t) => {
  const dir = temporaryDirectory(t)
  const taken = createServer().listen(0, '127.0.0.1')
  await new Promise((resolve) => taken.once('listening', resolve))
  t.teardown(() => taken.close())
  const { port } = taken.address() as AddressInfo
  const free = await freePorts(1)
  for (const ports of [
    ['--client-port', `${port}`],
    ['--client-port', '0', '--admin-port', `${port}`],
    ['--client-port', `${free}`, '--admin-port', `${free}`],
  ]) {
    const { code, stderr } = await vivarium(['serve', '--dir', dir, ...ports])
    t.is(code, 1)
    t.regex(stderr, /EADDRINUSE.*--client-port/)
    t.deepEqual(readdirSync(dir), [])
  }
  const server = await serve(t, ['--dir', dir])
  t.is(await terminate(server), 0)
})

test('an address that other machines can reach needs a secret or --insecure', async (t) => {
  const dir = temporaryDirectory(t)
  const port = await freePorts(1)
  const address = `tcp://0.0.0.0:${port}`
  const args = ['--dir', dir, '--id', '1', '--listen', address, '--peers', `1=${address}`]
  const refused = await vivarium(['serve', ...args, '--client-port', '0'])
  t.is(refused.code, 1)
  t.regex(refused.stderr, /INSECURE.*--secret-file.*--insecure/)
  const secret = join(dir, 'secret')
  writeFileSync(secret, 'the secret of the test\n')
  chmodSync(secret, 0o600)
  const server = await serve(t, [...args, '--secret-file', secret])
  t.is(await terminate(server), 0)
})

test('a client port that other machines can reach needs a login or --insecure', async (t) => {
  const dir = join(temporaryDirectory(t), 'data')
  const args = ['--dir', dir, '--client-address', '0.0.0.0', '--client-port', '0']
  const refused = await vivarium(['serve', ...args])
  t.is(refused.code, 1)
  t.regex(refused.stderr, /INSECURE.*--require-auth.*--insecure/)
  t.false(existsSync(dir))
})

test('a directory with ZooKeeper’s data files is refused, and left as it is', async (t) => {
  const { dir, path } = zooCfg(t, ['clientPort=0'])
  const [data, folder] = [join(dir, 'data'), join(dir, 'data', 'version-2')]
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'snapshot.1a'), '')
  for (const args of [[path], ['--dir', data], ['--dir', folder]]) {
    const { code, stderr } = await vivarium(['serve', '--client-port', '0', ...args])
    t.is(code, 2)
    t.regex(stderr, /version-2 has ZooKeeper's data files.*vivarium convert/)
  }
  t.deepEqual([readdirSync(data), readdirSync(folder)], [['version-2'], ['snapshot.1a']])
})

test('servers form an ensemble from the variables of `open`', async (t) => {
  const port = await freePorts(2)
  const peers = { 1: `tcp://127.0.0.1:${port}`, 2: `tcp://127.0.0.1:${port + 1}` }
  const children = ['1', '2'].map((id) => {
    const env = {
      VIVARIUM_DIR: temporaryDirectory(t),
      VIVARIUM_ID: id,
      VIVARIUM_PEERS: JSON.stringify(peers),
      VIVARIUM_SECRET: 'the secret of both servers',
    }
    return Child.start(t, COMMAND, ['serve', '--json', '--client-port', '0'], { env })
  })
  t.like(await Promise.all(children.map(serving)), [
    { id: 1, size: 2 },
    { id: 2, size: 2 },
  ])
})

test('a client ends with code 1 when its server comes back without the data', async (t) => {
  const port = String(await freePorts(1))
  const start = () =>
    serving(startServer(t, ['--dir', temporaryDirectory(t), '--client-port', port]))
  const server = await start()
  const program = join(temporaryDirectory(t), 'client.mjs')
  writeFileSync(
    program,
    `import { connect } from '${pathToFileURL(rootPath('dist/module/client.js')).href}'
    const zk = await connect('${server.address}', { resume: true, sessionTimeout: 4000 })
    for (let count = 0; count < 30; count += 1) await zk.create('/' + count)
    console.log('written')`,
  )
  const client = Child.start(t, program, [])
  await eventually('the client has written', () => client.lines.includes('written'))
  await server.child.kill()
  await start()
  const { code, stderr } = await client.end()
  t.is(code, 1)
  t.regex(stderr, /the servers have older data/)
})

const MISUSES: readonly (readonly [readonly string[], RegExp])[] = [
  [['--size', 'three'], /--size three/],
  [['--size', '0'], /'size' must be an integer from 1/],
  [['--size', '3', '--id', '1', '--peers', '1=tcp://127.0.0.1:1'], /'size' is for one directory/],
  [['--id', '1', '--listen', 'tcp://a:1', '--peers', 'a:1'], /--peers a:1/],
  [['--client-port', '99999'], /--client-port 99999/],
  [['--session-timeout', 'long'], /--session-timeout long/],
  [['--four-letter-words', 'srvr,what'], /what/],
  [['--super-digest', 'nobody'], /superDigest/],
  [['--secret-file', '/nonexistent'], /nonexistent/],
  [['--login-file', '/nonexistent'], /nonexistent/],
  [['--require-auth', 'sasl'], /sasl needs --login-file/],
  [['--require-auth', 'digest'], /digest needs --login-file/],
  [['--require-auth', 'ip'], /"ip" is not one of/],
  [['--require-auth', 'kerberos'], /kerberos/],
]

for (const [args, message] of MISUSES) {
  test(`wrong usage ends with 2: vivarium serve ${args.join(' ')}`, async (t) => {
    const dir = join(temporaryDirectory(t), 'data')
    const port = args.includes('--client-port') ? [] : ['--client-port', '0']
    const { code, stderr } = await vivarium(['serve', '--dir', dir, ...port, ...args])
    t.is(code, 2, stderr)
    t.regex(stderr, message)
    t.false(existsSync(dir), 'nothing was made')
  })
}

/** Writes a configuration file and returns its path. */
function zooCfg(t: ExecutionContext, lines: readonly string[]): { dir: string; path: string } {
  const dir = temporaryDirectory(t)
  const path = join(dir, 'zoo.cfg')
  writeFileSync(path, [`dataDir=${join(dir, 'data')}`, 'tickTime=2000', ...lines].join('\n'))
  return { dir, path }
}

test('a server runs with the zoo.cfg of a single server, and `srvr` has the lines that zkServer.sh expects', async (t) => {
  const { path } = zooCfg(t, [
    'clientPort=0',
    'clientPortAddress=127.0.0.1',
    'autopurge.purgeInterval=1',
    '4lw.commands.whitelist=ruok, mntr',
  ])
  const server = await serving(startServer(t, [path]))
  const answer = await ask(server.port, 'srvr')
  t.regex(
    answer,
    /^Zookeeper version: 3\.9\.0-vivarium, built on \d\d\/\d\d\/\d{4} \d\d:\d\d UTC$/m,
  )
  t.regex(answer, /^Mode: standalone$/m)
  t.is(await ask(server.port, 'ruok'), 'imok')
  t.regex(await ask(server.port, 'mntr'), /^zk_server_state\tstandalone$/m)
  t.regex(await ask(server.port, 'wchs'), /not in the whitelist/)
  t.is(await terminate(server), 0)
  const { stderr } = await server.child.ended
  t.deepEqual(jsonOf(stderr), [{ note: 'line 5: autopurge.purgeInterval is ignored' }])
})

test('a server applies the settings for clients in its zoo.cfg: logins, quotas, reading without a leader', async (t) => {
  const logins = join(temporaryDirectory(t), 'jaas.conf')
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule'
  writeFileSync(logins, `Server { ${module} required user_bob="pw"; };`, { mode: 0o600 })
  const { path } = zooCfg(t, [
    'clientPort=0',
    'enforce.auth.enabled=true',
    'enforce.auth.schemes=sasl,digest',
    `vivarium.loginFile=${logins}`,
    'jute.maxbuffer=2097152',
    'readonlymode.enabled=true',
  ])
  const { gateway } = planFromZooCfg(path, {})
  const kept = {
    saslUsers: { bob: 'pw' },
    frameBytesMax: 2 ** 21,
    enforceQuota: true,
    readOnly: true,
  }
  t.like(gateway, kept)
  const { address } = await serving(startServer(t, [path]))
  t.like(await vivarium(['ls', '--connect', address]), { code: 1 })
  await t.throwsAsync(connect(address, { auth: 'bob:wrong' }), { code: 'AUTH_FAILED' })
  await using client = await connect(address, { auth: 'bob:pw' })
  t.not(await client.exists('/'), null)
})

test('without clientPortAddress clients are served only on loopback, and a note says so', async (t) => {
  const { path } = zooCfg(t, ['clientPort=0'])
  const server = await serving(startServer(t, [path]))
  t.is(server.host, '127.0.0.1')
  t.is(await terminate(server), 0)
  t.regex((await server.child.ended).stderr, /clients are served on 127\.0\.0\.1:0 only/)
})

test('three servers with one zoo.cfg and their own myid form one ensemble', async (t) => {
  const first = await freePorts(6)
  const secretFile = join(temporaryDirectory(t), 'secret')
  writeFileSync(secretFile, 'the secret of the test\n', { mode: 0o600 })
  // With these lines, each server listens on other addresses than those that the others dial.
  const everywhere = ['quorumListenOnAllIPs=true', `vivarium.secretFile=${secretFile}`]
  const members = [1, 2, 3].map((id) => {
    const port = first + 2 * (id - 1)
    return `server.${id}=127.0.0.1:${port}:${port + 1};0`
  })
  const children = members.map((_, index) => {
    const { dir, path } = zooCfg(t, ['initLimit=10', 'syncLimit=5', ...everywhere, ...members])
    mkdirSync(join(dir, 'data'))
    writeFileSync(join(dir, 'data', 'myid'), `${index + 1}\n`)
    t.is(planFromZooCfg(path, {}).join.listen, `tcp://0.0.0.0:${first + 2 * index}`)
    return startServer(t, [path])
  })
  const servers = await Promise.all(children.map(serving))
  t.deepEqual(
    servers.map(({ id, size }) => [id, size]),
    [1, 2, 3].map((id) => [id, 3]),
  )
  const [one, two] = servers
  await vivarium(['create', '--connect', one?.address ?? '', '/shared', 'x'])
  const all = servers.map(({ address }) => address).join(',')
  t.is((await vivarium(['get', '--connect', two?.address ?? '', '/shared'])).code, 0)
  const { code, stdout } = await vivarium(['status', '--json', '--connect', all])
  t.is(code, 0)
  const modes = jsonOf(stdout).map((each) => (each as { readonly mode: string }).mode)
  t.deepEqual(modes.sort(), ['follower', 'follower', 'leader'])
  // Each server ends with the exit code 0, also those that are left without a majority.
  for (const server of servers) t.is(await terminate(server), 0)
})

test('a watch continues at another server when its own is killed, without missing or repeated events', async (t) => {
  const dir = temporaryDirectory(t)
  const children = [1, 2, 3].map(() => {
    return startServer(t, ['--dir', dir, '--size', '3', '--client-port', '0'])
  })
  const [first, second, third] = await Promise.all(children.map(serving))
  if (first === undefined || second === undefined || third === undefined) return t.fail()
  const rest = `${second.address},${third.address}`
  t.like(await vivarium(['create', '--connect', rest, '/watched']), { code: 0 })
  const connect = ['--connect', `${first.address},${rest}`, ...LONG_TIMEOUT]
  const args = ['watch', '--count', '2', ...connect, '/watched']
  const watch = Child.start(t, COMMAND, args)
  await eventually('the watch is set', () => watch.stderr.includes('watches /watched'))
  t.like(await vivarium(['set', '--connect', rest, '/watched', 'one']), { code: 0 })
  await eventually('the first event', () => watch.lines.length === 1)
  // The watch sends a ping after its event. Once this request is answered, so is that ping.
  t.like(await vivarium(['stat', '--connect', first.address, '/watched']), { code: 0 })
  await first.child.kill()
  t.like(await vivarium(['rm', '--connect', rest, '/watched']), { code: 0 })
  const stdout = 'NodeDataChanged /watched\nNodeDeleted /watched\n'
  t.like(await watch.end(), { code: 0, stdout })
})

const BROKEN: readonly (readonly [string, readonly string[], RegExp])[] = [
  ['no client port', [], /clientPort is not set/],
  [
    'no myid',
    ['clientPort=0', 'initLimit=1', 'syncLimit=1', 'server.1=a:1:2', 'server.2=b:1:2'],
    /myid/,
  ],
  ['a bad server', ['clientPort=0', 'server.1=a'], /line 4: server\.1=a: /],
  ['TLS without a certificate', ['secureClientPort=0'], /ssl\.keyStore\.location is not set/],
  [
    'logins without passwords',
    ['clientPort=0', 'sessionRequireClientSASLAuth=true'],
    /line 4: sessionRequireClientSASLAuth=true: vivarium\.loginFile/,
  ],
  ['no login file', ['clientPort=0', 'vivarium.loginFile=/nonexistent'], /nonexistent/],
  ['another port', ['clientPort=1', 'server.1=a:1:2;2'], /clientPort is 1, and server\.1 has 2/],
]

for (const [what, lines, message] of BROKEN) {
  test(`a zoo.cfg is refused, by name: ${what}`, async (t) => {
    const { path } = zooCfg(t, lines)
    const { code, stderr } = await vivarium(['serve', path])
    t.is(code, 2)
    t.true(stderr.includes(path), stderr)
    t.regex(stderr, message)
  })
}

test('a missing zoo.cfg is wrong usage, and so is one together with --dir', async (t) => {
  const missing = await vivarium(['serve', '/nonexistent/zoo.cfg'])
  t.is(missing.code, 2)
  t.regex(missing.stderr, /nonexistent/)
  const { path } = zooCfg(t, ['clientPort=0'])
  t.is((await vivarium(['serve', path, '--dir', '/x'])).code, 2)
})
