/** The output of the workers of `vivarium start`, in pipes and in a terminal. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { eventually, temporaryDirectory } from '../../support.js'
import { COMMAND } from '../cli/support.js'
import { HANG_MS } from './site.js'
import { isRunning } from './support.js'

const START = '"$NODE" "$COMMAND" start app.cjs --dir data --workers $WORKERS'

/**
 * Runs `script` in bash, and leaves its output unread. The program calls `mark` to tell the test
 * how far it is.
 */
function start(t: ExecutionContext, program: string, script = `exec ${START}`, workers = 1) {
  t.timeout(HANG_MS)
  const cwd = temporaryDirectory(t)
  writeFileSync(
    `${cwd}/app.cjs`,
    `const fs = require('node:fs')
    const mark = (name, text = '') => fs.writeFileSync(name, String(text))
    setInterval(() => {}, 1000)
    process.send('ready')
    ${program}`,
  )
  const env = { ...process.env, NODE: process.execPath, COMMAND, WORKERS: String(workers) }
  const child = spawn('bash', ['-c', script], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  t.teardown(() => void child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const marked = (name: string) => eventually(name, () => existsSync(`${cwd}/${name}`), HANG_MS)
  return { cwd, child, exited, marked }
}

for (const [name, redirection, streams] of [
  ['a socket', '', ['log', 'log']],
  ['a pipe', '> >(cat)', ['log', 'log']],
  ['a pipe that also has the errors', '> >(cat) 2>&1', ['log', 'error']],
] as const)
  test(`long lines of two workers stay whole in ${name}`, async (t) => {
    const program = `const own = process.env.NODE_APP_INSTANCE
      mark('begun' + own)
      while (!fs.existsSync('begun' + (1 - own)));
      for (let line = 0; line < 40; line += 1) console[${JSON.stringify(streams)}[own]](own.repeat(300_000))
      mark('done' + own)`
    const { child, marked } = start(t, program, `exec ${START} ${redirection}`, 2)
    const output = text(child.stdout)
    await Promise.all([marked('done0'), marked('done1')])
    child.kill('SIGTERM')
    const lines = (await output).split('\n')
    const counts = ['0', '1']
      .map((own) => own.repeat(300_000))
      .map((whole) => lines.filter((line) => line === whole).length)
    t.deepEqual(counts, [40, 40])
  })

test('a slow reader loses no line at a crash or at the stop, even without a line break', async (t) => {
  const program = `const name = fs.existsSync('crash') ? 'stop' : 'crash'
    process.on('exit', () => {
      for (let line = 0; line < 2000; line += 1) console.log(name.repeat(100))
      process.stdout.write('the end of the ' + name)
    })
    mark(name, process.pid)
    if (name === 'crash') throw new Error('crash')`
  const { cwd, child, exited, marked } = start(t, program)
  await marked('stop')
  child.kill('SIGTERM')
  await eventually('the exit', () => !isRunning(Number(readFileSync(`${cwd}/stop`))), HANG_MS)
  const linesOf = (name: string) =>
    `${`${name.repeat(100)}\n`.repeat(2000)}the end of the ${name}\n`
  t.true((await text(child.stdout)) === linesOf('crash') + linesOf('stop'))
  t.deepEqual(await exited, [0, null])
})

test('a reader that lags by more than the backlog still gets the last lines', async (t) => {
  // The last lines fit into the socket between the worker and the primary, which has stopped
  // reading.
  const program = `const line = 'x'.repeat(1023)
    process.stdout.write((line + '\\n').repeat(64 * 1024))
    process.on('exit', () => mark('exit', process.pid))
    const write = () => {
      try {
        for (;;) written += fs.writeSync(1, line + '\\n') / 1024
      } catch {
        if (written > before) return (before = written), setTimeout(write, 500)
        mark('written', written)
        process.kill(process.ppid, 'SIGTERM')
      }
    }
    let [written, before] = [64 * 1024, 0]
    process.stdout._handle.setBlocking(false)
    write()`
  const { cwd, child, marked } = start(t, program)
  await marked('exit')
  await eventually('the exit', () => !isRunning(Number(readFileSync(`${cwd}/exit`))), HANG_MS)
  t.is((await text(child.stdout)).length / 1024, Number(readFileSync(`${cwd}/written`)))
})

test('the service outlives the reader of its output', async (t) => {
  const program = `let count = 0
    setInterval(() => {
      process.stdout.write('out\\n')
      process.stderr.write('error\\n')
      if ((count += 1) === 50) mark('later')
    }, 10)`
  const { child, exited, marked } = start(t, program)
  for (const stream of [child.stdout, child.stderr]) stream.destroy()
  await marked('later')
  child.kill('SIGTERM')
  t.deepEqual(await exited, [0, null])
})

test('a child of a worker that keeps the pipe holds up neither the stop nor the last line', async (t) => {
  const program = `const { pid } = require('node:child_process').spawn('sleep', ['600'], { stdio: 'inherit' })
    process.stdout.write('no line break')
    mark('child', pid)
    mark('begun')`
  const { cwd, child, exited, marked } = start(t, program)
  await marked('begun')
  t.teardown(() => void process.kill(Number(readFileSync(`${cwd}/child`)), 'SIGKILL'))
  child.kill('SIGTERM')
  t.is(await text(child.stdout), 'no line break\n')
  t.deepEqual(await exited, [0, null])
})

test('a terminal stays a terminal', async (t) => {
  const program = `console.log('terminals:', [process.stdout.isTTY, process.stderr.isTTY].join())
    process.kill(process.ppid, 'SIGTERM')`
  const { child } = start(t, program, `exec script -qec '${START}' /dev/null`)
  t.regex(await text(child.stdout), /terminals: true,true/)
})
