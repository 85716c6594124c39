/** Starts nginx for a test: apt-get install nginx. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { freePorts, rootPath } from './support.js'

const NGINX = '/usr/sbin/nginx'

export const hasNginx: boolean = existsSync(NGINX)

/** Returns the first configuration for nginx in a page of the manual. */
export function locationIn(page: string): string {
  return /```nginx\n([^]*?)```/.exec(readFileSync(rootPath(page), 'utf8'))![1]!
}

/** Resolves with its port. @param settings Further directives of the `http` block. */
export async function startNginx(
  t: ExecutionContext,
  location: string,
  settings = '',
): Promise<number> {
  const port = await freePorts(1)
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-nginx-'))
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  )
  // A master process would overwrite its environment, by which test/guard.ts finds it after a
  // crash.
  writeFileSync(
    join(dir, 'nginx.conf'),
    `daemon off; master_process off; pid pid; events {} http { access_log off; ${folders.join(' ')} ${settings}
     server { listen 127.0.0.1:${port}; ${location} } }`,
  )
  const nginx = spawn(NGINX, ['-p', dir, '-c', 'nginx.conf', '-e', 'errors'], { stdio: 'ignore' })
  const ended = once(nginx, 'exit')
  t.teardown(async () => {
    nginx.kill()
    await ended
    rmSync(dir, { recursive: true })
  })
  // nginx writes this file once it listens.
  while (!existsSync(join(dir, 'pid'))) {
    if (nginx.exitCode !== null) throw new Error(readFileSync(join(dir, 'errors'), 'utf8'))
    await delay(20)
  }
  return port
}
