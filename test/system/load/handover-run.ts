/**
 * Ends the process that hosts the only voter, by a drain or a kill, and kills further processes at
 * random moments of the handover that follows. No call may fail, no resolved write may be lost, and
 * a lock never has two holders.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'vivarium'
import { Random } from '../../../lib/core/base/random.js'
import { Child, eventually, freePorts, pause, programPath } from '../../support.js'
import { temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'

export const FORMS = ['shared', 'listed', 'instance'] as const

export interface HandoverOptions {
  /** A shared directory, or the workers of one listed member or of one instance. */
  readonly form: (typeof FORMS)[number]
  /** The number of kills during handovers. */
  readonly kills: number
  readonly seed: number
  /** The `timeout` of the workers' calls. Default: that of `open`. */
  readonly timeoutMs?: number
}

export interface HandoverReport {
  readonly handovers: number
  readonly writes: number
  readonly holders: number
  readonly slowestWriteMs: number
}

const WORKERS = 4
/**
 * A further kill comes within this time after the voter's process has ended. A handover takes about
 * as long.
 */
const WINDOW_MS = 120

async function optionsOf(form: HandoverOptions['form'], dir: string) {
  if (form === 'shared') return { dir }
  const address = `127.0.0.1:${await freePorts(1)}`
  const secret = 'the secret of this test'
  return form === 'listed'
    ? { dir, secret, id: 1, peers: { 1: `tcp://${address}` } }
    : { dir, secret, discover: [address], listen: address, size: 1, founders: 1 }
}

export async function handovers(
  scope: Scope,
  { form, kills, seed, timeoutMs }: HandoverOptions,
): Promise<HandoverReport> {
  const random = new Random(seed)
  const folder = temporaryDirectory(scope)
  const journal = join(folder, 'journal')
  writeFileSync(journal, '')
  const options = { ...(await optionsOf(form, join(folder, 'data'))), timeout: timeoutMs }
  const workers = new Set<Child>()
  let started = 0

  const start = async (): Promise<void> => {
    const args = [JSON.stringify(options), journal, String(++started)]
    const worker = Child.start(scope, programPath('system/load/handover-worker.js'), args)
    await worker.said('ready')
    workers.add(worker)
  }
  const end = async (worker: Child, signal: NodeJS.Signals): Promise<void> => {
    workers.delete(worker)
    await worker.kill(signal)
    const { code, stderr } = await worker.ended
    if (code !== (signal === 'SIGKILL' ? null : 0)) throw new Error(`a worker failed: ${stderr}`)
  }
  const host = async (): Promise<Child> => {
    const hosts = (): Child[] => [...workers].filter(({ lines }) => lines.at(-1) === 'hosts')
    await eventually('one worker hosts the voter', () => {
      for (const { isEnded, stderr } of workers) if (isEnded) throw new Error(stderr)
      return hosts().length === 1
    })
    return hosts()[0]!
  }

  await start()
  let count = 0
  for (let killed = 0; killed < kills; count++) {
    await Promise.all(Array.from({ length: WORKERS - workers.size }, start))
    await end(await host(), random.chance(0.5) ? 'SIGTERM' : 'SIGKILL')
    // One worker stays, so the successor is among the victims in two of three rounds.
    while (workers.size > 1 && killed < kills) {
      await pause(random.integer(WINDOW_MS / 2))
      await end(random.pick([...workers]), 'SIGKILL')
      killed += 1
    }
  }
  await host()
  for (const worker of workers) await end(worker, 'SIGTERM')
  return { handovers: count, ...(await check(options, journal)) }
}

/** Compares the journal with the state that a new process loads from the voter's disk. */
async function check(options: Awaited<ReturnType<typeof optionsOf>>, journal: string) {
  const versions = new Map<string, number>()
  let [writes, holders, token, slowestWriteMs] = [0, 0, 0, 0]
  for (const line of readFileSync(journal, 'utf8').trimEnd().split('\n')) {
    const [kind, subject = '', version, ms] = line.split(' ')
    if (kind === 'held') {
      if (Number(subject) < token) throw new Error(`token ${subject} held the lock after ${token}`)
      if (Number(subject) > token) holders += 1
      token = Number(subject)
      continue
    }
    const expected = (versions.get(subject) ?? 0) + 1
    if (Number(version) !== expected)
      throw new Error(`write ${expected} of ${subject} resolved with version ${version}`)
    versions.set(subject, expected)
    writes += 1
    slowestWriteMs = Math.max(slowestWriteMs, Number(ms))
  }
  const shared = await open(options)
  try {
    for (const [path, version] of versions) {
      const found = shared.zk.existsSync(path)?.version ?? 0
      if (found < version)
        throw new Error(`${path}: ${version} writes resolved, ${found} are there`)
    }
  } finally {
    await shared.close()
  }
  return { writes, holders, slowestWriteMs }
}
