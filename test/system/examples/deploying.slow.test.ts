// The programs and setups of docs/guide/deploying.md work as pasted into a new folder.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { request } from '../../parts/cluster/support.js'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'

const MINUTES = 60_000
const PAGE = readFileSync(rootPath('docs/guide/deploying.md'), 'utf8')

/**
 * Writes the programs into a folder like that of `npm init`. Only the ports and the number of
 * processes differ.
 */
function application(t: ExecutionContext, adminPort: number): string {
  const dir = temporaryDirectory(t)
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(rootPath(), join(dir, 'node_modules', 'vivarium'))
  writeFileSync(join(dir, 'package.json'), '{ "type": "commonjs" }')
  const programs = [...PAGE.matchAll(/```js\n\/\/ (\S+)\n([^]*?)```/g)]
  t.deepEqual(
    programs.map(([, name]) => name),
    ['service.mjs', 'main.mjs'],
  )
  for (const [, name = '', code = ''] of programs) {
    const own = code.replace('9464', String(adminPort)).replace('workers: 4', 'workers: 2')
    t.not(own, code)
    writeFileSync(join(dir, name), own.replace('/srv/service/current', dir))
  }
  return dir
}

/** The first shell block with that text below a heading, with each command on one line. */
function shellBlock(heading: string, containing: string): string {
  const blocks = PAGE.slice(PAGE.indexOf(`## ${heading}\n`)).matchAll(/```sh\n([^]*?)```/g)
  const [, block = ''] = [...blocks].find(([text]) => text.includes(containing)) ?? []
  return block.replaceAll('\\\n', '')
}

function variablesIn(block: string): Record<string, string> {
  return Object.fromEntries(
    Array.from(block.matchAll(/\b([A-Z_]+)=(\S+)/g), ([, name, value]) => [name, value]),
  )
}

const doesJob = (child: Child): boolean =>
  child.lines.includes(`process ${child.process.pid} does the job`)

async function isReady(port: number): Promise<boolean> {
  return (await request(port, '/readyz').catch(() => '')) === 'ok\n'
}

async function areReady(ports: readonly number[]): Promise<void> {
  const all = async (): Promise<boolean> => (await Promise.all(ports.map(isReady))).every(Boolean)
  await eventually(`ports ${ports.join(', ')} report ready`, all, 2 * MINUTES)
}

/** Runs the health check of the Compose file, and returns its exit code. */
function composeHealth(port: number): number | null {
  const [, script = ''] = /test: \[CMD, node, -e, "(.*)"\]/.exec(PAGE) ?? []
  return spawnSync(process.execPath, ['-e', script.replace('9464', String(port))]).status
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  test.serial(`the service drains on ${signal}, although a request never ends`, async (t) => {
    t.timeout(4 * MINUTES)
    const port = await freePorts(2)
    const cwd = application(t, port + 1)
    appendFileSync(join(cwd, 'service.mjs'), "shared.zk.on('state', (state) => console.log(state))")
    const service = Child.start(t, 'service.mjs', [], { cwd, env: { PORT: String(port) } })
    t.teardown(() => void (t.passed || t.log(service.lines, service.stderr)))
    await areReady([port + 1])
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    t.teardown(() => socket.destroy())
    await once(socket, 'connect')
    socket.write('GET / HTTP/1.1\r\n')
    t.is(composeHealth(port + 1), 0)
    service.process.kill(signal)
    t.is((await service.end(MINUTES)).code, 0, service.stderr)
    t.true(service.lines.includes('closed'))
  })
}

test.serial('a version that fails after `open` is not deployed on one machine', async (t) => {
  t.timeout(4 * MINUTES)
  const port = await freePorts(3)
  const cwd = application(t, port + 1)
  const main = Child.start(t, 'main.mjs', [], { cwd, env: { PORT: String(port) } })
  await areReady([port + 1, port + 2])
  const file = join(cwd, 'service.mjs')
  const failure = "await opening; await delay(2000); throw new Error('broken')"
  writeFileSync(file, readFileSync(file, 'utf8').replace('await opening', failure))
  main.process.kill('SIGHUP')
  const isDeployed = (): boolean => main.lines.includes('deployed')
  const isOver = (): boolean => isDeployed() || main.stderr.includes('WORKER_FAILED')
  await eventually('the deployment ends', isOver, 2 * MINUTES)
  t.false(isDeployed())
  t.regex(await request(port), /^process \d+$/m)
  main.process.kill('SIGTERM')
  await main.end(MINUTES)
})

test.serial(
  'on one machine each worker has its own metrics port, and SIGHUP replaces the workers',
  async (t) => {
    t.timeout(4 * MINUTES)
    const port = await freePorts(3)
    const dir = application(t, port + 1)
    const main = Child.start(t, 'main.mjs', [], { cwd: dir, env: { PORT: String(port) } })
    await areReady([port + 1, port + 2])
    t.regex(await request(port + 1, '/api/znode?path=/'), /send the token/)
    const before = await request(port)
    t.regex(before, /^process \d+$/m)
    await eventually('the job runs', () =>
      main.lines.some((line) => line.endsWith(' does the job')),
    )
    main.process.kill('SIGHUP')
    await main.said('deployed', 2 * MINUTES)
    await areReady([port + 1, port + 2])
    const pid = Number(before.split(' ')[1])
    t.throws(() => process.kill(pid, 0), { code: 'ESRCH' })
    main.process.kill('SIGTERM')
    const { code, stderr } = await main.end()
    t.is(code, 0, stderr)
  },
)

