/** A disk that is full for seconds under living replicas: they come back by themselves, and so do their sessions. */
import { spawn, spawnSync } from 'node:child_process'
import { text } from 'node:stream/consumers'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Scenario, Telling } from './full-disk-program.js'
import { programPath, temporaryDirectory } from './support.js'

/** This timeout only guards against a hang. */
const HANG_MS = 240_000
/** Mounts a small file system on its argument, in a namespace of its own. */
const MOUNT = ['-Urm', '--propagation', 'private', 'sh', '-c']
const SCRIPT = 'mount -t tmpfs -o size=40m tmpfs "$1" && shift && exec "$@"'

for (const scenario of ['alone', 'shared', 'one of three'] as const) {
  test.serial(
    `a disk that is full for 3 s costs no write and no session: ${scenario}`,
    async (t) => {
      t.timeout(HANG_MS)
      const told = await run(t, scenario)
      if (told === undefined) return t.log('skipped: no file system of its own can be had here')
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

/** Wraps the command so that it runs with a private file system at `directory`. */
function within(directory: string, command: readonly string[]): string[] {
  return [...MOUNT, SCRIPT, 'sh', directory, ...command]
}

async function run(
  t: ExecutionContext,
  scenario: Scenario,
): Promise<readonly Telling[] | undefined> {
  const full = temporaryDirectory(t)
  if (spawnSync('unshare', within(full, ['true'])).status !== 0) return undefined
  const program = programPath('full-disk-program.js')
  const command = [process.execPath, program, full, temporaryDirectory(t), scenario]
  const child = spawn('unshare', within(full, command), { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  return JSON.parse(await text(child.stdout)) as readonly Telling[]
}
