/**
 * What the commands say about long jobs, broken releases and sick workers. The simulation has the
 * rules, and these tests show that real processes follow them.
 */
import { readdirSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { Child, eventually, freePorts, pause, temporaryDirectory } from '../../support.js'
import { COMMAND } from '../cli/support.js'
import { HANG_MS, service, site } from './site.js'
import { isRunning, request } from './support.js'

const OWN_DRAIN = `process.on('SIGTERM', async () => {
    server.close()
    await shared.zk.drain({ timeout: 1000 })
    process.exit()
  })`
const SHUTDOWNS = [
  ['a drain of its own', OWN_DRAIN],
  ['the default shutdown', ''],
  ['gracefulShutdown', 'gracefulShutdown(shared, { server, timeout: 1000 })'],
] as const
const withShutdown = (code: string): string => service('a').replace(/gracefulShutdown\(.*/, code)

for (const [name, code] of SHUTDOWNS) {
  test.serial(`with ${name}, a reload names a lost job, or waits for it`, async (t) => {
    const { data, port, release, start, run, releaseJob } = await site(t)
    release('a', withShutdown(code))
    const primary = await start('--dir', data, '--stop-timeout', '8s', '--drain-timeout', '30m')
    await request(port, '/job')
    await primary.said('the job begins')
    const cut = await run('reload', '--drain-timeout', '0', '--json')
    t.is(cut.code, 0)
    t.regex(JSON.parse(cut.stdout).cutOff.join(), /of worker 1 .*cut off the item \/queues\/jobs#/)

    await eventually('the job runs again', () => primary.lines.length === 2, HANG_MS)
    const reload = Child.start(t, COMMAND, ['reload', '--dir', data, '--timeout', '1m'])
    await eventually(
      'it says so',
      () => /waits for .* to finish the item/.test(reload.stderr),
      HANG_MS,
    )
    // Together with the delay of that message, this outlasts every other timeout.
    await pause(4500)
    releaseJob()
    t.notRegex((await reload.end()).stderr, /cut off/)
    t.deepEqual(primary.lines.slice(2), ['the job is done'])
  })
}

for (const [name, code] of SHUTDOWNS) {
  test.serial(`with ${name}, a killed primary costs no request and no last backup`, async (t) => {
    const { data, port, env, release, start, releaseJob } = await site(t)
    const archive = temporaryDirectory(t)
    const patient = code
      .replace('1000', `${HANG_MS}`)
      .replace('server.close()', 'await new Promise((end) => server.close(end))')
    const slow = `server.removeAllListeners('request').on('request', async ({ url }, response) => {
      if (url !== '/slow') return response.end(String(process.pid))
      console.log('asked')
      while (!existsSync(process.env.RELEASE_JOB)) await delay(20)
      console.log('this line has no reader')
      response.end('done')
    })
    ${patient}`
    env['VIVARIUM_ARCHIVE'] = archive
    release('a', withShutdown(slow))
    const primary = await start('--dir', data)
    const pid = Number(await request(port))
    const answer = request(port, '/slow').catch(String)
    await primary.said('asked')
    await primary.kill()
    await pause(500)
    releaseJob()
    t.is(await answer, 'done')
    await eventually('the end', () => !isRunning(pid), HANG_MS)
    t.regex(readdirSync(archive).join(), /ended-1-of-1/)
  })
}

test.serial('a worker that ignores SIGTERM does not outlive its primary for long', async (t) => {
  const { data, port, release, start } = await site(t)
  release('a', withShutdown("process.on('SIGTERM', () => {})"))
  const primary = await start('--dir', data, '--stop-timeout', '1s')
  const pid = Number(await request(port, '/pid'))
  await primary.kill()
  await t.notThrowsAsync(eventually('the end', () => !isRunning(pid)))
})

test.serial(
  'a drain covers a job that a request starts late, and ends with the primary',
  async (t) => {
    const { data, port, release, start, run } = await site(t)
    const late = `server.removeAllListeners('request').on('request', async ({ url }, response) => {
    if (url !== '/late') return response.end('ok')
    console.log('asked')
    while (!shared.zk.draining) await delay(20)
    await shared.lock('a', () => delay(7000).then(() => response.end('done')).then(() => delay(1e9)))
  })`
    release('a', withShutdown(late))
    const primary = await start('--dir', data, '--stop-timeout', '8s', '--drain-timeout', '30m')
    const { pid } = JSON.parse((await run('workers', '--json')).stdout)
    const answer = request(port, '/late')
    await primary.said('asked')
    const reloaded = run('reload')
    t.is(await answer, 'done')
    primary.process.kill('SIGKILL')
    await eventually('the end', () => !isRunning(pid), HANG_MS)
    t.is((await reloaded).code, 3)
  },
)

for (const call of ['shared.zk.close().then(() => process.exit())', 'process.exit()']) {
  test.serial(`a reload names the job that ${call} ends, but no idle consumer`, async (t) => {
    const { data, port, release, start, run } = await site(t)
    const idle = "shared.schedule('yearly', '0 0 29 2 *', () => {})"
    release('a', withShutdown(`${idle}; process.on('SIGTERM', () => ${call})`))
    const primary = await start('--dir', data)
    t.notRegex((await run('reload')).stderr, /cut off/)
    await request(port, '/job')
    await primary.said('the job begins')
    t.regex((await run('reload')).stderr, /has cut off the item \/queues\/jobs#/)
  })
}

test.serial('a job that the default shutdown cuts off has not crashed', async (t) => {
  const { data, port, release, start, run } = await site(t)
  const program = withShutdown('')
  // With a concurrency above 1, the lock has a will. A second crash would be reported.
  release('a', program.replace("is done')\n  })", "is done')\n  }, { concurrency: 2, deaths: 2 })"))
  const primary = await start('--dir', data, '--stop-timeout', '5s', '--drain-timeout', '0')
  const begun = (count: number) =>
    eventually('the jobs', () => primary.lines.length === count, HANG_MS)
  await Promise.all([request(port, '/job'), request(port, '/job')])
  await begun(2)
  for (const count of [4, 6]) {
    t.regex((await run('reload')).stderr, /has cut off .*the item/)
    await begun(count)
  }
  t.notRegex(primary.stderr, /while processing this item/)
  t.false(primary.lines.includes('the job is done'))
})

test.serial(
  'behind a link, each process is the main module and has its release’s env file',
  async (t) => {
    const { current, data, release, start, run } = await site(t)
    const program = service(
      'a',
      'console.log([process.argv[1] === import.meta.filename, process.env.A_1, process.env.B_1].join())',
    )
    release('a', program)
    writeFileSync(`${current}/.env`, 'A_1=old\nB_1=old')
    const primary = await start('--dir', data, '--dotenv', '.env')
    release('b', program)
    t.regex((await run('reload')).stderr, /WORKER_FAILED.*\.env cannot be read/)
    writeFileSync(`${current}/.env`, 'A_1=new')
    t.is((await run('reload')).code, 0)
    t.deepEqual(primary.lines, ['true,old,old', 'true,new,'])
  },
)

test.serial('`workers` shows a hung worker, and --name chooses among programs', async (t) => {
  const { root, data, release, start, run } = await site(t)
  const hangs =
    "process.on('SIGUSR2', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))"
  release(
    'a',
    service('a').replace(
      'server.listen(process.env.PORT',
      `${hangs}; server.listen(process.argv[2] ?? process.env.PORT`,
    ),
  )
  const web = await start('--dir', data, '--hang-timeout', 'never')
  await start('--dir', data, '--name', 'mail', '--hang-timeout', '8s', '--', '0')
  const list = async (...flags: string[]) => {
    const { stdout } = await run('workers', '--json', ...flags)
    return stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  }
  t.is((await run('scale', '2', '--name', ' Mail')).code, 0)
  t.regex((await run('scale', '2')).stderr, /cannot choose one.*--name/)
  const [first, second, third] = await list()
  t.like(first, { name: 'service', state: 'ready', release: `${root}/a/service.mjs`, restarts: 0 })
  t.like(third, { name: 'mail', worker: 2 })
  t.true(first.memoryBytes > 2 ** 24 && first.uptimeMs > third.uptimeMs)
  for (const { pid } of [first, second]) process.kill(pid, 'SIGUSR2')
  t.teardown(() => void process.kill(first.pid, 'SIGKILL'))
  await eventually('the warning', () => web.stderr.includes('worker 1 hangs'), HANG_MS)
  const isHealed = async () => {
    await pause(500)
    return (await list('--name', 'mail')).some((row) => row.restarts === 1 && !row.problem)
  }
  await eventually('the replacement', isHealed, HANG_MS)
  t.is((await run('workers', '--name', 'mail')).code, 0)
  const { code, stdout } = await run('workers')
  t.is(code, 1)
  t.regex(
    stdout,
    /^service +1 +\d+ +hung [^]*1 of service is sick.*\n.*1 of mail was last restarted .*blocked/m,
  )
})

test.serial('the reload of an instance does not report its hand-over as cut off', async (t) => {
  const { data, env, release, start, run } = await site(t)
  const address = `127.0.0.1:${await freePorts(1)}`
  Object.assign(env, {
    VIVARIUM_DISCOVER: address,
    VIVARIUM_LISTEN: address,
    VIVARIUM_FOUNDERS: '1',
    VIVARIUM_SECRET: 'the secret of the test',
  })
  release('a')
  await start('--dir', data)
  const { code, stderr } = await run('reload')
  t.is(code, 0)
  t.notRegex(stderr, /cut off|--drain-timeout/)
})
