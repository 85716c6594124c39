// Health, metrics and status of a replica over HTTP, as a monitor requests them.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import type { OutgoingHttpHeaders, RequestListener } from 'node:http'
import { tmpdir } from 'node:os'
import { join as path } from 'node:path'
import ava from 'ava'
import type { AdminOptions } from '../../../lib/admin/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'
import { warningsLike } from '../../support.js'
import { ask, unlocked } from './support.js'
import type { Answer } from './support.js'

/** Serial, because these tests need real time, and those of other files simulate it. */
const test = ava.serial

const PROMTOOL = '/usr/bin/promtool'
const dir = mkdtempSync(path(tmpdir(), 'vivarium-admin-'))
let zk: Session

ava.before(async () => {
  zk = await join({ dir })
})

ava.after.always(async () => {
  await zk?.close()
  rmSync(dir, { recursive: true, force: true })
})

async function answerTo(
  url: string,
  options: AdminOptions = {},
  how: { method?: string; headers?: OutgoingHttpHeaders } = {},
): Promise<Answer> {
  const handler = unlocked(zk, options)
  try {
    return await ask(handler, url, how)
  } finally {
    handler.close()
  }
}

test('a replica with a leader is live and ready', async (t) => {
  t.deepEqual(await answerTo('/livez'), { status: 200, body: 'ok\n' })
  t.deepEqual(await answerTo('/readyz?verbose'), { status: 200, body: 'ok\n' })
})

test('a closed replica is not ready', async (t) => {
  const other = mkdtempSync(path(tmpdir(), 'vivarium-admin-'))
  const closed = await join({ dir: other })
  await closed.close()
  const handler = unlocked(closed)
  t.is((await ask(handler, '/readyz')).status, 503)
  handler.close()
  rmSync(other, { recursive: true, force: true })
})

test('a process is ready only while its application has a living session', async (t) => {
  const world = await ensemble({ size: 1 })
  t.teardown(() => world.close())
  const first = await world.join(1)
  const handler = unlocked(first)
  t.teardown(() => handler.close())
  const ready = async (): Promise<number | undefined> => (await ask(handler, '/readyz')).status
  await world.expire(first)
  t.regex((await ask(handler, '/readyz')).body, /no living session/)
  t.is((await ask(handler, '/livez')).status, 200)
  t.is((await ask(handler, '/api/znode?path=/')).status, 200)
  t.is(await ready(), 503, 'the session of the console does not count')
  const next = await first.nextSession()
  t.is(await ready(), 200)
  await world.expire(next)
  t.is(await ready(), 503)
  await first.replica.openSession()
  t.is(await ready(), 200)
})

test('a process that resumes is ready again after an expiry, and not ready while it drains', async (t) => {
  const world = await ensemble({ size: 1 })
  t.teardown(() => world.close())
  const zk = await world.join(1, { resume: true })
  const handler = unlocked(zk)
  t.teardown(() => handler.close())
  await world.expire(zk)
  await using _held = await new Lock(zk, '/lock').acquire()
  t.is((await ask(handler, '/readyz')).status, 200)
  void zk.drain({ timeout: 600_000 })
  t.regex((await ask(handler, '/readyz')).body, /shutting down/)
})

test('a process with an open gateway is ready without a session', async (t) => {
  const world = await ensemble({ size: 1 })
  t.teardown(() => world.close())
  const first = await world.join(1)
  const handler = unlocked(first)
  t.teardown(() => handler.close())
  await world.expire(first)
  const gateway = await serve(first.replica, { port: 0 })
  t.teardown(() => gateway.close())
  await t.throwsAsync(serve(first.replica, { port: gateway.port }), { code: 'EADDRINUSE' })
  t.is((await ask(handler, '/readyz')).status, 200)
  await gateway.close()
  t.is((await ask(handler, '/readyz')).status, 503)
})

