/**
 * Three workers of `vivarium start` hold a million waiting jobs or keys, with default options. They
 * go through a reload, a kill of the leader, a backup and a restore, and then run or read all. The
 * exit code is 1 if anything is lost, or a call or a command fails. Needs Linux.
 *
 * Each phase, command and route prints a row: the time until all workers serve again, the processor
 * time of all processes, the highest resident memory of any, and the slowest call for other data.
 *
 *   npm run long -- million [--kind jobs|keys] [--count 1000000]
 */
import assert from 'node:assert'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { cpuMsOf } from '../../../benchmarks/harness/other-programs.js'
import { machineLine, printRow, printTable } from '../../../benchmarks/harness/report.js'
import '../../guard.js'
import { eventually, freePorts, rootPath } from '../../support.js'
import { LARGE, WORKERS, keyOf, valueOf } from './workload.js'
import type { Message, Order } from './workload.js'

const CLI = rootPath('dist/module/cli.js')
/** Only guards against a hang. */
const PHASE_MS_MAX = 1_200_000
const CALLS = ['lock', 'put', 'set', 'get']
const COLUMNS = ['phase'.padEnd(45), 'wall s', 'CPU s', 'RSS MiB', 'call ms'].map((title) => ({
  title,
  width: Math.max(title.length, 6),
}))

const { values } = parseArgs({
  options: {
    kind: { type: 'string', default: 'jobs' },
    count: { type: 'string', default: '1000000' },
  },
})
const [{ kind }, count] = [values, Number(values.count)]
if (!['jobs', 'keys'].includes(kind) || !Number.isInteger(count) || count < 1) {
  console.error(`expected jobs or keys and a positive count, found ${kind} and ${values.count}`)
  process.exit(2)
}
const [cwd, port] = [mkdtempSync(join(tmpdir(), 'vivarium-million-')), await freePorts(1)]
process.once('SIGINT', () => process.exit(1))
process.once('exit', () => rmSync(cwd, { recursive: true, force: true, maxRetries: 9 }))

let dir = join(cwd, 'data')
let primary: ChildProcess | undefined
let leader: number | undefined
/** The calls for other data that each process has completed since the end of a phase's action. */
const called = new Map<number, Set<string>>()
const answers = new Map<number, Message & { kind: 'answer' }>()
const timesSeen = new Uint8Array(count)
const totals = { seen: 0, faults: 0, orders: 0, deaths: 0 }
const peak = { residentKib: 0, callMs: 0 }
const printed = new Set<string>()

/** Prints each form of a text once. */
function note(line: string): void {
  const form = line.replaceAll(/\d+/g, '')
  if (!printed.has(form)) console.log(`  ${line}`)
  printed.add(form)
}

function fault(line: string): void {
  totals.faults += 1
  note(`fault: ${line}`)
}

function onLine(line: string): void {
  if (!line.startsWith('[')) return
  const [pid, message] = JSON.parse(line) as [number, Message]
  if (message.kind === 'answer') answers.set(pid, message)
  else if (message.kind === 'leads') leader = pid
  else if (message.kind === 'seen') {
    for (const n of message.numbers) timesSeen[n]! += 1
    totals.seen += message.numbers.length
  } else if (message.kind === 'call') {
    peak.callMs = Math.max(peak.callMs, message.tookMs)
    called.set(pid, (called.get(pid) ?? new Set<string>()).add(message.name))
  } else if (message.kind === 'wait') note(`waits: ${message.text}`)
  else fault(message.text)
}

/** Returns an empty text if the process has just exited. */
function readProc(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1')
  } catch {
    return ''
  }
}

function descendantsOf(pid: number): number[] {
  const children = readProc(pid, `task/${pid}/children`).split(' ').filter(Boolean).map(Number)
  return children.flatMap((child) => [child, ...descendantsOf(child)])
}

/** Of this process and all that it has started, also those that have exited. */
const cpuMs = (): number =>
  [process.pid, ...descendantsOf(process.pid)].reduce((sum, pid) => sum + cpuMsOf(`${pid}`), 0)

