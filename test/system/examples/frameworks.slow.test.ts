// The programs of docs/reference/frameworks.md get SIGTERM under load, while a job and a request
// need a database pool.
import test from 'ava'
import { transformSync } from 'esbuild'
import { symlinkSync, writeFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { join } from 'node:path'
import { open } from '../../../lib/index.js'
import { readPage } from '../../repository/pages.js'
import { Child, eventually, freePorts, rootPath, withoutSlowWarnings } from '../../support.js'
import { project } from './manual.js'

const PAGE = readPage('docs/reference/frameworks.md')
const CLIENTS = 8

/**
 * The job and the slow request go on until the signal has come. The request outlasts the job, and
 * also the load, whose end the test reports with SIGWINCH. NestJS would shut down on the usual
 * signals.
 */
const POOL = `
let isPoolOpen = true
const endPool = async () => void ((isPoolOpen = false), console.log('the pool ends'))
const signalled = new Promise((resolve) => process.once('SIGTERM', resolve))
const unloaded = new Promise((resolve) => process.once('SIGWINCH', resolve))
async function query(name, delayMs, after) {
  console.log(name + ' begins')
  await Promise.all([signalled, after])
  await new Promise((resolve) => setTimeout(resolve, delayMs))
  if (!isPoolOpen) throw new Error('the pool has ended')
  console.log(name + ' is saved')
}
const slow = (shared) => query('the request', 800, unloaded).then(() => shared.store('hits').add('all'))
function startJob(shared) {
  shared.queue('mails').work(() => query('the job', 400))
  return shared.queue('mails').put('a receipt')
}
`

/** A busy machine may need more than the default timeout. */
const LONG_TIMEOUT = { 'cleanup:': 'timeout: 60_000, $&' }

const NEST = {
  'class Jobs {':
    '$& @Inject(VIVARIUM) shared; onApplicationBootstrap() { void startJob(this.shared) }',
  "  @Get('hits')": "@Get('slow') slow() { return slow(this.shared) }\n$&",
  // The root module is the first that Nest destroys.
  'providers: [Jobs': "$&, { provide: 'pool', useValue: { onModuleDestroy: endPool } }",
}

/** Each row has the file of the page, and the replacements that add the pool to it. */
const PROGRAMS: Record<string, [file: string, changes: Record<string, string>]> = {
  Express: [
    'express.js',
    {
      'const server =':
        "app.get('/slow', async (_, response) => response.json(await slow(shared)))\nawait startJob(shared)\n$&",
      // The program is ready only when it has bound its port, which `listen` does asynchronously.
      '{ server })':
        "{ server, cleanup: endPool, timeout: 60_000 })\nawait new Promise((resolve) => server.once('listening', resolve))",
    },
  ],
  Fastify: [
    'fastify.js',
    {
      'await app.listen':
        "app.addHook('onClose', endPool).get('/slow', () => slow(shared))\nawait startJob(shared)\n$&",
      ...LONG_TIMEOUT,
    },
  ],
  NestJS: ['nest.ts', { ...NEST, ...LONG_TIMEOUT }],
  'NestJS with enableShutdownHooks': [
    'nest.ts',
    {
      ...NEST,
      'forRoot()': 'forRoot({ shutdownTimeout: 60_000 })',
      'gracefulShutdown(app.get<Shared>(VIVARIUM), { server: app.getHttpServer(), cleanup: () => app.close() })':
        'app.enableShutdownHooks([], { useProcessExit: true })',
    },
  ],
}

function programOf(file: string, changes: Record<string, string>): string {
  let code = PAGE.split(`\n// ${file}\n`)[1]!.split('```')[0]!
  for (const [from, to] of Object.entries(changes)) {
    if (!code.includes(from)) throw new Error(`${file} lacks ${from}`)
    code = code.replace(from, to)
  }
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } }
  return transformSync(`${POOL}${code}\nconsole.log('ready')`, { loader: 'ts', tsconfigRaw }).code
}

