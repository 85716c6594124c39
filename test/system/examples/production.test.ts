// The programs of docs/production.md work as pasted into a new folder, on one machine and on three.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { request } from '../../parts/cluster/support.js'
import { Child, eventually, freePorts, rootPath, temporaryDirectory } from '../../support.js'

const MINUTES = 60_000
const PAGE = readFileSync(rootPath('docs/production.md'), 'utf8')

/** Writes the programs into a folder like that of `npm init`. Only the ports and the number of processes differ. */
function application(t: ExecutionContext, adminPort: number): string {
  const dir = temporaryDirectory(t)
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(rootPath(), join(dir, 'node_modules', 'vivarium'))
  writeFileSync(join(dir, 'package.json'), '{ "type": "commonjs" }')
  const programs = [...PAGE.matchAll(/```js\n\/\/ (\S+)\n([^]*?)```/g)]
  t.deepEqual(
    programs.map(([, name]) => name),
    ['service.mjs', 'main.mjs'],
  )
  for (const [, name = '', code = ''] of programs) {
    const own = code.replace('9464', String(adminPort)).replace('workers: 4', 'workers: 2')
    t.not(own, code)
    writeFileSync(join(dir, name), own)
  }
  return dir
}

async function isReady(port: number): Promise<boolean> {
  return (await request(port, '/readyz').catch(() => '')) === 'ok\n'
}

async function areReady(ports: readonly number[]): Promise<void> {
  const all = async (): Promise<boolean> => (await Promise.all(ports.map(isReady))).every(Boolean)
  await eventually(`ports ${ports.join(', ')} report ready`, all, 2 * MINUTES)
}

test.serial(
  'on one machine each worker has its own metrics port, and SIGHUP replaces the workers',
  async (t) => {
    t.timeout(4 * MINUTES)
    const port = await freePorts(3)
    const dir = application(t, port + 1)
    const main = Child.start(t, 'main.mjs', [], { cwd: dir, env: { PORT: String(port) } })
    await areReady([port + 1, port + 2])
    t.regex(await request(port + 1, '/api/znode?path=/'), /send the token/)
    const before = await request(port)
    t.regex(before, /^process \d+$/m)
    await eventually('the job runs', () =>
      main.lines.some((line) => line.endsWith(' does the job')),
    )
    main.process.kill('SIGHUP')
    await main.said('deployed', 2 * MINUTES)
    await areReady([port + 1, port + 2])
    t.not(await request(port), before)
    main.process.kill('SIGTERM')
    const { code, stderr } = await main.end()
    t.is(code, 0, stderr)
  },
)

test.serial(
  'a service exits cleanly while it waits for its peers, and three machines form an ensemble',
  async (t) => {
    t.timeout(4 * MINUTES)
    const port = await freePorts(15)
    const ids = [1, 2, 3]
    const peers = Object.fromEntries(ids.map((id) => [id, `tcp://127.0.0.1:${port + id}`]))
    const adminPorts = ids.map((id) => port + 3 * id + 2)
    const dirs = adminPorts.map((adminPort) => application(t, adminPort))
    const start = (id: number, program: string): Child => {
      const env = {
        PORT: String(port + 3 * id + 1),
        VIVARIUM_ID: String(id),
        VIVARIUM_PEERS: JSON.stringify(peers),
        VIVARIUM_SECRET: 'secret',
      }
      return Child.start(t, program, [], { cwd: dirs[id - 1] ?? '', env })
    }
    const alone = start(1, 'service.mjs')
    await eventually('it waits for the others', () => / waits for /.test(alone.stderr))
    alone.process.kill('SIGTERM')
    const { code, stderr } = await alone.end()
    t.is(code, 0, stderr)

    const machines = ids.map((id) => start(id, 'main.mjs'))
    await areReady(adminPorts.flatMap((adminPort) => [adminPort, adminPort + 1]))
    const [first] = machines
    first?.process.kill('SIGHUP')
    await first?.said('deployed', 2 * MINUTES)
    for (const machine of machines) machine.process.kill('SIGTERM')
    for (const machine of machines) t.is((await machine.end(MINUTES)).code, 0, machine.stderr)
  },
)