setInterval(() => {
  for (const pid of descendantsOf(process.pid)) {
    const kib = Number(/VmRSS:\s+(\d+)/.exec(readProc(pid, 'status'))?.[1] ?? 0)
    peak.residentKib = Math.max(peak.residentKib, kib)
  }
}, 100).unref()

/** Resolves with the pids of the workers, when each has made all its calls once more. */
async function serving(): Promise<number[]> {
  const pids = (): number[] =>
    descendantsOf(primary!.pid!).filter((pid) => called.get(pid)?.size === CALLS.length)
  called.clear()
  await eventually(
    'all workers serve',
    () => {
      assert(primary!.exitCode === null, 'the service has exited')
      return pids().length === WORKERS
    },
    PHASE_MS_MAX,
  )
  return pids()
}

function writeOrder(order: Order | undefined, pids: number[]): void {
  writeFileSync(join(cwd, 'next'), JSON.stringify([order, pids, (totals.orders += 1)]))
  renameSync(join(cwd, 'next'), join(cwd, 'order'))
}

async function askAll(order: Order): Promise<unknown[]> {
  const pids = await serving()
  answers.clear()
  writeOrder(order, pids)
  const hasAnswered = (pid: number): boolean => {
    assert(readProc(pid, 'stat') !== '', 'a worker has exited')
    return answers.has(pid)
  }
  await eventually(`all workers answer ${order}`, () => pids.every(hasAnswered), PHASE_MS_MAX)
  return Array.from(answers.values(), ({ value, error }) =>
    error === undefined ? value : assert.fail(error),
  )
}

async function command(...args: string[]): Promise<string> {
  const child = spawn(process.execPath, [CLI, ...args, '--dir', dir], {
    cwd,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const [stdout, stderr] = [text(child.stdout), text(child.stderr)]
  const [code, signal] = await once(child, 'close')
  // On a busy machine, a command may need longer to load the state. Its error must say so.
  if (!args.includes('--timeout') && (await stderr).includes('needs a longer --timeout')) {
    note(`waits: ${(await stderr).trim()}`)
    return command(...args, '--timeout', `${PHASE_MS_MAX}ms`)
  }
  assert(code === 0, `vivarium ${args[0]} has exited with ${code ?? signal}: ${await stderr}`)
  return stdout
}

async function request(path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    headers: { authorization: 'Bearer key' },
  })
  const body = await response.text()
  assert(response.ok, `${path} has the status ${response.status}: ${body}`)
  return body
}

async function start(): Promise<void> {
  const service = rootPath('dist/test/system/million/service.js')
  const flags = ['--dir', dir, '--workers', `${WORKERS}`, '--', kind, `${count}`, `${port}`]
  writeOrder(undefined, [])
  primary = spawn(process.execPath, [CLI, 'start', service, ...flags], { cwd })
  createInterface({ input: primary.stdout! }).on('line', onLine)
  createInterface({ input: primary.stderr! }).on('line', (line) => {
    if (line.includes('has died')) totals.deaths += 1
    note(line)
  })
  await serving()
}

async function stop(): Promise<void> {
  const stopped = primary!
  primary = undefined
  stopped.kill('SIGTERM')
  assert.deepStrictEqual(await once(stopped, 'close'), [0, null])
}

async function killLeader(): Promise<void> {
  leader = undefined
  await eventually('a worker leads', () => leader !== undefined)
  process.kill(leader!, 'SIGKILL')
}

/** Each worker counts the jobs and gets one, or gets a key. */
async function lookUp(): Promise<void> {
  const expected = { value: valueOf(0), ...(kind === 'jobs' && { waiting: count }) }
  for (const answer of await askAll('lookUp')) assert.deepStrictEqual(answer, expected)
}

async function drain(): Promise<void> {
  await command('queue', LARGE, 'resume')
  await eventually('all jobs have run', () => totals.seen >= count, PHASE_MS_MAX)
  for (const answer of await askAll('lookUp')) assert.deepStrictEqual(answer, { waiting: 0 })
}

