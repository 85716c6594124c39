// What only real processes show of `open`: their exit, their threads, their ports and their module
// systems.
import { fileURLToPath } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from 'vivarium/cluster'
import { open } from 'vivarium'
import { serve } from 'vivarium/gateway'
import {
  Child,
  eventually,
  freePorts,
  pause,
  rootPath,
  temporaryDirectory,
  withoutSlowWarnings,
} from '../../support.js'
import { fourLetterWord } from '../interop/apache-zookeeper.js'

type Variables = Record<string, string>

const PROGRAM = fileURLToPath(new URL('open-program.js', import.meta.url))
const BLOCK_MS = 20_000

async function replicaIn(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const shared = await open(dir)
  t.teardown(() => shared.close())
  return { dir, shared }
}

async function gatewayOf(t: ExecutionContext): Promise<string> {
  const { port } = await serve((await replicaIn(t)).shared, { port: 0 })
  return `127.0.0.1:${port}`
}

const deployments: Record<string, (t: ExecutionContext) => Promise<Variables>> = {
  replica: async (t) => ({ VIVARIUM_DIR: temporaryDirectory(t) }),
  client: async (t) => ({ VIVARIUM_CONNECT: await gatewayOf(t) }),
}

async function endOf(child: Child): Promise<object> {
  const ended = await child.end()
  return { ...ended, stderr: withoutSlowWarnings(ended.stderr) }
}

for (const [kind, variablesOf] of Object.entries(deployments)) {
  test.serial(`a ${kind} with all kinds of work exits by itself after drain`, async (t) => {
    const child = Child.start(t, PROGRAM, ['drain'], { env: await variablesOf(t) })
    t.like(await endOf(child), { code: 0, stdout: 'drained: true\n', stderr: '' })
  })

  test.serial(`the CommonJS build opens a ${kind}`, async (t) => {
    // Otherwise `require` gets the ES module, where Node.js can do that.
    const flag = '--no-experimental-require-module'
    const execArgv = process.allowedNodeEnvironmentFlags.has(flag) ? [flag] : []
    const child = Child.start(t, PROGRAM, ['require'], { env: await variablesOf(t), execArgv })
    const stdout = `a second copy: true\nstored\nreplica: ${kind === 'replica'}\n`
    t.like(await endOf(child), { code: 0, stdout, stderr: '' })
  })
}

test.serial(
  'in a directory, a job that blocks for 20 s keeps its session and runs once',
  async (t) => {
    const { dir, shared } = await replicaIn(t)
    const child = Child.start(t, PROGRAM, ['work', String(BLOCK_MS)], {
      env: { VIVARIUM_DIR: dir },
    })
    await child.said('working')
    const queue = shared.queue('q')
    await queue.put('long')
    await child.said('attempt 1')
    queue.work(() => t.fail('the job has gone to another process'))
    await pause(BLOCK_MS)
    await eventually('the queue is empty', async () =>
      Object.values(await queue.counts()).every((count) => count === 0),
    )
    child.process.kill('SIGUSR2')
    t.like(await child.end(), { code: 0, stdout: 'working\nattempt 1\nthe same session: true\n' })
  },
)

test.serial('workers share the port of a gateway, which ends with close and drain', async (t) => {
  const [{ dir }, port] = [await replicaIn(t), await freePorts(1)]
  const child = Child.start(t, PROGRAM, ['serve', String(port)], { env: { VIVARIUM_DIR: dir } })
  await child.said('serving')
  // Each gateway counts its own requests. So two first answers come from two workers.
  const received: string[] = []
  for (let round = 0; round < 4; round += 1)
    received.push(/Received: \d+/.exec(await fourLetterWord(port, 'srvr'))?.[0] ?? '')
  t.is(new Set(received).size, 2, received.join())
  child.process.kill('SIGUSR2')
  await child.said('ended')
  await eventually('the port is closed', () =>
    fourLetterWord(port, 'srvr').then(
      () => false,
      (error: NodeJS.ErrnoException) => error.code === 'ECONNREFUSED',
    ),
  )
  child.process.kill('SIGUSR2')
  t.like(await endOf(child), { code: 0, stderr: '' })
})

test.serial('workers that are clients close their sessions when they end', async (t) => {
  const { shared } = await replicaIn(t)
  const env = { VIVARIUM_CONNECT: `127.0.0.1:${(await serve(shared, { port: 0 })).port}` }
  await shared.zk.create('/workers')
  const count = async (): Promise<number> => {
    await shared.zk.sync()
    return (await shared.zk.getChildren('/workers')).children.length
  }
  const workers = await startWorkers({ workers: 2, exec: PROGRAM, args: ['member'], env })
  t.teardown(() => workers.close())
  await eventually('both have their znode', async () => (await count()) === 2)
  await workers.close()
  t.is(await count(), 0)
})

test.serial('a client cannot serve a gateway', async (t) => {
  const client = await open({ connect: await gatewayOf(t) })
  t.teardown(() => client.close())
  await t.throwsAsync(serve(client, { port: 0 }), {
    code: 'BAD_ARGUMENTS',
    message: /a gateway needs a replica, but open has made this process a client/,
  })
})

test.serial('the command lock and the lock of that name exclude each other', async (t) => {
  const { dir, shared } = await replicaIn(t)
  const command = (flags: string[], code: string): Child => {
    const words = ['lock', '--dir', dir, ...flags, '/locks/report', '--', process.execPath]
    return Child.start(t, rootPath('dist/module/cli.js'), [...words, '-e', code])
  }
  const refused = await shared.lock('report', () => command(['-n', '-E', '9'], '').end())
  t.is(refused.code, 9, refused.stderr)

  const holder = command([], 'console.log(process.pid); setInterval(() => {}, 1000)')
  await eventually('the command runs', () => holder.lines.length > 0)
  let isHeld = false
  const locking = shared.lock('report', () => (isHeld = true))
  await eventually('both are in line', async () => {
    return isHeld || (await shared.zk.getChildren('/locks/report')).children.length === 2
  })
  await shared.zk.sync()
  t.false(isHeld)
  process.kill(Number(holder.lines[0]))
  t.true(await locking)
  await holder.end()
})
