/** For tests with workers: writes programs, sends requests, and lists running workers. */
import { writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Workers } from '../../../lib/cluster/index.js'
import { eventually, rootPath } from '../../support.js'

/** Returns the URL of an entry point of the package, for a program outside of the repository. */
export function moduleUrl(name: string): string {
  return pathToFileURL(rootPath(`dist/module/${name}.js`)).href
}

/** Writes a program of an application into that directory. It joins, runs `rest`, and is ready. */
export function writeProgram(dir: string, rest: string, resume = false): string {
  const path = join(dir, 'program.mjs')
  writeFileSync(
    path,
    `import { join } from '${moduleUrl('index')}'
     import { ready as announce } from '${moduleUrl('cluster')}'
     const { VIVARIUM_DIR: dir, VIVARIUM_SIZE: size } = process.env
     const zk = await join({ dir, size: Number(size), resume: ${resume} })
     ${rest}
     announce()`,
  )
  return path
}

/** With a `minUptime` of 0, a start may end before the program has called `ready`. */
export function untilReady(workers: Workers): Promise<void> {
  const areReady = (): boolean => workers.status().every(({ state }) => state === 'ready')
  return eventually('all workers are ready', areReady, 240_000)
}

/** Returns the body of the answer from that port, over a new connection. */
export function request(port: number, path = '/'): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ port, path, host: '127.0.0.1', agent: false }, (response) => {
      let body = ''
      response.on('data', (chunk: Buffer) => (body += chunk.toString()))
      response.once('end', () => resolve(body))
      response.once('error', reject)
    }).once('error', reject)
  })
}

export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