/** A phase ends when all workers serve. One that fails does not end the run. */
async function phase(name: string, act: () => Promise<unknown>): Promise<void> {
  const [startMs, startCpuMs] = [performance.now(), cpuMs()]
  await act().catch((error: unknown) => fault(`${name}: ${String(error)}`))
  if (primary !== undefined) await serving()
  const seconds = [performance.now() - startMs, cpuMs() - startCpuMs].map((ms) => ms / 1000)
  const peaks = [peak.residentKib / 1024, peak.callMs].map((figure) => figure.toFixed(0))
  printRow(COLUMNS, [name, ...seconds.map((figure) => figure.toFixed(1)), ...peaks])
  Object.assign(peak, { residentKib: 0, callMs: 0 })
}

/** Each command and route, with a text that its output must contain. */
function questions(): [question: string, expected: string][] {
  const [key, { text: value }] = [keyOf(0), valueOf(0)]
  const path = `/${kind === 'jobs' ? 'queues' : 'stores'}/${LARGE}`
  const common: [string, string][] = [
    ['status', 'lead'],
    ['workers', 'ready'],
    ['/metrics', kind === 'jobs' ? `} ${count}\n` : 'vivarium_znodes'],
    ['/api/overview', path],
    ['/api/recipes', '/locks/'],
    [`/api/search?text=${LARGE}`, path],
  ]
  if (kind === 'keys')
    return [
      ...common,
      [`ls ${path}`, 'store-'],
      ['store', LARGE],
      [`store ${LARGE} --json`, `:${count}`],
      [`store ${LARGE} get ${key}`, value],
      [`store ${LARGE} list --count 50`, 'customer-'],
      [`/api/store?path=${path}&key=${key}`, value],
      [`/api/znode?path=${path}`, 'children'],
    ]
  return [
    ...common,
    [`ls ${path}`, 'segment-'],
    ['queue', LARGE],
    [`queue ${LARGE} --json`, `:${count}`],
    [`queue ${LARGE} get ${key}`, value],
    [`queue ${LARGE} list waiting --count 50`, 'text'],
    [`/api/queue?path=${path}&state=waiting`, `"total":${count}`],
    [`/api/queue?path=${path}&id=${key}`, value],
    [`/api/znode?path=${path}`, 'segment-'],
  ]
}

console.log(`${machineLine()}\n\n${count} ${kind}\n`)
printTable(COLUMNS, [])
await phase('start', start)
// The workers consume the paused queue, so each keeps a copy of its jobs.
if (kind === 'jobs') await command('queue', LARGE, 'pause', '--create')
await phase('fill', () => askAll('fill').then(lookUp))
await phase('reload', () => command('reload').then(lookUp))
await phase('kill', () => killLeader().then(lookUp))
for (const [question, expected] of questions())
  await phase(question, async () => {
    const output = await (question[0] === '/' ? request(question) : command(...question.split(' ')))
    assert(output.includes(expected), `expected ${expected}, found ${output.slice(0, 500)}`)
  })
await phase('backup', () => command('backup', 'backup'))
await phase('stop', stop)
dir = join(cwd, 'restored')
await phase('restore', () => command('restore', '--after-token=none', 'backup'))
await phase('start again', () => start().then(lookUp))
await (kind === 'jobs' ? phase('drain', drain) : phase('read', () => askAll('read')))
await phase('stop', stop)

// No process ends while the jobs run, so none may run twice.
const wrong = timesSeen.findIndex((times) => times !== 1)
if (wrong >= 0) fault(`number ${wrong} of the ${kind} was seen ${timesSeen[wrong]} times`)
if (totals.deaths !== 1) fault(`expected only the leader to die, found ${totals.deaths} deaths`)
console.log(totals.faults === 0 ? 'passed' : `faults: ${totals.faults}`)
process.exitCode = totals.faults === 0 ? 0 : 1
