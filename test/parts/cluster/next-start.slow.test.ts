/**
 * With real processes: a reload that succeeds leaves a service that works, also after a restart.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { Child, eventually, freePorts } from '../../support.js'
import { COMMAND } from '../cli/support.js'
import { HANG_MS, service, site } from './site.js'
import { request } from './support.js'

test.serial(
  'a reload refuses empty data, and moves to another server only with --force',
  async (t) => {
    const { root, current, data, port, release, start, run } = await site(t)
    const serve = async (name: string) => {
      const clientPort = await freePorts(1)
      const server = Child.start(t, COMMAND, [
        'serve',
        '--dir',
        `${root}/${name}`,
        '--client-port',
        String(clientPort),
      ])
      await eventually(
        'the server',
        () => (server.lines.join() + server.stderr).includes(String(clientPort)),
        HANG_MS,
      )
      return clientPort
    }
    const [one, two] = await Promise.all([serve('one'), serve('two')])
    const reloadWith = (text: string, ...flags: string[]) => (
      writeFileSync(`${current}/.env`, text),
      run('reload', ...flags)
    )
    release('a')
    writeFileSync(`${current}/.env`, `VIVARIUM_CONNECT=127.0.0.1:${one}`)
    await start('--dir', data, '--dotenv', '.env')
    t.is(await request(port, '/count'), '1')

    const refused = await reloadWith('', '--force')
    t.is(refused.code, 1)
    t.regex(refused.stderr, /would start with empty data/)
    t.deepEqual(readdirSync(data).sort(), ['.gitignore', 'start1.ctl'])
    t.is((await reloadWith(`VIVARIUM_CONNECT=localhost:${one}`)).code, 0)
    t.is(await request(port, '/count'), '2')
    const other = `VIVARIUM_CONNECT=127.0.0.1:${two}`
    t.regex(
      (await reloadWith(other)).stderr,
      /FAILED: [^]*To move to another server on purpose, reload with --force/,
    )
    t.is(await request(port, '/count'), '3')
    t.is((await reloadWith(other, '--force')).code, 0)
    t.is(await request(port, '/count'), '1')
  },
)

test.serial('a reload creates no directory in place of the one with the data', async (t) => {
  const { root, current, data, release, start, run } = await site(t)
  release('a')
  writeFileSync(`${current}/.env`, `VIVARIUM_DIR=${data}`)
  await start('--dotenv', '.env')
  writeFileSync(`${current}/.env`, `VIVARIUM_DIR=${root}/typo`)
  const { code, stderr } = await run('reload')
  t.is(code, 1)
  t.regex(stderr, /would start with empty data in \S+typo, whereas its predecessor had \S+data/)
  release('b', service('b', '', "'./own'"))
  writeFileSync(`${current}/.env`, `VIVARIUM_DIR=${data}`)
  t.is((await run('reload')).code, 1)
  t.deepEqual([`${root}/typo`, `${current}/own`].filter(existsSync), [])
})

test.serial('a release may add a directory if it opens the former data first', async (t) => {
  const { root, data, release, start, run } = await site(t)
  release('a')
  await start('--dir', data)
  const opening = (calls: string) => service('b').replace('const shared = await open()', calls)
  release('b', opening(`await open('${root}/cache'); const shared = await open()`))
  t.regex(
    (await run('reload')).stderr,
    /FAILED: [^]*To add further data, open the former data first/,
  )
  t.false(existsSync(`${root}/cache`))
  release('c', opening(`const [shared] = await Promise.all([open(), open('${root}/cache')])`))
  t.is((await run('reload')).code, 0)
  t.true(existsSync(`${root}/cache`))
})

test.serial('releases share a socket through a link, and another host is named', async (t) => {
  const { root, current, data, release, start, run } = await site(t)
  mkdirSync(`${root}/run`)
  const port = await freePorts(1)
  const deploy = (version: string, host: string) => {
    const listen = `createServer().listen(process.cwd() + '/run/s'); createServer().listen(${port}, '${host}')`
    release(version, service(version, listen))
    symlinkSync(`${root}/run`, `${current}/run`)
  }
  deploy('a', '127.0.0.2')
  await start('--dir', data)
  deploy('b', '127.0.0.1')
  t.regex((await run('reload')).stderr, /FAILED: .* without port \d+ of 127\.0\.0\.2, which/)
  deploy('c', '127.0.0.2')
  t.is((await run('reload')).code, 0)
})

test.serial('a worker can remove the directory of a socket of its own', async (t) => {
  const { root, data, release, start } = await site(t)
  const own = `import('node:fs').then((fs) => {
    const dir = fs.mkdtempSync('${root}/own-')
    const other = createServer().listen(dir + '/s', () => other.close(() => {
      fs.rmSync(dir + '/s', { force: true })
      fs.rmdirSync(dir)
      console.log('it is removed')
    }))
  })`
  release('a', service('a', own))
  await (await start('--dir', data)).said('it is removed')
  t.false(readdirSync(root).some((name) => name.startsWith('own-')))
})

test.serial('an empty directory stays empty until the program opens it', async (t) => {
  const { data, release, start } = await site(t)
  const look = `await delay(1000)\nconsole.log('files:', (await import('node:fs')).readdirSync(process.env.VIVARIUM_DIR).length)`
  release('a', service('a').replace('const shared', `${look}\nconst shared`))
  mkdirSync(data)
  const primary = await start('--dir', data)
  t.is(primary.lines[0], 'files: 0')
})

test.serial('`workers` and `reload` see a program that is still starting', async (t) => {
  const { current, data, env, port, release, run, releaseJob } = await site(t)
  const slow = `if (process.env.NODE_APP_INSTANCE === '1') {
    while (!existsSync(process.env.RELEASE_JOB)) await delay(20)
    ready()
  }`
  release('a', service('a').replace('const shared', `${slow}\nconst shared`))
  mkdirSync(data)
  Child.start(
    t,
    COMMAND,
    ['start', 'service.mjs', '--workers', '2', '--min-uptime', '0', '--dir', data],
    { cwd: current, env },
  )
  await eventually('an answer', () => request(port).then(Boolean, () => false), HANG_MS)
  const workers = await Child.start(t, COMMAND, ['workers', '--dir', data]).end()
  t.is(workers.code, 3)
  t.regex(workers.stdout, /^service +2 +\d+ +starting/m)
  release('b')
  const reload = Child.start(t, COMMAND, ['reload', '--dir', data, '--timeout', '1m'])
  await eventually('the wait', () => reload.stderr.includes('waits for service to start'), HANG_MS)
  releaseJob()
  t.is((await reload.end(HANG_MS)).code, 0, reload.stderr)
  t.deepEqual([await request(port), await request(port)], ['b b', 'b b'])
  t.is((await run('workers')).code, 0)
})

for (const call of [
  'server.close()',
  "import('node:cluster').then((cluster) => cluster.default.worker.disconnect())",
])
  test.serial(`after ${call}, \`workers\` fails until a reload`, async (t) => {
    const { data, port, release, start, run } = await site(t)
    release(
      'a',
      service('a').replace("if (url === '/job')", `if (url === '/close') void ${call}\n$&`),
    )
    await start('--dir', data)
    await request(port, '/close')
    await eventually('a sick worker', async () => (await run('workers')).code === 1, HANG_MS)
    t.regex((await run('workers')).stdout, /is sick: it (lacks port|has closed its channel)/)
    t.is((await run('reload')).code, 0)
    t.deepEqual([await request(port), (await run('workers')).code], ['a a', 0])
  })

test.serial('a job that has loaded signal-exit gets its time, and its hook runs', async (t) => {
  const { data, port, release, start, run, releaseJob } = await site(t)
  const hook = ";(await import('signal-exit')).onExit(() => console.log('the hook runs'))"
  release('a', service('a').replace(/gracefulShutdown\(.*/, hook))
  const primary = await start('--dir', data)
  await request(port, '/job')
  await primary.said('the job begins')
  const reloaded = run('reload', '--drain-timeout', '30m')
  await eventually('the stop', () => primary.stderr.includes('is stopping'), HANG_MS)
  await request(port)
  releaseJob()
  t.notRegex((await reloaded).stderr, /cut off/)
  await primary.said('the hook runs')
  t.deepEqual(primary.lines, ['the job begins', 'the job is done', 'the hook runs'])
})

test.serial('`workers` shows what a worker offers', async (t) => {
  const { data, port, release, start, run } = await site(t)
  release('a')
  await start('--dir', data)
  const line = `worker 1 of service: port ${port} of 127.0.0.1, the consumer of /queues/jobs\n`
  const asTerminal = ['--import', 'data:text/javascript,process.stdout.isTTY=true']
  const listInTerminal = (): string =>
    String(spawnSync(process.execPath, [...asTerminal, COMMAND, 'workers', '--dir', data]).stdout)
  await eventually('the list', () => listInTerminal().endsWith(line), HANG_MS)
  t.regex((await run('workers')).stdout, /^NAME .*\nservice .*\n$/, 'a script gets only the table')
})
