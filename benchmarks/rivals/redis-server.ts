/** Starts and ends the processes of a comparison with Redis. */
import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'

/** @returns `undefined` if there is no redis-server on the path. */
export function redisVersion(): string | undefined {
  const { error, stdout } = spawnSync('redis-server', ['--version'], { encoding: 'utf8' })
  return error === undefined ? (/v=(\S+)/.exec(stdout)?.[1] ?? 'of unknown version') : undefined
}

/** Starts a server that keeps an append-only file. Resolves when it accepts connections. */
export async function startRedis(
  settings: Readonly<Record<string, string | number>>,
): Promise<ChildProcess> {
  const all = Object.entries({ save: '', appendonly: 'yes', ...settings })
  const args = all.flatMap(([name, value]) => [`--${name}`, String(value)])
  const server = spawn('redis-server', args, { stdio: ['ignore', 'pipe', 'inherit'] })
  let log = ''
  await new Promise((resolve, reject) => {
    server.once('exit', () => reject(new Error(`redis-server has ended:\n${log}`)))
    server.stdout.on('data', (chunk: Buffer) => {
      log += chunk.toString()
      if (/ready to accept connections/i.test(log)) resolve(undefined)
    })
  })
  return server
}

/** Resolves with the next message of the process. */
export function answerOf<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    const fail = (code: number | null): void => reject(new Error(`a process ended with ${code}`))
    child.once('exit', fail).once('message', (answer: T) => {
      child.off('exit', fail)
      resolve(answer)
    })
  })
}

export async function killAll(children: readonly ChildProcess[]): Promise<void> {
  await Promise.all(children.flatMap((child) => (child.kill('SIGKILL') ? once(child, 'exit') : [])))
}
