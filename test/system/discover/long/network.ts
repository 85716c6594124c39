/**
 * A bridge with a DNS server, in namespaces that have no route to the outside. They are gone when
 * their last process ends.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export const SERVICE = 'shop.test'
const SUBNET = '10.77.0'
/** The addresses are few, so that later hosts reuse them. */
export const ADDRESSES: readonly string[] = Array.from(
  { length: 12 },
  (_, n) => `${SUBNET}.${n + 2}`,
)

/** Names the directory that `enterNamespaces` has made, for the process that it starts. */
const ENTERED = 'VIVARIUM_DISCOVER_GROUND'

/**
 * Runs this program again in namespaces of its own, and ends with its exit code. There it returns a
 * temporary directory.
 */
export async function enterNamespaces(): Promise<string> {
  const entered = process.env[ENTERED]
  if (entered !== undefined) return entered
  process.env['PATH'] += ':/usr/sbin'
  if (spawnSync('unshare', ['-Urnm', 'sh', '-c', 'ip link && dnsmasq --version']).status !== 0) {
    console.error(
      'this run needs Linux with user namespaces, ip and dnsmasq (Debian: iproute2, dnsmasq-base)',
    )
    process.exit(2)
  }
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-discover-'))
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
function ip(pid: number, ...commands: string[]): void {
  execFileSync('nsenter', ['-n', '-t', String(pid), 'ip', '-batch', '-'], {
    input: commands.join('\n'),
  })
}

export class Network {
  readonly #hostsFile: string
  readonly #dns: ChildProcess

  constructor(dir: string) {
    ip(
      process.pid,
      'link set lo up',
      'link add bridge0 address 02:00:00:00:00:01 type bridge',
      `address add ${SUBNET}.1/24 dev bridge0`,
      'link set bridge0 up',
    )
    const files = { 'resolv.conf': `nameserver ${SUBNET}.1\n`, 'nsswitch.conf': 'hosts: dns\n' }
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(dir, name), text)
      execFileSync('mount', ['--bind', join(dir, name), `/etc/${name}`])
    }
    this.#hostsFile = join(dir, 'hosts')
    writeFileSync(this.#hostsFile, '')
    const alone = [
      '--no-daemon',
      '--conf-file=/dev/null',
      '--no-resolv',
      '--no-hosts',
      '--local=/test/',
    ]
    this.#dns = spawn('dnsmasq', [...alone, `--addn-hosts=${this.#hostsFile}`], { stdio: 'ignore' })
    this.#dns.once('exit', () => {
      throw new Error('dnsmasq has ended')
    })
  }

  /** Connects the network namespace of a process to the bridge. */
  plug(pid: number, address: string): void {
    ip(
      process.pid,
      `link add host${pid} type veth peer name eth0 netns ${pid}`,
      `link set host${pid} master bridge0 up`,
    )
    ip(pid, 'link set lo up', `address add ${address}/24 dev eth0`, 'link set eth0 up')
  }

  /** Drops all packets of a host from now on. Neither side is told. */
  unplug(pid: number): void {
    ip(process.pid, `link set host${pid} nomaster`)
  }

  publish(addresses: readonly string[]): void {
    writeFileSync(
      `${this.#hostsFile}.new`,
      addresses.map((each) => `${each} ${SERVICE}\n`).join(''),
    )
    renameSync(`${this.#hostsFile}.new`, this.#hostsFile)
    this.#dns.kill('SIGHUP')
  }
}
