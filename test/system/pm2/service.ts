/** The service that both supervisors run: it answers requests, runs jobs and writes a journal. */
import { appendFileSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { gracefulShutdown, open } from 'vivarium'
import type { JournalEvent, Release } from './site.js'

const REQUEST_MS = 50
const JOB_MS = 1000
const LONG_JOB_MS = 60_000
const LATE_CRASH_MS = 1000
const POISON_JOBS = 10
const LEAK_MIB = 300

const { PORT: port, JOURNAL: journal = '' } = process.env
const releaseFile = new URL('release.json', import.meta.url)
const release = JSON.parse(readFileSync(releaseFile, 'utf8')) as Release
const leaked: Buffer[] = []

// Otherwise pm2 keeps such a process alive.
process.on('unhandledRejection', (error) => {
  throw error
})

const opening = open()
const server = createServer((request, response) => {
  if (release.isNeverReady) return void response.writeHead(503).end()
  handle(request.url ?? '').then(
    () => response.end(JSON.stringify({ version: release.version, pid: process.pid })),
    () => response.writeHead(500).end(),
  )
})
const { SHUTDOWN_MS } = process.env
gracefulShutdown(opening, { server, timeout: SHUTDOWN_MS ? Number(SHUTDOWN_MS) : undefined })
const jobs = (await opening).queue<string>('jobs')
jobs.work(runJob, { concurrency: 8, deaths: Infinity })

server.listen(Number(port), '127.0.0.1', () => {
  note('listening', process.pid)
  if (!release.isNeverReady) process.send?.('ready')
  if (release.crashesLate) setTimeout(crash, LATE_CRASH_MS)
})

async function handle(path: string): Promise<void> {
  await delay(REQUEST_MS)
  if (path === '/leak') void leak()
  if (path === '/hang')
    setTimeout(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))
  if (path === '/poison')
    await Promise.all(Array.from({ length: POISON_JOBS }, () => jobs.put('poison', { delay: 200 })))
  if (path.startsWith('/jobs/')) {
    await jobs.put(path)
    note('put', path)
  }
}

async function runJob(name: string): Promise<void> {
  if (name === 'poison') {
    await delay(REQUEST_MS)
    process.exit(1)
  }
  note('started', name)
  await delay(name === '/jobs/long' ? LONG_JOB_MS : JOB_MS)
  note('finished', name)
}

async function leak(): Promise<void> {
  while (leaked.push(Buffer.alloc(2 ** 20, 1)) < LEAK_MIB) await delay(5)
}

function crash(): never {
  note('crashing', process.pid)
  throw new Error('this release crashes late')
}

function note(event: JournalEvent, value: string | number): void {
  appendFileSync(journal, `${event} ${value}\n`)
}
