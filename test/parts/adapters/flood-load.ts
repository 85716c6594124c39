/**
 * Strangers flood a web service with keys, while a regular visitor uses it. Then the service is
 * killed and started again.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'

const STRANGERS = 100
/**
 * An untrusted user's request has a new key in each of two limiters, in the cache and among the
 * logins.
 */
const KEYS_PER_REQUEST = 4

export interface FloodPlan {
  readonly dir: string
  readonly through: 'replica' | 'client'
  readonly keys: number
  readonly heapMib: number
  readonly log: (line: string) => void
}

export interface FloodReport {
  readonly visits: number
  readonly slowestVisitMs: number
  readonly heapMibMax: number
  readonly restartMs: number
  readonly faults: string[]
}

export async function flood(plan: FloodPlan): Promise<FloodReport> {
  const report = { visits: 0, slowestVisitMs: 0, heapMibMax: 0, faults: [] as string[] }
  const agent = new Agent({ keepAlive: true })
  const children = new Set<ChildProcess>()
  let [port, cookie, sent] = [0, '', 0]

  async function start(role: string, place: string): Promise<number> {
    const execArgv = [`--max-old-space-size=${plan.heapMib}`]
    const program = new URL('flood-service.js', import.meta.url)
    const child = fork(program, [role, place], {
      execArgv,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    children.add(child)
    child.stderr!.on('data', (chunk: Buffer) => plan.log(`${role}: ${String(chunk).trim()}`))
    return new Promise((resolve, reject) => {
      child.once('message', (number) => resolve(Number(number)))
      child.once('exit', (code, signal) => {
        if (children.delete(child))
          report.faults.push(`the ${role} has ended with ${signal ?? code}`)
        reject(new Error(`the ${role} has not started`))
      })
    })
  }

  async function startAll(): Promise<void> {
    const place = plan.through === 'client' ? String(await start('gateway', plan.dir)) : plan.dir
    port = await start(plan.through, place)
  }

  async function killAll(): Promise<void> {
    const all = [...children]
    children.clear()
    for (const child of all) child.kill('SIGKILL')
    await Promise.all(all.map((child) => once(child, 'exit')))
  }

  async function request(headers: Record<string, string>): Promise<[IncomingMessage, string]> {
    const asking = get({ host: '127.0.0.1', port, agent, headers })
    const [response] = (await once(asking, 'response')) as [IncomingMessage]
    const body = await text(response)
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${body}`)
    return [response, body]
  }

  async function visit(): Promise<void> {
    const begun = performance.now()
    const [response, body] = await request({ 'x-key': 'regular', cookie })
    const { visits, heapBytes } = JSON.parse(body) as { visits: number; heapBytes: number }
    cookie ||= response.headers['set-cookie']![0]!.split(';')[0]!
    report.visits += 1
    if (visits !== report.visits) throw new Error(`visit ${report.visits} has counted as ${visits}`)
    report.slowestVisitMs = Math.max(report.slowestVisitMs, Math.round(performance.now() - begun))
    report.heapMibMax = Math.max(report.heapMibMax, Math.round(heapBytes / 2 ** 20))
  }

  const goesOn = (): boolean => sent < plan.keys && report.faults.length === 0
  const repeat = async (who: string, step: () => Promise<unknown>): Promise<void> => {
    while (goesOn()) await step().catch((error) => report.faults.push(`${who}: ${String(error)}`))
  }
  const intrude = (): Promise<unknown> => {
    sent += KEYS_PER_REQUEST
    if (sent % 200_000 === 0) plan.log(`${sent} keys, heap up to ${report.heapMibMax} MiB`)
    return request({ 'x-key': `stranger-${sent}@example.com` })
  }
  try {
    await startAll()
    await visit()
    await Promise.all([
      repeat('the regular visitor', () => visit().then(() => delay(100))),
      ...Array.from({ length: STRANGERS }, () => repeat('a stranger', intrude)),
    ])
    await killAll()
    const begun = performance.now()
    await startAll()
    const { slowestVisitMs } = report
    await visit()
    return { ...report, slowestVisitMs, restartMs: Math.round(performance.now() - begun) }
  } finally {
    agent.destroy()
    await killAll()
  }
}
