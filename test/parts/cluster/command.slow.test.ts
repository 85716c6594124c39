/** `vivarium start`, `reload` and `scale`, with real services in release folders. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { eventually, pause, rootPath } from '../../support.js'
import { COMMAND, vivarium } from '../cli/support.js'
import { HANG_MS, service, site } from './site.js'
import { isRunning, request } from './support.js'

/** Sends requests until the promise settles, and returns the distinct answers and errors. */
async function answersDuring(port: number, promise: Promise<unknown>): Promise<string[]> {
  const answers = new Set<string>()
  const ended = promise.then(() => true)
  do answers.add(await request(port).catch(String))
  while (!(await Promise.race([ended, pause(10)])))
  return [...answers]
}

test.serial(
  'a reload of one worker follows the link, and loses no request, job or data',
  async (t) => {
    const { root, data, port, release, start, answers, run, releaseJob } = await site(t)
    release('a')
    const primary = await start('--dir', data)
    t.is(await request(port, '/count'), '1')
    await request(port, '/job')
    await primary.said('the job begins')
    release('b')
    const reloaded = run('reload')
    const seen = answersDuring(port, reloaded)
    await eventually('the old process stops', () => primary.stderr.includes('is stopping'), HANG_MS)
    releaseJob()
    const { code, stdout, stderr } = await reloaded
    t.deepEqual([code, stdout], [0, `deployed ${root}/b/service.mjs to 1 worker\n`])
    t.regex(
      stderr.replaceAll(/.*: waits for .*\n/g, ''),
      /is starting\n.*is ready\n.*is stopping\n$/,
    )
    t.deepEqual(
      (await seen).filter((answer) => answer !== 'b b'),
      ['a a'],
    )
    t.deepEqual(primary.lines, ['the job begins', 'the job is done'])

    fs.rmSync(join(root, 'a'), { recursive: true })
    process.kill(Number(await request(port, '/pid')), 'SIGKILL')
    await answers()
    t.deepEqual([await request(port), await request(port, '/count')], ['b b', '2'])
    await primary.kill('SIGTERM')
    t.is(primary.process.exitCode, 0)
  },
)

