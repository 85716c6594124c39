/**
 * Identical instances on loopback: node dist/examples/instances/demo.js
 *
 * This program is their platform. It starts three, scales to five, replaces all of them, and scales
 * down to one. Each instance has a new port and an empty directory. All of them count visits under
 * one lock.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const root = mkdtempSync(join(tmpdir(), 'instances-'))
const list = join(root, 'addresses')
const secret = randomBytes(32).toString('hex')
const running = new Map<string, ChildProcess>()
const counts: number[] = []

process.once('exit', () => {
  for (const child of running.values()) child.kill('SIGKILL')
  rmSync(root, { recursive: true, force: true })
})
process.once('SIGINT', () => process.exit(130)).once('SIGTERM', () => process.exit(143))

function publish(): void {
  writeFileSync(`${list}.new`, [...running.keys()].join('\n'))
  renameSync(`${list}.new`, list)
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}

async function start(): Promise<void> {
  const address = `127.0.0.1:${await freePort()}`
  const place = { VIVARIUM_DIR: mkdtempSync(join(root, 'data-')), VIVARIUM_LISTEN: address }
  const env = { ...process.env, ...place, VIVARIUM_SECRET: secret, LIST_FILE: list }
  const child = fork(new URL('./instance.js', import.meta.url), { env })
  running.set(address, child)
  publish()
  await new Promise<void>((resolve, reject) => {
    child.once('exit', () => reject(new Error(`the instance at ${address} has ended`)))
    child.on('message', ({ count }: { count?: number }) => {
      if (count === undefined) resolve()
      else counts.push(count)
    })
  })
}

async function stop(address: string): Promise<void> {
  const child = running.get(address)
  if (child === undefined) return
  child.kill('SIGTERM')
  await once(child, 'close')
  running.delete(address)
  publish()
}

function report(step: string): void {
  console.log(`${step}: ${running.size} running, ${counts.length} visits`)
}

await Promise.all([start(), start(), start()])
report('founded')
await Promise.all([start(), start()])
report('scaled up')
for (const address of Array.from(running.keys())) {
  await start()
  await stop(address)
}
report('replaced every instance')
await Promise.all([...running.keys()].slice(1).map(stop))
report('scaled down')
await Promise.all([...running.keys()].map(stop))

const isExact = counts.toSorted((a, b) => a - b).every((count, index) => count === index + 1)
console.log(isExact ? 'each visit was counted exactly once' : 'visits were lost')
process.exitCode = isExact ? 0 : 1
