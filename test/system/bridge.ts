/**
 * A bridge between network namespaces that have no route to the outside. They are gone when their
 * last process ends.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export const SUBNET = '10.77.0'
/** The address of the process that has called `createBridge`. */
export const BRIDGE_ADDRESS: string = `${SUBNET}.1`

/** Names the directory that `enterNamespaces` has made, for the process that it starts. */
const ENTERED = 'VIVARIUM_BRIDGE_GROUND'

/**
 * Runs this program again in namespaces of its own, and ends with its exit code. There it returns a
 * temporary directory.
 */
export async function enterNamespaces(): Promise<string> {
  const entered = process.env[ENTERED]
  if (entered !== undefined) return entered
  process.env['PATH'] += ':/usr/sbin'
  if (spawnSync('unshare', ['-Urnm', 'ip', 'link']).status !== 0) {
    console.error('this run needs Linux with user namespaces, and ip (Debian: iproute2)')
    process.exit(2)
  }
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-bridge-'))
  const inner = spawn('unshare', ['-Urnm', process.execPath, ...process.argv.slice(1)], {
    stdio: 'inherit',
    env: { ...process.env, [ENTERED]: dir },
  })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => inner.kill(signal))
  const [status] = (await once(inner, 'exit')) as [number | null]
  rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
  process.exit(status ?? 1)
}

/** Runs commands of `ip`, in the network of the process `pid`. */
export function ip(pid: number, ...commands: string[]): void {
  execFileSync('nsenter', ['-n', '-t', String(pid), 'ip', '-batch', '-'], {
    input: commands.join('\n'),
  })
}

/** Call it only after `enterNamespaces`. */
export function createBridge(): void {
  ip(
    process.pid,
    'link set lo up',
    'link add bridge0 address 02:00:00:00:00:01 type bridge',
    `address add ${BRIDGE_ADDRESS}/24 dev bridge0`,
    'link set bridge0 up',
  )
}

/** Connects the network namespace of a process to the bridge, with the device `eth0`. */
export function plug(pid: number, address: string): void {
  ip(
    process.pid,
    `link add host${pid} type veth peer name eth0 netns ${pid}`,
    `link set host${pid} master bridge0 up`,
  )
  ip(pid, 'link set lo up', `address add ${address}/24 dev eth0`, 'link set eth0 up')
}

/** Drops all packets of a host from now on. Neither side is told. */
export function unplug(pid: number): void {
  ip(process.pid, `link set host${pid} nomaster`)
}
