/** What a real worker tells its primary, and what it refuses by itself. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { eventually } from '../../support.js'
import { HANG_MS, run } from './worker-program.js'

const FAILED = { code: 'WORKER_FAILED' }

for (const [name, call] of [
  ['ready()', 'ready()'],
  ['the message of pm2', `process.send('ready')`],
])
  test.serial(`${name} reports what the program has begun before it`, async (t) => {
    const { workers, root, port, noted, release } = await run(
      t,
      `const shared = await open()
      await listen(createServer(), 0)
      await listen(createServer())
      shared.queue('early').work(() => {})
      createServer().listen(port + 1, host)
      createServer().listen({ port: port + 2, host, exclusive: true })
      createServer().listen({ port: port + 3, host, reusePort: true })
      createServer().listen({ port: 0, host, exclusive: true })
      createServer().on('error', () => note('refused')).listen({ port, host, exclusive: true })
      ${call}
      shared.queue('late').work(() => {})
      await until(() => fs.existsSync('go'))
      await listen(createServer(), port + 4)
      ${call}
      note('later')`,
    )
    writeFileSync(join(root, 'go'), '')
    await Promise.all([noted('refused'), noted('later')])
    release('await open(); ready()')
    const { message } = await t.throwsAsync(workers.restart(), FAILED)
    t.deepEqual(message.match(/port \d+ of [\d.]+\d|\/queues\/\w+/g)?.sort(), [
      '/queues/early',
      ...[0, 1, 2, 3].map((offset) => `port ${port + offset} of 127.0.0.1`).sort(),
    ])
  })

test.serial('a new process that would start empty exits before it creates anything', async (t) => {
  const { workers, root, notes, release } = await run(t, `await open('data'); ready()`)
  release(`await open('other').catch(() => {}); note('serves'); ready()`)
  const message = /FOREIGN_CLUSTER.*empty data in .*other, whereas its predecessor had .*data/
  await t.throwsAsync(workers.restart(), { ...FAILED, message })
  t.deepEqual([notes(), existsSync(join(root, 'other'))], [[], false])
  release(`await Promise.all([open('data'), open('further')]); ready()`)
  await workers.restart()
  release(`await open('other'); ready()`)
  await t.throwsAsync(workers.restart({ force: true }), { ...FAILED, message })
  t.false(existsSync(join(root, 'other')))
})

test.serial('a blocked worker is not killed while its inspector is open', async (t) => {
  const { workers } = await run(
    t,
    `const isDebugged = process.env.NODE_APP_INSTANCE === '0'
    if (isDebugged) (await import('node:inspector')).open(0, host)
    ready()
    await delay(1500)
    if (isDebugged) fs.writeFileSync('blocks', '')
    else await until(() => fs.existsSync('blocks')).then(() => delay(1500))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)`,
    { workers: 2, hangTimeout: 1000, stopTimeout: 1 },
  )
  await eventually('the other is killed', () => workers.status()[1]?.death !== undefined, HANG_MS)
  t.is(workers.status()[0]?.death, undefined)
})
