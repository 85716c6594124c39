/** The network of the instances: a bridge with a DNS server. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BRIDGE_ADDRESS, createBridge, SUBNET } from '../../bridge.js'

export const SERVICE = 'shop.test'
/** The addresses are few, so that later hosts reuse them. */
export const ADDRESSES: readonly string[] = Array.from(
  { length: 12 },
  (_, n) => `${SUBNET}.${n + 2}`,
)

export class Network {
  readonly #hostsFile: string
  readonly #dns: ChildProcess

  constructor(dir: string) {
    if (spawnSync('dnsmasq', ['--version']).status !== 0) {
      console.error('this run needs dnsmasq (Debian: dnsmasq-base)')
      process.exit(2)
    }
    createBridge()
    const files = {
      'resolv.conf': `nameserver ${BRIDGE_ADDRESS}\n`,
      'nsswitch.conf': 'hosts: dns\n',
    }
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

  publish(addresses: readonly string[]): void {
    writeFileSync(
      `${this.#hostsFile}.new`,
      addresses.map((each) => `${each} ${SERVICE}\n`).join(''),
    )
    renameSync(`${this.#hostsFile}.new`, this.#hostsFile)
    this.#dns.kill('SIGHUP')
  }
}
