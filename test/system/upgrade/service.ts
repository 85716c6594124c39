/** A folder in which a service can be installed with the last release, or with today's code. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ExecutionContext } from 'ava'
import { UPGRADE_STEP } from '../../../lib/core/protocol/upgrade.js'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'
import type { Ended } from '../../support.js'
import { where } from '../../systems.js'
import { releasedBuilds } from '../releases/builds.js'

export type Release = 'old' | 'new'

/** A limit only for tests that hang. */
export const HANG_MS = 120_000

const last = (await releasedBuilds()).builds.at(-1)
export const test: ReturnType<typeof where>['serial'] = where(last !== undefined).serial

export function otherThan(release: Release): Release {
  return release === 'old' ? 'new' : 'old'
}

/** The URL of an entry point, such as `index` or `client`. */
export function entryOf(release: Release, name: 'index' | 'client' | 'gateway' | 'cli'): string {
  if (release === 'new') return new URL(`../../../module/${name}.js`, import.meta.url).href
  return `${last?.library}${name === 'index' ? '' : `${name}/`}index.js`
}

export function hasUpgradeStep(text: string): boolean {
  return text.includes('runs an older release of Vivarium') && text.includes(UPGRADE_STEP)
}

export class Service {
  readonly root: string
  readonly data: string
  readonly #t: ExecutionContext
  #programs = 0

  constructor(t: ExecutionContext) {
    t.timeout(HANG_MS)
    this.#t = t
    this.root = fs.realpathSync(temporaryDirectory(t))
    this.data = join(this.root, 'data')
    fs.symlinkSync(rootPath('node_modules'), join(this.root, 'node_modules'))
  }

  /** Starts an ES module with this text. */
  run(text: string): Child {
    const path = join(this.root, `program-${(this.#programs += 1)}.mjs`)
    fs.writeFileSync(path, text)
    return Child.start(this.#t, path, [])
  }

  command(release: Release, ...args: string[]): Promise<Ended> {
    const path = fileURLToPath(entryOf(release, 'cli'))
    return Child.start(this.#t, path, args, { cwd: this.root }).end(HANG_MS)
  }

  /** Starts a replica with a gateway. It has the znode `/kept`. */
  async serve(release: Release, dir = this.data, port?: number) {
    port ??= await freePorts(1)
    const server = this.run(`
      import { join } from '${entryOf(release, 'index')}'
      import { serve } from '${entryOf(release, 'gateway')}'
      const session = await join({ dir: ${JSON.stringify(dir)}, resume: true })
      await session.createPath('/kept', 'a')
      await serve(session.replica, { port: ${port}, host: '127.0.0.1' })
      console.log('serves')`)
    await server.said('serves', HANG_MS)
    return { server, port, address: `127.0.0.1:${port}` }
  }

  /** Returns all znodes with their data, as the command of that release exports them. */
  async contents(release: Release, ...target: string[]): Promise<string[]> {
    const { code, stdout, stderr } = await this.command(release, 'export', '/', ...target)
    this.#t.is(code, 0, stderr)
    return stdout.split('\n').filter((line) => line.includes('"path"'))
  }

  /** Overwrites the package of the service, as `npm install` does. */
  install(release: Release): void {
    const folder = join(this.root, 'app/node_modules/vivarium')
    const built = fileURLToPath(new URL('.', entryOf(release, 'index')))
    fs.rmSync(folder, { recursive: true, force: true })
    const filter = (path: string): boolean => !path.endsWith('.d.ts')
    fs.cpSync(built, join(folder, 'dist/module'), { recursive: true, filter })
    fs.copyFileSync(join(built, '../../package.json'), join(folder, 'package.json'))
    fs.symlinkSync(join(built, '../../node_modules'), join(folder, 'node_modules'))
  }

  /** Writes the program of the workers. It counts its starts in the store `starts`. */
  writeProgram(library = 'vivarium'): void {
    fs.mkdirSync(join(this.root, 'app'), { recursive: true })
    fs.writeFileSync(
      join(this.root, 'app/service.mjs'),
      `import { createServer } from 'node:http'
      import { open } from '${library}'
      const starts = (await open()).store('starts')
      await starts.add('all')
      createServer(async (_, response) => response.end(JSON.stringify([process.pid, await starts.get('all')])))
        .listen(process.env.PORT, '127.0.0.1', () => process.send('ready'))`,
    )
  }

  /** Runs `vivarium start`, from the service's own package if it has one. */
  async start(release: Release, workers = 1) {
    const cwd = join(this.root, 'app')
    const own = join(
      cwd,
      'node_modules/vivarium/dist/module',
      release === 'old' ? 'cli/index.js' : 'cli.js',
    )
    const command = fs.existsSync(own) ? own : fileURLToPath(entryOf(release, 'cli'))
    const port = await freePorts(1)
    const flags = ['--workers', String(workers), '--min-uptime', '0', '--dir', this.data]
    const options = { cwd, env: { PORT: String(port) } }
    const primary = Child.start(this.#t, command, ['start', 'service.mjs', ...flags], options)
    /** Resolves with the pid of the worker that answers, and the number of starts. */
    const ask = async (): Promise<[number, number]> => {
      const response = await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } })
      return (await response.json()) as [number, number]
    }
    const answers = (): Promise<boolean> => ask().then(Boolean, () => false)
    const hasStarted = async () => primary.stderr.includes('started /') && answers()
    await eventually('the start', () => primary.isEnded || hasStarted(), HANG_MS)
    return { primary, ask, answers }
  }
}
