/**
 * Measures one case of recipe-cases.ts, and sends the result for each size. Arguments: checkout,
 * directory, case.
 */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type * as Library from 'vivarium'
import type * as Recipes from 'vivarium/recipes'
import { CASES } from './recipe-cases.js'
import { median } from '../harness/report.js'

export interface Cost {
  /** The processor time of all threads. */
  readonly cpuMs: number
  readonly blockedMs: number
}

/** A cost, or the code of the error that has ended the work. */
export type Result = Cost | string

const TICK_MS = 5
const USUAL_RUNS = 3
/** A slow case must not lose its session. */
const SESSION_TIMEOUT_MS = 120_000

const [, , checkout = '', dir = '', title = ''] = process.argv
const urlOf = (name: string): string => pathToFileURL(join(checkout, 'dist/module', name)).href
const library = (await import(urlOf('index.js'))) as typeof Library
const recipes = (await import(urlOf('recipes.js'))) as typeof Recipes
const { replica } = await library.join({ dir, sessionTimeout: SESSION_TIMEOUT_MS })
const { size: usual, prepare } = CASES[title]!
let runs = 0

function cpuMsNow(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

async function costOf(size: number): Promise<Cost> {
  const name = `run-${(runs += 1)}`
  const zk = await replica.openSession({ timeout: SESSION_TIMEOUT_MS })
  const work = await prepare({ recipes, zk, path: `/${name}`, name, size })
  const startCpuMs = cpuMsNow()
  let last = { wallMs: performance.now(), cpuMs: startCpuMs }
  let blockedMs = 0
  // A gap between two ticks counts only as far as the process has run in it. So other programs add
  // nothing.
  const tick = (): void => {
    const now = { wallMs: performance.now(), cpuMs: cpuMsNow() }
    blockedMs = Math.max(blockedMs, Math.min(now.wallMs - last.wallMs, now.cpuMs - last.cpuMs))
    last = now
  }
  const timer = setInterval(tick, TICK_MS)
  await work()
  await delay(0)
  tick()
  clearInterval(timer)
  await zk.close()
  return { cpuMs: last.cpuMs - startCpuMs, blockedMs }
}

function send(result: Result): Promise<unknown> {
  return new Promise((resolve) => process.send?.(result, resolve))
}

process.on('disconnect', () => process.exit())
try {
  // The first run warms up the compiler.
  await costOf(usual)
  const costs: Cost[] = []
  for (let run = 0; run < USUAL_RUNS; run += 1) costs.push(await costOf(usual))
  await send({
    cpuMs: median(costs.map(({ cpuMs }) => cpuMs)),
    blockedMs: median(costs.map(({ blockedMs }) => blockedMs)),
  })
  await send(await costOf(10 * usual))
} catch (error) {
  await send((error as { code?: string }).code ?? String(error))
}
process.exit()