test('every metric has its own name in the output', async (t) => {
  const { body } = await answerTo('/metrics')
  const plain = Object.keys(zk.replica.metrics()).filter((name) => !name.startsWith('refused.'))
  const types = body.match(/^# TYPE \S+/gm) ?? []
  // There is one more type for the refusals. There are five histograms, a counter of jobs, and two
  // gauges of the queues.
  t.is(types.length, plain.length + 9)
  t.is(new Set(types).size, types.length)
  t.regex(body, /^vivarium_established 1$/m)
  t.regex(body, /^vivarium_connections_refused_total\{reason="BAD_PROOF"\} 0$/m)
})

test('the durations of writes are counted in a histogram', async (t) => {
  const handler = unlocked(zk)
  await zk.create('/counted')
  await zk.getData('/counted')
  await t.throwsAsync(zk.create('/counted'), { code: 'NODE_EXISTS' })
  const { body } = await ask(handler, '/metrics')
  handler.close()
  const count = Number(/^vivarium_write_seconds_count (\d+)$/m.exec(body)?.[1])
  t.is(count, 2)
  t.regex(body, /^vivarium_write_seconds_bucket\{le="\+Inf"\} 2$/m)
})

test('no two metrics share a family of OpenMetrics', async (t) => {
  const { body } = await answerTo('/metrics')
  const families = Array.from(body.matchAll(/^# TYPE (\S+?)(?:_total)? /gm), ([, name]) => name)
  t.true(families.length > 50)
  t.deepEqual(families, [...new Set(families)])
})

const withPromtool = existsSync(PROMTOOL) ? test : test.skip
withPromtool('Prometheus’s own tool accepts the metrics', async (t) => {
  const { body } = await answerTo('/metrics')
  t.notThrows(() => execFileSync(PROMTOOL, ['check', 'metrics'], { input: body, stdio: 'pipe' }))
})

test('status is JSON', async (t) => {
  const { status, body } = await answerTo('/status')
  t.is(status, 200)
  const told = JSON.parse(body) as Record<string, unknown>
  t.is(told['role'], 'leading')
  t.is(told['id'], 1)
})

test('with a token, every client that sends it gets the status', async (t) => {
  const options = { token: 'secret' }
  t.is((await answerTo('/status', options)).status, 401)
  const ask = (authorization: string): Promise<Answer> =>
    answerTo('/status', options, { headers: { authorization, 'x-forwarded-for': '10.0.0.7' } })
  t.is((await ask('Bearer other')).status, 401)
  t.is((await ask('bearer  secret')).status, 200)
})

test('spaces and line breaks around the token do not count, as in the file of the command', async (t) => {
  const options = { token: '\ufeffsecret\r\n' }
  t.is((await answerTo('/status', options)).status, 401)
  const headers = { authorization: 'Bearer secret' }
  t.is((await answerTo('/status', options, { headers })).status, 200)
  t.throws(() => unlocked(zk, { token: ' \n' }), { code: 'BAD_ARGUMENTS', message: /not be empty/ })
})

test('the handler refuses every method that writes', async (t) => {
  t.is((await answerTo('/status', {}, { method: 'POST' })).status, 405)
  t.deepEqual(await answerTo('/livez', {}, { method: 'HEAD' }), { status: 200, body: '' })
})

test('if the handler is mounted below a path, all other paths belong to the application', async (t) => {
  const handler = unlocked(zk, { path: '/vivarium/' })
  const application: RequestListener = (asked, response) => {
    handler(asked, response, () => response.end('the application'))
  }
  t.is((await ask(application, '/vivarium/livez')).body, 'ok\n')
  for (const url of ['/livez', '/vivarium/else', '/vivarium', '/vivarium/constructor'])
    t.is((await ask(application, url)).body, 'the application')
  t.is((await ask(handler, '/nothing')).status, 404)
  handler.close()
})

test('the option `path` works with and without slashes and spaces around it', async (t) => {
  for (const path of ['/v', 'v', '/v/', 'v/', ' /v/\n']) {
    t.is((await answerTo('/v/livez', { path })).status, 200, path)
    t.is((await answerTo('/v', { path })).status, 308, path)
    t.is((await answerTo('/livez', { path })).status, 404, path)
  }
  for (const path of ['', '/']) t.is((await answerTo('/livez', { path })).status, 200, path)
})

test('an error in an asynchronous route gets status 500, and does not end the process', async (t) => {
  const metrics = (): never => {
    throw new Error('a defect')
  }
  const replica = { status: () => zk.replica.status(), metrics } as unknown as Session['replica']
  const handler = unlocked({ replica })
  t.teardown(() => handler.close())
  const warnings = warningsLike(t, /could not answer a request: .*a defect/)
  t.is((await ask(handler, '/metrics')).status, 500)
  t.is((await warnings()).length, 1)
})

test('a middleware that throws when the headers are written ends only its connection', async (t) => {
  const handler = unlocked(zk)
  t.teardown(() => handler.close())
  const application: RequestListener = (asked, response) => {
    response.writeHead = (): never => {
      throw new Error('a hook has failed')
    }
    handler(asked, response)
  }
  await t.throwsAsync(ask(application, '/metrics'), { code: 'ECONNRESET' })
})

test('a wrong option is refused with its name', (t) => {
  for (const options of [{ token: '' }, { token: 7 }, { path: 7 }, { tokens: 'a' }]) {
    t.throws(() => unlocked(zk, options as AdminOptions), { message: /option/ })
  }
})
