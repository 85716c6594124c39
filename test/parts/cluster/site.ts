/** A real service in release folders, for the tests of `vivarium start`. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'
import { vivarium } from '../cli/support.js'
import { request } from './support.js'

/** A limit only for tests that hang. */
export const HANG_MS = 240_000

/**
 * Answers with its version, the version in its working directory, and a stored count. It runs
 * `rest` when it listens, just before `ready()`.
 */
export const service = (version: string, rest = '', dir = ''): string => `
  import { existsSync, readFileSync } from 'node:fs'
  import { createServer } from 'node:http'
  import { setTimeout as delay } from 'node:timers/promises'
  import { gracefulShutdown, open } from 'vivarium'
  import { ready } from 'vivarium/cluster'
  const shared = await open(${dir})
  shared.queue('jobs').work(async () => {
    console.log('the job begins')
    while (!existsSync(process.env.RELEASE_JOB)) await delay(20)
    console.log('the job is done')
  })
  const server = createServer(async ({ url }, response) => {
    if (url === '/job') await shared.queue('jobs').put(1)
    if (url === '/pid') response.end(String(process.pid))
    else if (url === '/count') response.end(String(await shared.store('counts').add('all')))
    else response.end('${version} ' + readFileSync('version'))
  })
  gracefulShutdown(shared, { server, timeout: ${HANG_MS} })
  server.listen(process.env.PORT, '127.0.0.1', () => { ${rest}; ready() })`

interface Site {
  readonly root: string
  readonly current: string
  readonly data: string
  readonly port: number
  readonly env: Record<string, string>
  readonly release: (version: string, program?: string) => void
  readonly start: (...flags: string[]) => Promise<Child>
  readonly answers: () => Promise<void>
  readonly run: (...args: string[]) => ReturnType<typeof vivarium>
  readonly releaseJob: () => void
}

export async function site(t: ExecutionContext): Promise<Site> {
  t.timeout(HANG_MS)
  const root = fs.realpathSync(temporaryDirectory(t))
  const [current, data] = [join(root, 'current'), join(root, 'data')]
  const port = await freePorts(1)
  const env = { PORT: String(port), PWD: current, RELEASE_JOB: join(root, 'release-job') }
  fs.symlinkSync(rootPath('node_modules'), join(root, 'node_modules'))

  function release(version: string, program = service(version)): void {
    for (const part of ['package.json', 'dist/module'])
      fs.cpSync(rootPath(part), join(root, version, 'node_modules/vivarium', part), {
        recursive: true,
        filter: (path) => !path.endsWith('.d.ts'),
      })
    fs.writeFileSync(join(root, version, 'version'), version)
    fs.writeFileSync(join(root, version, 'service.mjs'), program)
    fs.symlinkSync(version, `${current}.next`)
    fs.renameSync(`${current}.next`, current)
  }

  async function start(...flags: string[]): Promise<Child> {
    const defaults = ['--workers', '1', '--min-uptime', '0', '--stop-timeout', `${HANG_MS}ms`]
    const args = ['start', 'service.mjs', ...defaults, ...flags]
    const command = join(current, 'node_modules/vivarium/dist/module/cli.js')
    const primary = Child.start(t, command, args, { cwd: current, env })
    t.teardown(() => void (t.passed || t.log(primary.stderr)))
    const isOver = () => primary.isEnded || primary.stderr.includes('started /')
    await eventually('the start', isOver, HANG_MS)
    if (!primary.isEnded) await answers()
    return primary
  }

  const answers = () =>
    eventually('an answer', () => request(port).then(Boolean, () => false), HANG_MS)
  const run = (...args: string[]) => vivarium([...args, '--dir', data, '--timeout', '60000ms'])
  const releaseJob = () => fs.writeFileSync(env.RELEASE_JOB, '')
  return { root, current, data, port, env, release, start, answers, run, releaseJob }
}
