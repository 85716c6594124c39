/** A service on a Unix socket, behind nginx with the manual's configuration. */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { get } from 'node:http'
import test from 'ava'
import { hasNginx, locationIn, startNginx } from '../../nginx.js'
import { Child, eventually, pause } from '../../support.js'
import { COMMAND } from '../cli/support.js'
import { HANG_MS, service, site } from './site.js'
import { request } from './support.js'

const behindNginx = hasNginx ? test.serial : test.skip

for (const [name, deletion] of [
  ['keeps', ''],
  [
    'deletes',
    'if (existsSync(path)) await unlink(path).catch(() => {}); process.on("disconnect", () => rmSync(path, { force: true }))',
  ],
] as const)
  behindNginx(
    `a program that ${name} its socket answers in a reload, and after a kill`,
    async (t) => {
      const { root, current, data, env, release, run } = await site(t)
      const path = `${root}/web.sock`
      const program = (version: string) => `
      import { existsSync, rmSync } from 'node:fs'
      import { unlink } from 'node:fs/promises'
      import { createServer } from 'node:http'
      import { open } from 'vivarium'
      import { ready } from 'vivarium/cluster'
      const path = '${path}'
      ${deletion}
      await open()
      createServer((request, response) => response.end('${version}')).listen({ path, writableAll: true })
      ready()`
      const port = await startNginx(
        t,
        locationIn('docs/running/workers.md').replace('/run/service', root),
      )
      const answers = (version: string) =>
        eventually('an answer', async () => (await request(port)) === version, HANG_MS)
      async function start(): Promise<Child> {
        const args = ['start', 'service.mjs', '--workers', '3', '--min-uptime', '0', '--dir', data]
        const primary = Child.start(t, COMMAND, args, { cwd: current, env })
        const areReady = async () => (await run('workers')).stdout.match(/ ready /g)?.length === 3
        await eventually('the start', areReady, HANG_MS)
        return primary
      }
      release('a', program('a'))
      const first = await start()
      await answers('a')

      // From here on, each request comes through a socket that the primary has put back.
      if (name === 'keeps') rmSync(path)
      await answers('a')
      release('b', program('b'))
      const seen = new Set<string>()
      const reload = { isOver: false }
      const reloaded = run('reload').finally(() => (reload.isOver = true))
      while (!reload.isOver) seen.add(await request(port))
      t.deepEqual([(await reloaded).code, [...seen].sort()], [0, ['a', 'b']])
      rmSync(path)
      await answers('b')
      t.is(statSync(path).mode & 0o222, 0o222)
      const sockets = () => readdirSync(root).filter((file) => file.includes('sock'))
      t.deepEqual(sockets(), ['web.sock'])

      const listed = (await run('workers', '--json')).stdout.trim().split('\n')
      const pids = listed.map((line) => JSON.parse(line).pid as number)
      for (const pid of [...pids, first.process.pid!]) process.kill(pid, 'SIGKILL')
      await first.end()
      const second = await start()
      await answers('b')
      t.notRegex(second.stderr, /EADDRINUSE/)
      second.process.kill('SIGTERM')
      await second.end()
      t.deepEqual(sockets(), [])
    },
  )

test.serial('a socket that was put back avoids a worker that is blocked', async (t) => {
  const { root, data, release, start, run, releaseJob } = await site(t)
  const socketPath = `${root}/web.sock`
  const blocking = `createServer(({ url }, response) => {
    if (url === '/block') console.log('blocks')
    while (url === '/block' && !existsSync(process.env.RELEASE_JOB));
    response.end()
  }).listen('${socketPath}')`
  release('a', service('a', blocking))
  const primary = await start('--dir', data, '--workers', '2')
  const isShared = async () =>
    (await run('workers', '--json')).stdout.split(socketPath).length === 3
  await eventually('both workers listen', isShared, HANG_MS)
  rmSync(socketPath)
  await eventually('the socket', () => existsSync(socketPath), HANG_MS)
  let answered = 0
  const ask = (path: string) =>
    get({ socketPath, path, agent: false }, () => (answered += 1)).on('error', () => undefined)
  try {
    ask('/block')
    await primary.said('blocks')
    // As in Node, one connection may wait for the blocked worker.
    for (let sent = 1; sent <= 6; sent += 1) {
      ask('/')
      await pause(300)
      await eventually('all answers but one', () => answered >= sent - 1, 30_000)
    }
  } finally {
    releaseJob()
  }
  await eventually('all answers', () => answered === 7, HANG_MS)
  t.is((await run('workers')).code, 0)
})
