/**
 * A service of three processes, as an application would write it: one of them at a time does a job,
 * and all of them follow one configuration. Start each in a terminal of its own, all with the same
 * `VIVARIUM_SECRET` (make one with `openssl rand -hex 32`):
 *
 *     node dist/examples/service.js 1
 *     node dist/examples/service.js 2
 *     node dist/examples/service.js 3
 *
 * Type a number of milliseconds into any of them to change how often the job runs. Stop the one
 * that does the job (Ctrl-C, or kill -9) and see another take over. Start the stopped one again: it
 * catches up. Suspend one for longer than its session lives (kill -STOP, and later kill -CONT): it
 * goes on with the next session.
 */
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'vivarium'
import { Config, singleton } from 'vivarium/recipes'
import type { SingletonRun } from 'vivarium/recipes'

interface Settings {
  readonly intervalMs: number
}

const LAST_RUN = '/service/last-run'

const [, , ownId = '1', dir = './data', port = '7101'] = process.argv
const id = Number(ownId)
const address = (member: number): string => `tcp://127.0.0.1:${Number(port) + member - 1}`
const peers = { 1: address(1), 2: address(2), 3: address(3) }

const leaving = new AbortController()
const { signal } = leaving
process.once('SIGTERM', () => leaving.abort())
process.once('SIGINT', () => leaving.abort())

await serve().catch((error: unknown) => {
  if (!signal.aborted) throw error
})

async function serve(): Promise<void> {
  await using zk = await join({
    dir: `${dir}/service-${id}`,
    id,
    listen: address(id),
    peers,
    secret: process.env['VIVARIUM_SECRET'],
    resume: true,
    signal,
  })
  console.log(`service ${id}: joined`)
  await zk.createPath(LAST_RUN)
  const options = { validate: isSettings, initial: { intervalMs: 1000 } }
  const config = new Config(zk, '/service/config', options)
  await config.ready()
  const job = (ending: AbortSignal, run: SingletonRun): Promise<never> => lead(config, ending, run)
  await Promise.all([
    tellOf(config),
    singleton(zk, 'report', job, { signal }),
    obeyKeyboard(config),
  ])
}

function isSettings(value: unknown): value is Settings {
  const { intervalMs } = (value ?? {}) as Partial<Settings>
  if (typeof intervalMs === 'number' && intervalMs >= 1) return true
  throw new Error('settings are { intervalMs: number }')
}

async function tellOf(config: Config<Settings>): Promise<void> {
  for await (const { intervalMs } of config) {
    console.log(`service ${id}: config ${config.version}: every ${intervalMs} ms`)
  }
}

/**
 * Does the job while this process leads. `held` turns false by the local clock before another can
 * lead. A job that writes elsewhere sends the token along, so that an old leader's late write is
 * refused.
 */
async function lead(
  config: Config<Settings>,
  ending: AbortSignal,
  leadership: SingletonRun,
): Promise<never> {
  const { token, session } = leadership
  console.log(`service ${id}: leads with token ${token}`)
  for (let run = 1; ; run += 1) {
    if (leadership.held) {
      await session.setData(LAST_RUN, JSON.stringify({ by: id, token, run }))
      console.log(`service ${id}: job done, run ${run}`)
    }
    await delay(config.value.intervalMs, undefined, { signal: ending })
  }
}

async function obeyKeyboard(config: Config<Settings>): Promise<void> {
  for await (const line of createInterface({ input: process.stdin, signal })) {
    const intervalMs = Number(line)
    if (intervalMs >= 1) await config.set({ intervalMs })
  }
}
