/**
 * Real processes add to counters and read them with each consistency, while the leader is killed
 * again and again. `STORE_READS_KILLS` sets the number of kills in each test.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { OpenOptions } from 'vivarium'
import type { Consistency } from '../../parts/recipes/store-model/model.js'
import { eventually, programPath, temporaryDirectory } from '../../support.js'
import type { Request } from './store-reads-program.js'

const KILLS = Number(process.env['STORE_READS_KILLS'] ?? 2)
const WRITES_BETWEEN_KILLS = 60
const KEYS = ['a', 'b']
const CONSISTENCIES: readonly Consistency[] = ['linearizable', 'local']

/** A process that runs store-reads-program.ts. */
class StoreProcess {
  readonly opened: Promise<unknown>
  /** For each key, the greatest result that this process has given. */
  readonly greatest = new Map<string, number>()
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #waiting = new Map<number, (result: unknown) => void>()
  #calls = 0

  constructor(t: ExecutionContext, options: OpenOptions) {
    const program = programPath('system/ensemble/store-reads-program.js')
    this.#child = fork(program, [JSON.stringify(options)], { execArgv: ['--no-warnings'] })
    this.opened = once(this.#child, 'message')
    this.#child.on('message', ([id, result]: [number, unknown]) => {
      this.#waiting.get(id)?.(result)
      this.#waiting.delete(id)
    })
    this.#ended = once(this.#child, 'exit').then(() => {
      for (const resolve of this.#waiting.values()) resolve(undefined)
    })
    t.teardown(() => this.kill())
  }

  get hasFailed(): boolean {
    return this.#child.exitCode !== null
  }

  /** Resolves with `undefined` if the process has ended. */
  call(request: Request): Promise<unknown> {
    return new Promise((resolve) => {
      this.#waiting.set((this.#calls += 1), resolve)
      this.#child.send([this.#calls, request], (error) => error && resolve(undefined))
    })
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#ended
  }
}

/** Counters only grow, so a result is stale if it is below one that the call must follow. */
class Counters {
  readonly stale: string[] = []
  reads = 0
  readonly #greatest = new Map<string, number>()

  /** Each key has its own loop, so a read often meets a pending write of the other key. */
  async use(processes: readonly StoreProcess[], onWrite?: (count: number) => void): Promise<void> {
    const loop = async (key: string): Promise<void> => {
      for (let count = 0; count < WRITES_BETWEEN_KILLS; count += 1) {
        const writer = processes[Math.floor(Math.random() * processes.length)]!
        await this.#check(writer, 'add', key, CONSISTENCIES[count % 2]!)
        onWrite?.(count)
        await Promise.all(
          processes.flatMap((reader) =>
            // The weakest read goes first, so that it cannot profit from the sync of another.
            CONSISTENCIES.toReversed().map((each) => this.#check(reader, 'get', key, each)),
          ),
        )
      }
    }
    await Promise.all(KEYS.map(loop))
  }

  async #check(
    caller: StoreProcess,
    kind: 'add' | 'get',
    key: string,
    consistency: Consistency,
  ): Promise<void> {
    const known = kind === 'get' && consistency === 'local' ? caller.greatest : this.#greatest
    const least = (known.get(key) ?? 0) + (kind === 'add' ? 1 : 0)
    const result = await caller.call({ kind, key, consistency })
    if (typeof result !== 'number') return
    if (kind === 'get') this.reads += 1
    if (result < least) this.stale.push(`a ${consistency} ${kind} gave ${result}, below ${least}`)
    for (const greatest of [caller.greatest, this.#greatest])
      greatest.set(key, Math.max(greatest.get(key) ?? 0, result))
  }
}

async function indexOfLeader(processes: readonly StoreProcess[]): Promise<number> {
  let index = -1
  await eventually('a process leads', async () => {
    const answers = await Promise.all(processes.map((each) => each.call({ kind: 'leads' })))
    return (index = answers.indexOf(true)) >= 0
  })
  return index
}

for (const voters of ['one voter', 'three voters']) {
  test.serial(
    `no read of a store is stale across kills of the leader, with ${voters}`,
    async (t) => {
      t.timeout(KILLS * 60_000)
      const dir = temporaryDirectory(t)
      const peers = Object.fromEntries([1, 2, 3].map((id) => [id, `unix:${dir}/${id}.sock`]))
      const start = async (index: number): Promise<StoreProcess> => {
        const id = index + 1
        const listed = { dir: `${dir}/${id}`, id, listen: peers[id], peers }
        const started = new StoreProcess(t, voters === 'one voter' ? { dir } : listed)
        await started.opened
        return started
      }
      const first = start(0)
      // The first process in a directory gets the vote.
      if (voters === 'one voter') await first
      const processes = await Promise.all([first, start(1), start(2)])
      const counters = new Counters()
      for (let kill = 1; kill <= KILLS; kill += 1) {
        const index = await indexOfLeader(processes)
        const leader = processes[index]!
        await counters.use(processes, (count) => {
          if (count === WRITES_BETWEEN_KILLS / 2) void leader.kill()
        })
        t.deepEqual(counters.stale, [])
        t.false(processes.some(({ hasFailed }) => hasFailed))
        if (kill < KILLS) processes[index] = await start(index)
      }
      t.log(`${counters.reads} reads`)
    },
  )
}
