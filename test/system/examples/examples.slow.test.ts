// The examples do what they say: each is run as a reader would run it, in processes of its own.
import ava from 'ava'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../../support.js'
import { Program } from './program.js'

// The load of one example would slow the start of the others, and so last longer itself.
const test = ava.serial

const built = fileURLToPath(new URL('../../../examples/', import.meta.url))

test('the cluster demo verifies all its claims and exits with 0', async (t) => {
  t.timeout(180_000)
  const program = new Program(join(built, 'cluster.js'), [], tmpdir())
  t.teardown(() => program.kill('SIGTERM'))
  const { code } = await program.ended
  t.is(code, 0, program.output)
  t.regex(program.output, /1,000 are in flight at the kill/)
  t.regex(program.output, /each once, in order/)
  t.regex(program.output, /Every claim held/)
})

test('a service follows one configuration, and its job passes on when its process is killed', async (t) => {
  t.timeout(180_000)
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-service-'))
  const port = String(await freePorts(3))
  const start = (id: number): Program =>
    new Program(join(built, 'service.js'), [String(id), dir, port], dir, {
      VIVARIUM_SECRET: 'the secret of the test',
    })
  const services = [1, 2, 3].map(start)
  t.teardown(async () => {
    for (const service of services) service.kill('SIGKILL')
    await Promise.all(services.map((service) => service.ended))
    await rm(dir, { recursive: true })
  })

  await Promise.all(services.map((service) => service.line(/config 0: every 1000 ms/)))
  const leads = services.map((service) => service.line(/leads with token/).then(() => service))
  const leader = await Promise.any(leads)
  const others = services.filter((service) => service !== leader)

  others[0]?.type('50')
  await Promise.all(services.map((service) => service.line(/config 1: every 50 ms/)))
  await leader.line(/run 3$/)

  leader.kill('SIGKILL')
  const next = await Promise.any(leads.filter((_, index) => services[index] !== leader))
  t.true(others.includes(next))
  await next.line(/run 3$/)
  const tokens = await Promise.all([leader, next].map((service) => service.line(/leads with/)))
  const [before = 0, after = 0] = tokens.map((line) => Number(line.split(' ').at(-1)))
  t.true(after > before, 'a later leader has a greater fencing token')

  for (const service of others) service.kill('SIGTERM')
  const ends = await Promise.all(others.map((service) => service.ended))
  t.deepEqual(ends, [
    { code: 0, signal: null },
    { code: 0, signal: null },
  ])
})

test('every process of a service is replaced under load, and no write fails', async (t) => {
  t.timeout(240_000)
  const program = new Program(join(built, 'rolling-restart.js'), ['4'], tmpdir())
  t.teardown(() => program.kill('SIGTERM'))
  const { code } = await program.ended
  t.is(code, 0, program.output)
  t.regex(program.output, /^0 failed writes, longest gap \d+ ms$/m)
})

test('requests, elections and jobs become spans, with the error of those that failed', async (t) => {
  const program = new Program(join(built, 'opentelemetry.js'), [], tmpdir())
  t.teardown(() => program.kill('SIGKILL'))
  t.is((await program.ended).code, 0, program.output)
  t.regex(program.output, /^vivarium election \d+ ms .*"vivarium.role":"leading"/m)
  t.regex(program.output, /^vivarium create \d+ ms \{"vivarium.path":"\/greeting"/m)
  t.regex(program.output, /^vivarium create \d+ ms failed: create \/greeting/m)
  const [, trace] = /^vivarium put .*("trace":"\w+")/m.exec(program.output) ?? []
  t.regex(program.output, new RegExp(`^vivarium job .* failed: .*attempt":1,${trace}`, 'm'))
  t.regex(program.output, new RegExp(`^vivarium job \\d+ ms \\{.*attempt":2,${trace}`, 'm'))
  t.regex(program.output, new RegExp(`^send mail .*${trace}`, 'm'))
})