test.serial(
  'a reload fails with the error of a version that crashes late, and costs no worker',
  async (t) => {
    const { data, port, release, start, run } = await site(t)
    release('a')
    await start('--dir', data, '--min-uptime', '5000ms')
    const pid = await request(port, '/pid')
    release('b', service('b', "setTimeout(() => { throw new Error('no \\x1b[2Jdatabase') }, 700)"))
    const { code, stderr } = await run('reload')
    t.is(code, 1)
    t.regex(
      stderr,
      /WORKER_FAILED: worker 1 has died with exit code 1.*\nError: no \\u001b\[2Jdatabase\n +at .*b\/service/,
    )
    t.regex(stderr, /Repair or roll back the files and reload again/)
    t.is(await request(port, '/pid'), pid)
    t.false(fs.existsSync(join(data, '2.db')), 'the failed process has left its database')
    release('c')
    t.is((await run('reload')).code, 0)
    t.is(await request(port), 'c c')
  },
)

test.serial(
  'data inside a release stays in use, with a warning that says how to move it',
  async (t) => {
    const { root, data, port, release, start } = await site(t)
    release('a')
    const first = await start('--dir', data)
    t.is(await request(port, '/count'), '1')
    await first.kill('SIGTERM')
    const inside = join(root, 'a/data')
    fs.renameSync(data, inside)
    const primary = await start()
    t.regex(primary.stderr, /is inside the release folder .* move it to a new path outside/)
    t.is(await request(port, '/count'), '2')
    release('b')
    t.regex((await vivarium(['reload', '--dir', inside])).stderr, /FAILED: [^]*\S+b\/data/)
    t.is(await request(port), 'a a')
    await primary.kill('SIGTERM')
    fs.renameSync(inside, data)
    await start('--dir', data)
    t.is(await request(port, '/count'), '3')
  },
)

test.serial(
  'scaling loses no request, and the socket admits only writers of the directory',
  async (t) => {
    const { data, port, release, start, run } = await site(t)
    release('a')
    const primary = await start('--dir', data)
    for (const [count, text] of [
      ['3', '3 workers'],
      ['1', '1 worker'],
    ] as const) {
      const scaled = run('scale', count)
      t.deepEqual(await answersDuring(port, scaled), ['a a'])
      t.is((await scaled).stdout, `scaled to ${text}\n`)
    }
    const socket = join(data, 'start1.ctl')
    t.is(fs.statSync(socket).mode & 0o777, 0o600)
    fs.chmodSync(data, 0o775)
    fs.rmSync(socket)
    t.is((await run('scale', '1')).code, 0)
    t.is(fs.statSync(socket).mode & 0o777, 0o660)
    await primary.kill()
    t.is((await vivarium(['reload', '--dir', data, '--timeout', '1ms'])).code, 3)
  },
)

test.serial(
  'a repeated signal cuts off no job, but a later Ctrl-C kills the workers',
  async (t) => {
    const { data, port, release, start } = await site(t)
    release('a')
    const primary = await start('--dir', data)
    const pid = Number(await request(port, '/pid'))
    await request(port, '/job')
    await primary.said('the job begins')
    primary.process.kill('SIGTERM')
    await eventually('it stops', () => primary.stderr.includes('is stopping'))
    primary.process.kill('SIGTERM')
    process.kill(pid, 'SIGHUP')
    await pause(1100)
    t.true(isRunning(pid) && !primary.isEnded)
    await primary.kill('SIGINT')
    t.is(primary.process.exitCode, 130)
  },
)

test.serial('the workers stop when the shell of an npm script has died', async (t) => {
  const { current, data, env, release, answers } = await site(t)
  release('a')
  const args = [process.execPath, COMMAND, 'start', 'service.mjs', '--workers', '1', '--dir', data]
  const shell = spawn('sh', ['-c', '"$@"; exit', 'sh', ...args], {
    cwd: current,
    env: { ...process.env, ...env, npm_lifecycle_script: 'vivarium start service.mjs' },
  })
  await answers()
  shell.kill('SIGTERM')
  // The pipes close when the last process that has inherited them is gone.
  await once(shell, 'close')
  t.false(fs.existsSync(join(data, 'start1.ctl')))
})

test.serial('the first start fails with the error of a program that cannot serve', async (t) => {
  const { data, release, start } = await site(t)
  release('a', "await (await import('vivarium')).open(); throw new Error('no port')")
  const { code, stderr } = await (await start('--dir', data, '--min-uptime', '60000ms')).end()
  t.is(code, 1)
  t.regex(stderr, /WORKER_FAILED: worker 1 has died 3 times.*\nError: no port/)
})

test.serial('the manual’s program keeps serving while a job kills its workers', async (t) => {
  const { current, data, port, release, start } = await site(t)
  const page = fs.readFileSync(rootPath('docs/running/workers.md'), 'utf8')
  release('a', /\/\/ roles\.mjs[^`]*/.exec(page)?.[0])
  fs.writeFileSync(
    join(current, 'app.mjs'),
    `export const render = () => process.exit(9)
     export async function handleRequest(shared, { url }, response) {
       if (url === '/job') await shared.queue('reports').put(1)
       await shared.store('counts').add('all')
       response.end('ok')
     }`,
  )
  const primary = await start('--dir', data, '--workers', '2')
  await request(port, '/job')
  const died = eventually('crashes', () => primary.stderr.split('is restarted').length > 3, HANG_MS)
  t.deepEqual(await answersDuring(port, died), ['ok'])
})

test.serial('a program keeps the directory that it derives from VIVARIUM_DIR', async (t) => {
  const { root, port, release, start, run } = await site(t)
  release('a', service('a', '', "process.env.VIVARIUM_DIR + '/data'"))
  await start('--dir', root)
  await request(port, '/count')
  t.is((await run('reload')).code, 0)
  t.is(await request(port, '/count'), '2')
})

test.serial('a reload that a rollback has overtaken does not report success', async (t) => {
  const { data, release, start, run } = await site(t)
  release('a')
  const primary = await start('--dir', data)
  release('b', "console.log('hangs')")
  const first = run('reload')
  await primary.said('hangs')
  release('c')
  t.is((await run('reload')).code, 0)
  t.regex((await first).stderr, /FAILED: .* was switched from \S+b\/service/)
})

test.serial("with --json, the primary's warnings are JSON lines too", async (t) => {
  const { data, release, start } = await site(t)
  release('a')
  const primary = await start('--dir', data, '--json', '--max-memory', '20M')
  await eventually('the warning', () => /is replaced: .*\n/.test(primary.stderr), HANG_MS)
  t.regex(primary.stderr, /^\{.*is replaced: .*\}$/m)
})