/** Resolves with the status, or with the code of the error. */
function request(port: number, path: string, agent: Agent): Promise<unknown> {
  return new Promise((resolve) => {
    const fail = (error: NodeJS.ErrnoException): void =>
      resolve(error.syscall === 'connect' || !outgoing.reusedSocket ? 'not accepted' : error.code)
    const outgoing = get({ host: '127.0.0.1', port, path, agent }, (response) => {
      response.on('error', fail).on('end', () => resolve(response.statusCode))
      response.resume()
    }).on('error', fail)
  })
}

for (const [name, [file, changes]] of Object.entries(PROGRAMS)) {
  test.serial(`${name} fails no request, and neither cuts off nor repeats a job`, async (t) => {
    t.timeout(120_000)
    const [cwd, port] = [project(t), await freePorts(1)]
    for (const lent of ['express', 'fastify', '@nestjs'])
      symlinkSync(rootPath(`node_modules/${lent}`), join(cwd, 'node_modules', lent), 'junction')
    writeFileSync(join(cwd, 'service.mjs'), programOf(file, changes))
    // As in Jest, `require` cannot load NestJS then.
    const execArgv = name === 'NestJS' ? ['--no-experimental-require-module'] : []
    const service = Child.start(t, 'service.mjs', [], {
      cwd,
      execArgv,
      env: { PORT: String(port) },
    })
    await service.said('ready')

    const agent = new Agent({ keepAlive: true })
    t.teardown(() => agent.destroy())
    const slow = request(port, '/slow', agent)
    let served = 0
    const clients = Array.from({ length: CLIENTS }, async () => {
      for (;;) {
        const outcome = await request(port, '/hits', agent)
        if (outcome !== 200) return outcome
        served += 1
      }
    })
    await Promise.all([service.said('the job begins'), service.said('the request begins')])
    await eventually('the load runs', () => served >= 100)
    service.process.kill('SIGTERM')
    const outcomes = await Promise.all(clients)
    service.process.kill('SIGWINCH')

    const { code, stderr } = await service.end()
    t.deepEqual(
      { code, stderr: withoutSlowWarnings(stderr), slow: await slow },
      { code: 0, stderr: '', slow: 200 },
    )
    t.deepEqual(outcomes, Array(CLIENTS).fill('not accepted'))
    t.deepEqual(
      service.lines.filter((line) => /saved|pool/.test(line)),
      ['the job is saved', 'the request is saved', 'the pool ends'],
    )
    await using shared = await open(join(cwd, 'data'))
    t.is(await shared.store('hits').get('all'), served + 1, 'each counted request was answered')
    t.deepEqual(new Set(Object.values(await shared.queue('mails').counts())), new Set([0]))
  })
}

test.serial('the NestJS program with a processor runs its job and shuts down', async (t) => {
  t.timeout(120_000)
  const cwd = project(t)
  symlinkSync(rootPath('node_modules/@nestjs'), join(cwd, 'node_modules/@nestjs'), 'junction')
  writeFileSync(join(cwd, 'service.mjs'), programOf('nest-queue.ts', {}))
  // As in Jest, `require` cannot load NestJS then.
  const execArgv = ['--no-experimental-require-module']
  const service = Child.start(t, 'service.mjs', [], { cwd, execArgv })
  await Promise.all([service.said('ready'), service.said('welcome, ada@example.com')])
  service.process.kill('SIGTERM')
  const { code, stderr } = await service.end()
  t.is(code, 0, stderr)
})

test.serial('the CommonJS program counts requests, runs its job and shuts down', async (t) => {
  t.timeout(120_000)
  const [cwd, port] = [project(t), await freePorts(1)]
  const page = readPage('docs/reference/installing.md')
  writeFileSync(join(cwd, 'service.cjs'), page.split('\n// service.cjs\n')[1]!.split('```')[0]!)
  const service = Child.start(t, 'service.cjs', [], { cwd, env: { PORT: String(port) } })
  await service.said('the report runs')
  const count = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}`)).text()
  t.deepEqual([await count(), await count()], ['1', '2'])
  service.process.kill('SIGTERM')
  const { code, stderr } = await service.end()
  t.is(code, 0, stderr)
})