test.serial(
  'a service answers probes and exits cleanly while it waits for its peers, and three machines form an ensemble',
  async (t) => {
    t.timeout(4 * MINUTES)
    const port = await freePorts(15)
    const ids = [1, 2, 3]
    const peers = Object.fromEntries(ids.map((id) => [id, `tcp://127.0.0.1:${port + id}`]))
    const adminPorts = ids.map((id) => port + 3 * id + 2)
    const dirs = adminPorts.map((adminPort) => application(t, adminPort))
    const start = (id: number, program: string): Child => {
      const env = {
        PORT: String(port + 3 * id + 1),
        VIVARIUM_ID: String(id),
        VIVARIUM_PEERS: JSON.stringify(peers),
        VIVARIUM_SECRET: 'the secret of the test',
      }
      return Child.start(t, program, [], { cwd: dirs[id - 1] ?? '', env })
    }
    const alone = start(1, 'service.mjs')
    await eventually('it waits for the others', () => / waits for /.test(alone.stderr))
    const [ownPort = 0] = adminPorts
    const probe = async (path: string): Promise<number> =>
      (await fetch(`http://127.0.0.1:${ownPort}${path}`)).status
    t.deepEqual(await Promise.all(['/livez', '/readyz', '/servingz'].map(probe)), [200, 503, 503])
    t.is(composeHealth(ownPort), 1)
    alone.process.kill('SIGTERM')
    const { code, stderr } = await alone.end()
    t.is(code, 0, stderr)

    const machines = ids.map((id) => start(id, 'main.mjs'))
    await areReady(adminPorts.flatMap((adminPort) => [adminPort, adminPort + 1]))
    const [first] = machines
    first?.process.kill('SIGHUP')
    await first?.said('deployed', 2 * MINUTES)
    for (const machine of machines) machine.process.kill('SIGTERM')
    for (const machine of machines) t.is((await machine.end(MINUTES)).code, 0, machine.stderr)
  },
)

test.serial('the instances on a laptop pass their job on to those that replace them', async (t) => {
  t.timeout(4 * MINUTES)
  const port = await freePorts(21)
  const cwd = application(t, port + 14)
  const start = (n: number): Child => {
    const block = shellBlock('Identical instances', 'for n in')
      .replace('$(openssl rand -hex 32)', 'a'.repeat(64))
      .replaceAll('$n', String(n))
      .replaceAll(/288(\d)/g, (_, last) => String(port + Number(last)))
      .replaceAll(/808(\d)/g, (_, last) => String(port + 7 + Number(last)))
    return Child.start(t, 'service.mjs', [], { cwd, env: variablesIn(block) })
  }
  const old = [1, 2, 3].map(start)
  await areReady([1, 2, 3].map((n) => port + 14 + n))
  const successors: Child[] = []
  for (const [index, instance] of old.entries()) {
    successors.push(start(4 + index))
    await areReady([port + 18 + index])
    instance.process.kill('SIGTERM')
    t.is((await instance.end(MINUTES)).code, 0, instance.stderr)
  }
  await eventually('a new instance does the job', () => successors.some(doesJob), MINUTES)
  for (const { stderr } of successors) t.notRegex(stderr, /founded|two ensembles/)
})

test.serial('the service is a client of three servers, and outlasts one of them', async (t) => {
  t.timeout(4 * MINUTES)
  const port = await freePorts(10)
  const cwd = application(t, port + 8)
  writeFileSync(join(cwd, 'secret'), 'the secret of the test\n')
  const logins = /```\n(Server \{[^]*?)```/.exec(PAGE)?.[1] ?? ''
  writeFileSync(join(cwd, 'logins'), logins, { mode: 0o600 })
  const local = (block: string): string =>
    block
      .replaceAll(/10\.0\.0\.(\d):2888/g, (_, id) => `127.0.0.1:${port + Number(id)}`)
      .replaceAll(/10\.0\.0\.(\d):2181/g, (_, id) => `127.0.0.1:${port + 3 + Number(id)}`)
  const servers = [1, 2, 3].map((id) => {
    const command = shellBlock('Servers and clients', 'vivarium serve')
      .replace('/var/lib/service --id 1', `data-${id} --id ${id}`)
      .replace('--listen tcp://10.0.0.1', `--listen tcp://10.0.0.${id}`)
      .replace('/etc/service.secret', 'secret')
      .replace('/etc/service.logins', 'logins')
      .replace('10.0.0.1 --client-port 2181', `127.0.0.1 --client-port ${port + 3 + id}`)
    const args = local(command).trim().split(/\s+/).slice(1)
    return Child.start(t, rootPath('dist/module/cli.js'), args, { cwd })
  })
  const env = variablesIn(local(shellBlock('Servers and clients', 'VIVARIUM_CONNECT')))
  const start = (instance: number): Child =>
    Child.start(t, 'service.mjs', [], {
      cwd,
      env: { ...env, PORT: '0', NODE_APP_INSTANCE: String(instance) },
    })
  const first = start(0)
  await eventually('the first client does the job', () => doesJob(first), 2 * MINUTES)
  await servers[0]?.kill()
  const second = start(1)
  await areReady([port + 8, port + 9])
  first.process.kill('SIGTERM')
  t.is((await first.end(MINUTES)).code, 0, first.stderr)
  await eventually('the second client does the job', () => doesJob(second), MINUTES)
  t.false(existsSync(join(cwd, 'data')))
})
