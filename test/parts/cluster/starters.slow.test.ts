/**
 * Starts one unchanged program in all documented ways: those of examples/workers/ and of
 * docs/running/cluster.md.
 */
import { execFile, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { install, isInRegistry } from '../../npm.js'
import { CAN_LIMIT_FILE_SIZE, limitFileSize } from '../../file-size-limit.js'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'
import { isRunning, request } from './support.js'

const run = promisify(execFile)

const PM2 = 'pm2@7.0.4'
const MINUTES = 60_000

const withFullDisk = CAN_LIMIT_FILE_SIZE ? test.serial : test.serial.skip
const withPm2 = isInRegistry(PM2) ? test.serial : test.serial.skip

/**
 * Sends requests until `replicas` different replicas have answered. Each answer must have a greater
 * number.
 */
async function served(t: ExecutionContext, ports: readonly number[], replicas = 3): Promise<void> {
  const seen = new Set<string>()
  let last = 0
  const isEnough = async (): Promise<boolean> => {
    for (const port of ports) {
      const body = await request(port).catch(() => '')
      const [, visit = '', replica = ''] = /^visit (\d+), served by replica (\d+)/.exec(body) ?? []
      if (replica === '') continue
      t.true(Number(visit) > last, 'each visit is counted once')
      last = Number(visit)
      seen.add(replica)
    }
    return seen.size >= replicas
  }
  await eventually(`${replicas} replicas serve visits`, isEnough, MINUTES)
}

function starter(t: ExecutionContext, name: string, port: number): Child {
  t.timeout(2 * MINUTES)
  const env = { PORT: String(port), VIVARIUM_DIR: join(temporaryDirectory(t), 'data') }
  const child = Child.start(t, rootPath(`dist/examples/workers/${name}.js`), [], { env })
  t.teardown(() => {
    if (!t.passed) t.log(child.stderr)
  })
  return child
}

async function endsInOrder(t: ExecutionContext, child: Child): Promise<void> {
  child.process.kill('SIGTERM')
  const { code, stderr } = await child.end(MINUTES)
  t.is(code, 0, stderr)
}

test.serial('startWorkers', async (t) => {
  const port = await freePorts(1)
  const child = starter(t, 'start-workers', port)
  await served(t, [port], 5)
  await endsInOrder(t, child)
})

test.serial('node:cluster, by hand', async (t) => {
  const port = await freePorts(1)
  const child = starter(t, 'by-hand', port)
  await served(t, [port])
  await endsInOrder(t, child)
})

test.serial('child_process.fork', async (t) => {
  const port = await freePorts(3)
  const child = starter(t, 'fork', port)
  await served(t, [port, port + 1, port + 2])
  await endsInOrder(t, child)
})

withFullDisk('a service whose replica has failed ends, so that it is started again', async (t) => {
  t.timeout(2 * MINUTES)
  const port = await freePorts(1)
  const env = { PORT: String(port), VIVARIUM_DIR: join(temporaryDirectory(t), 'data') }
  const child = Child.start(t, rootPath('dist/examples/workers/service.js'), [], { env })
  await served(t, [port], 1)
  limitFileSize(child.process.pid, 0)
  await request(port).catch(() => undefined)
  const { code, stderr } = await child.end(MINUTES)
  t.is(code, 1)
  t.regex(stderr, /REPLICA_FAILED[^]*1\.db cannot be used/)
})

/** Returns a line of the documented unit, with the specifiers replaced as by systemd. */
function unitLine(name: string, specifiers: Readonly<Record<string, string>>): string[] {
  const page = readFileSync(rootPath('docs/running/cluster.md'), 'utf8')
  const [, value = ''] = new RegExp(`^${name}=(.*)$`, 'm').exec(page) ?? []
  return value
    .split(' ')
    .map((word) => word.replaceAll(/%(.)/g, (_, letter: string) => specifiers[letter] ?? ''))
}

test.serial('the unit for systemd', async (t) => {
  t.timeout(2 * MINUTES)
  const dir = temporaryDirectory(t)
  symlinkSync(rootPath('dist/examples/workers/service.js'), join(dir, 'service.mjs'))
  const first = await freePorts(3)
  const ports = [first, first + 1, first + 2]
  const services = ports.map((port, index): ChildProcess => {
    const specifiers = { i: String(index + 1), S: dir }
    const [command = '', ...args] = unitLine('ExecStart', specifiers)
    const variables = unitLine('Environment', specifiers).map((variable) => variable.split('='))
    t.deepEqual(
      variables.map(([name]) => name),
      ['VIVARIUM_DIR', 'PORT', 'NODE_APP_INSTANCE'],
    )
    // The options are those of the documentation, except for a free port. With these variables,
    // guard.ts ends the process with this test.
    const { PATH, VIVARIUM_TEST_RUN } = process.env
    const own = { PATH, VIVARIUM_TEST_RUN, PORT: String(port) }
    const env = { ...Object.fromEntries(variables), ...own }
    return spawn(command, args, { cwd: dir, env, stdio: 'inherit' })
  })
  t.teardown(() => services.map((service) => service.kill('SIGKILL')))
  await served(t, ports)
  const ends = services.map((service) => once(service, 'exit'))
  for (const service of services) service.kill('SIGTERM')
  t.deepEqual(
    await Promise.all(ends),
    services.map(() => [0, null]),
  )
})

withPm2('pm2 in cluster mode, and its reload', async (t) => {
  t.timeout(6 * MINUTES)
  const dir = temporaryDirectory(t)
  await install(dir, PM2)
  const port = await freePorts(1)
  const env = {
    ...process.env,
    PM2_HOME: join(dir, 'home'),
    PM2_DISABLE_VERSION_CHECK: 'true',
    VIVARIUM_DIR: join(dir, 'data'),
    PORT: String(port),
  }
  const pm2 = async (...args: string[]): Promise<void> => {
    const command = join(dir, 'node_modules/pm2/bin/pm2')
    const options = { cwd: rootPath('dist/examples/workers'), env, timeout: 2 * MINUTES }
    await run(process.execPath, [command, '--silent', ...args], options)
  }
  const pidFile = join(dir, 'home/pm2.pid')
  // This is always needed, because the daemon of pm2 would outlive this test.
  t.teardown(() => (existsSync(pidFile) ? pm2('kill') : undefined))
  // The name is relative, because pm2 takes a path with a blank for a shell command.
  await pm2('start', 'service.js', '-i', '3', '--name', 'visits')
  await served(t, [port])
  await pm2('reload', 'visits')
  await served(t, [port])
  const daemon = Number(readFileSync(pidFile, 'utf8'))
  await pm2('kill')
  await eventually('the daemon is gone', () => !isRunning(daemon) && !existsSync(pidFile))
})
