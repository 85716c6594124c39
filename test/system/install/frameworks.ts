/**
 * Runs the programs of docs/reference/frameworks.md as they are written, with the real frameworks.
 */
import {
  cpSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { freePorts, pause, rootPath } from '../../support.js'
import { lendAddon } from './addon.js'
import { Command, base, project, row, said } from './commands.js'

const PACKAGES = [
  'express@5',
  'fastify@5',
  ...['common', 'core', 'platform-express'].map((name) => `@nestjs/${name}@12`),
  'reflect-metadata',
  'rxjs',
  'typescript@5',
  'next@16',
  'react',
  'react-dom',
  'vite@8',
]
const RELOADS = 100
/** File watchers drop a change that follows another within 50 ms. */
const EDIT_PAUSE_MS = 150
const NEXT = 'node_modules/next/dist/bin/next'

/** The files of the page, by the name in their first line. */
const FILES = new Map(
  Array.from(
    readFileSync(rootPath('docs/reference/frameworks.md'), 'utf8').matchAll(
      /```[jt]s\n\/\/ (\S+)\n([^]*?)```/g,
    ),
    ([, name = '', code = '']) => [name, code],
  ),
)

class Application {
  readonly #dir: string
  readonly #node: string

  constructor(dir: string, node: string) {
    this.#dir = dir
    this.#node = node
  }

  /** Writes a file of the page, perhaps with a change. */
  write(name: string, from = '', to = '', as: string = name): void {
    const code = FILES.get(name)
    if (code?.includes(from) !== true) throw new Error(`the page has no ${name} with "${from}"`)
    mkdirSync(dirname(join(this.#dir, as)), { recursive: true })
    // A development server would load a truncated file, and miss the change that follows at once.
    const whole = join(base, 'edited')
    writeFileSync(whole, code.replace(from, to))
    renameSync(whole, join(this.#dir, as))
  }

  run(...args: readonly string[]): Promise<string> {
    return said(this.#dir, this.#node, ...args)
  }

  /**
   * Starts a server on an empty directory, checks its counter and its job, and ends it with SIGTERM
   * after `use`.
   */
  async serve(args: readonly string[], use?: (server: Server) => Promise<void>): Promise<string> {
    rmSync(join(this.#dir, 'data'), { recursive: true, force: true })
    const port = String(await freePorts(1))
    const place = {
      cwd: this.#dir,
      env: { PORT: port, HOSTNAME: '127.0.0.1', NEXT_MANUAL_SIG_HANDLE: 'true' },
    }
    const command = new Command(place, this.#node, ...args.map((arg) => arg.replace('PORT', port)))
    const get = (path = 'hits'): Promise<string> =>
      fetch(`http://127.0.0.1:${port}/${path}`).then((response) => response.text(), String)
    try {
      await command.until('a request is counted', async () => (await get()) === '1')
      await command.until('the job runs', () => command.stdout.includes('the report runs'))
      await use?.({ command, get })
      const slots = readdirSync(join(this.#dir, 'data')).filter((name) => name.endsWith('.db'))
      let isEnded = false
      void command.stop('SIGTERM').then(() => (isEnded = true))
      await command.until('the server ends after SIGTERM', () => isEnded)
      return /Warning|Error/.test(command.output)
        ? command.output
        : `served with ${slots.join(' ')}`
    } finally {
      await command.stop('SIGKILL')
    }
  }
}

interface Server {
  readonly command: Command
  readonly get: (path?: string) => Promise<string>
}

export async function checkFrameworks(node: string, tarball: string): Promise<void> {
  const dir = project('frameworks')
  writeFileSync(join(dir, 'package.json'), '{ "private": true, "type": "module" }')
  const env = { PATH: `${dirname(node)}${delimiter}${process.env['PATH']}` }
  await said({ cwd: dir, env }, 'npm', 'install', '--ignore-scripts', tarball, ...PACKAGES)
  if (node === process.execPath) lendAddon(dir)
  const app = new Application(dir, node)
  for (const name of FILES.keys()) app.write(name)
  const version = await app.run('--version')
  const check = (name: string, serve: () => Promise<string>): Promise<void> =>
    row(`${name}, on Node ${version}`, serve, /^served with 1\.db$/)

  await check('Express', () => app.serve(['express.js']))
  await check('Fastify', () => app.serve(['fastify.js']))
  await check('NestJS', async () => {
    const flags =
      '--strict --skipLibCheck --module nodenext --experimentalDecorators --emitDecoratorMetadata'
    await app.run('node_modules/typescript/bin/tsc', ...flags.split(' '), 'nest.ts')
    rmSync(join(dir, 'nest.ts'))
    return app.serve(['nest.js'])
  })
  await check(`Vite, ${RELOADS} hot reloads`, () => {
    const args = ['node_modules/vite/bin/vite.js', '--host', '127.0.0.1', '--port', 'PORT']
    return app.serve(args, (server) => reloadVite(app, server))
  })

  app.write('app/hits/route.js', '', '', 'app/other/route.js')
  const next = (mode: string): string[] => [NEXT, mode, '-H', '127.0.0.1', '-p', 'PORT']
  await check(`Next.js, ${RELOADS} hot reloads`, () =>
    app.serve(next('dev'), (server) => reloadNext(app, server)),
  )
  app.write('app/shared.js')
  await check('Next.js, built without serverExternalPackages', async () => {
    app.write('next.config.mjs', "serverExternalPackages: ['vivarium'],", '')
    await app.run(NEXT, 'build')
    return app.serve(next('start'), secondRoute)
  })
  await check('Next.js, standalone and moved, with `open` at the top of a module', async () => {
    app.write('next.config.mjs', 'export default {', "export default { output: 'standalone',")
    app.write('app/shared.js', 'let opening', 'let opening = await open()')
    await app.run(NEXT, 'build')
    const moved = join(base, 'standalone')
    cpSync(join(dir, '.next/standalone'), moved, { recursive: true, verbatimSymlinks: true })
    return new Application(moved, node).serve(['server.js'], secondRoute)
  })
}

async function secondRoute({ get }: Server): Promise<void> {
  const answer = await get('other')
  if (answer !== '2') throw new Error(`the second route answers ${answer}`)
}

/** After the edits, only the job of the newest code runs. */
async function reloadVite(app: Application, { command, get }: Server): Promise<void> {
  for (let edit = 1; edit <= RELOADS; edit += 1) {
    await pause(EDIT_PAUSE_MS)
    const from = "runs'))\n\nexport const handle = async (request, response) => response.end(`"
    app.write('server.js', from, `${from.replace('runs', `runs ${edit}`)}edit ${edit} `)
    await command.until(`edit ${edit} answers`, async () =>
      (await get()).startsWith(`edit ${edit} `),
    )
  }
  const { length } = command.stdout
  const runs = (): string[] => command.stdout.slice(length).match(/the report runs.*/g) ?? []
  await command.until('the job runs three times', () => runs().length >= 3)
  if (runs().some((line) => !line.endsWith(` ${RELOADS}`))) throw new Error(runs().join('\n'))
}

async function reloadNext(app: Application, server: Server): Promise<void> {
  const { command, get } = server
  await secondRoute(server)
  for (let edit = 1; edit <= RELOADS; edit += 1) {
    await pause(EDIT_PAUSE_MS)
    const from = '??= open())'
    app.write(
      'app/shared.js',
      from,
      `${from}.then((zk) => (console.log('edit ${edit} joins'), zk))`,
    )
    await command.until(`edit ${edit} joins`, async () => {
      return /^\d+$/.test(await get()) && command.stdout.includes(`edit ${edit} joins`)
    })
  }
}
