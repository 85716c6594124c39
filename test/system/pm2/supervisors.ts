/** Operates pm2 and `vivarium start` through their commands, behind one interface. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Child, pause, rootPath } from '../../support.js'
import type { Scope } from '../../support.js'
import type { Site } from './site.js'

export const PM2_VERSION = '7.0.4'
const PM2_FOLDER = rootPath(`node_modules/.cache/vivarium-pm2-${PM2_VERSION}`)
const MAX_MEMORY = '300M'
const COMMAND_TIMEOUT_MS = 240_000
const READY_MS = 10_000
const DRAIN_MS = 90_000

const execute = promisify(execFile)

/** Each method rejects if its command fails. */
export interface Supervisor {
  start(workers: number, hasLongJobs?: boolean): Promise<unknown>
  reload(): Promise<unknown>
  scale(workers: number): Promise<unknown>
  stop(): Promise<unknown>
}

export type Side = 'vivarium' | 'pm2'
export const SUPERVISORS: Record<Side, (scope: Scope, site: Site) => Supervisor> = { vivarium, pm2 }

export async function installPm2(): Promise<void> {
  // npm writes this file last.
  if (existsSync(join(PM2_FOLDER, 'package-lock.json'))) return
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--no-update-notifier']
  await execute('npm', ['install', '--prefix', PM2_FOLDER, ...flags, `pm2@${PM2_VERSION}`])
}

function vivarium(scope: Scope, site: Site): Supervisor {
  const cli = join(site.current, 'node_modules/vivarium/dist/module/cli.js')
  const run = command(cli, site)
  let primary: Child | undefined
  return {
    async start(workers, hasLongJobs) {
      const flags = ['--workers', `${workers}`, '--max-memory', MAX_MEMORY]
      flags.push('--ready-timeout', `${READY_MS}ms`, '--hang-timeout', '5s')
      if (hasLongJobs) flags.push('--drain-timeout', `${DRAIN_MS}ms`)
      const args = ['start', join(site.current, 'service.mjs'), ...flags]
      primary = Child.start(scope, cli, args, { cwd: site.root, env: site.env })
    },
    reload: () => run('reload'),
    scale: (workers) => run('scale', `${workers}`),
    async stop() {
      primary?.process.kill('SIGTERM')
      const ended = await primary?.end()
      if (ended?.code !== 0) throw new Error(`vivarium start has failed: ${ended?.stderr}`)
    },
  }
}

function pm2(scope: Scope, site: Site): Supervisor {
  const home = join(site.root, 'pm2')
  const run = command(join(PM2_FOLDER, 'node_modules/pm2/bin/pm2'), site, {
    PM2_HOME: home,
    // These three turn off the first update check, the daily one, and the monitoring agent.
    PM2_DISCRETE_MODE: 'true',
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_NO_INTERACTION: 'true',
    // By default, pm2 measures memory only every 30 s.
    PM2_WORKER_INTERVAL: '1000',
  })
  mkdirSync(home)
  writeFileSync(join(home, 'module_conf.json'), JSON.stringify({ pm2: { sysmonit: 'false' } }))
  scope.teardown(async () => {
    await run('kill')
    // pm2 does not wait for a worker that it has just restarted, which would write to the folder.
    await pause(2000)
  })
  return {
    start(workers, hasLongJobs) {
      const app = {
        name: 'service',
        cwd: site.current,
        script: join(site.current, 'service.mjs'),
        exec_mode: 'cluster',
        instances: workers,
        wait_ready: true,
        listen_timeout: READY_MS,
        kill_timeout: 10_000 + (hasLongJobs ? DRAIN_MS : 0),
        env: hasLongJobs ? { SHUTDOWN_MS: DRAIN_MS } : {},
        min_uptime: 5000,
        // By default, pm2 gives a worker up after 16 early crashes.
        max_restarts: 1000,
        max_memory_restart: MAX_MEMORY,
        // Workers start sooner without metrics and the search for a git repository.
        pmx: false,
        vizion: false,
      }
      writeFileSync(join(site.root, 'ecosystem.json'), JSON.stringify({ apps: [app] }))
      return run('start', 'ecosystem.json')
    },
    reload: () => run('reload', 'service', '--parallel', '1'),
    scale: (workers) => run('scale', 'service', `${workers}`),
    // `delete` signals all workers at once, whereas `stop` takes two at a time.
    stop: () => run('delete', 'service'),
  }
}

function command(program: string, site: Site, env: NodeJS.ProcessEnv = {}) {
  return (...args: string[]) =>
    execute(process.execPath, [program, ...args], {
      cwd: site.root,
      env: { ...process.env, ...site.env, ...env },
      signal: AbortSignal.timeout(COMMAND_TIMEOUT_MS),
    })
}
