/**
 * A disk that is full for seconds under living replicas: they come back by themselves, and so do
 * their sessions.
 */
import { spawn } from 'node:child_process'
import { text } from 'node:stream/consumers'
import type { ExecutionContext } from 'ava'
import type { Scenario, Telling } from './full-disk-program.js'
import { afterMounts, testWithMounts } from '../../mounts.js'
import { programPath, temporaryDirectory } from '../../support.js'

/** This timeout only guards against a hang. */
const HANG_MS = 240_000

for (const scenario of ['alone', 'shared', 'one of three'] as const) {
  testWithMounts(
    `a disk that is full for 3 s costs no write and no session: ${scenario}`,
    async (t) => {
      t.timeout(HANG_MS)
      const told = await run(t, scenario)
      t.true(
        told.some(({ attempts }) => attempts.length > 0),
        'it was full',
      )
      const there = told[0]?.there ?? {}
      const texts = Object.values(there)
      t.is(new Set(texts).size, texts.length, 'each write took effect once')
      for (const { sessions, states, resolved, rejected } of told) {
        t.deepEqual(rejected, [])
        t.is(sessions[0], sessions[1])
        t.is(states.at(-1), 'connected')
        for (const [path, data] of Object.entries(resolved)) t.is(there[path], data)
      }
      t.is(
        texts.length,
        told.reduce((sum, { resolved }) => sum + Object.keys(resolved).length, 0),
      )
    },
  )
}

async function run(t: ExecutionContext, scenario: Scenario): Promise<readonly Telling[]> {
  const full = temporaryDirectory(t)
  const program = programPath('system/disk/full-disk-program.js')
  const command = [process.execPath, program, full, temporaryDirectory(t), scenario]
  const [unshare, ...alone] = afterMounts(`mount -t tmpfs -o size=40m tmpfs "${full}"`)
  const child = spawn(unshare, [...alone, ...command], { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  return JSON.parse(await text(child.stdout)) as readonly Telling[]
}
