/**
 * The steps of the demo, run by the primary. It prints only observed facts, and stops at the first
 * claim that does not hold. It waits for events, not for fixed times. One timeout ends a demo that
 * is stuck.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { monotonicMs } from './command.js'
import type { StatusAnswer } from './command.js'
import { WorkerHandle } from './worker-handle.js'

const REPLICAS = 3
const WINDOW = 1000
/** Longer than the demo takes on a slow machine. */
const STUCK_MS = 120_000

export async function runDemo(): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-demo-'))
  const demo = new Demo(dir)
  const guard = new AbortController()
  const stuck = delay(STUCK_MS, undefined, { signal: guard.signal }).then(() => {
    throw new Error(`nothing has happened for too long since "${demo.step}"`)
  })
  try {
    await Promise.race([demo.run(), stuck])
  } finally {
    guard.abort()
    await stuck.catch(() => undefined)
    await demo.clear()
    await rm(dir, { recursive: true, force: true })
  }
}

class Demo {
  step = ''
  readonly #dir: string
  readonly #start = monotonicMs()
  #workers: WorkerHandle[] = []
  #steps = 0

  constructor(dir: string) {
    this.#dir = dir
  }

  async run(): Promise<void> {
    console.log(`Three processes, one directory: ${this.#dir}`)
    await this.#form()
    await this.#write()
    await this.#watch()
    await this.#killFollower()
    await this.#killLeader()
    await this.#compare()
    await this.#end()
  }

  /** Kills all workers that still run. */
  async clear(): Promise<void> {
    const left = this.#workers.filter((worker) => !worker.isDead)
    for (const worker of left) worker.kill()
    await Promise.all(left.map((worker) => worker.exited))
  }

  async #form(): Promise<void> {
    this.#begin('Three workers join, each a replica')
    await Promise.all(Array.from({ length: REPLICAS }, () => this.#startWorker()))
    this.#workers.sort((one, other) => one.id - other.id)
    const leader = await this.#leader()
    const { epoch } = await leader.ask({ kind: 'status' })
    for (const worker of this.#workers) {
      const role = worker === leader ? 'leads' : 'follows'
      this.#say(`replica ${worker.id}  pid ${worker.pid}  ${role}`)
    }
    this.#say(`epoch ${epoch} has begun: every replica agrees who leads`)
  }

  async #write(): Promise<void> {
    this.#begin('Everybody writes, everybody reads')
    const [first] = this.#workers
    claim(first !== undefined, 'there is a first replica')
    for (const path of ['/notes', '/alive', '/jobs', '/config']) {
      await first.ask({ kind: 'create', path, ephemeral: false })
    }
    for (const worker of this.#workers) {
      const path = `/notes/from-${worker.id}`
      const { tookMs, zxid } = await worker.ask({ kind: 'create', path, ephemeral: false })
      await worker.ask({ kind: 'create', path: `/alive/${worker.id}`, ephemeral: true })
      const reader = this.#other(worker)
      const { data, readMicros } = await reader.ask({ kind: 'read', path, zxid })
      claim(
        data === `by pid ${worker.pid}`,
        `replica ${reader.id} reads what replica ${worker.id} wrote`,
      )
      this.#say(
        `replica ${worker.id} writes ${path} in ${ms(tookMs)}; ` +
          `replica ${reader.id} reads "${data}" in ${readMicros.toFixed(2)} µs`,
      )
    }
  }

  async #watch(): Promise<void> {
    this.#begin('A watch fires')
    const [watcher, writer] = this.#workers
    claim(watcher !== undefined && writer !== undefined, 'there are two replicas')
    await watcher.ask({ kind: 'watch', path: '/config' })
    const written = await writer.ask({ kind: 'set', path: '/config', data: 'colour=green' })
    const fired = await watcher.ask({ kind: 'fired', path: '/config' })
    claim(fired.type === 'NodeDataChanged', 'the watch tells of changed data')
    claim(fired.data === 'colour=green', 'the callback reads the data that fired it')
    this.#say(`replica ${watcher.id} watches /config; replica ${writer.id} sets it`)
    this.#say(`${fired.type} after ${ms(fired.at - written.at)}; it reads "${fired.data}"`)
  }

  async #killFollower(): Promise<void> {
    this.#begin('A follower is killed')
    const leader = await this.#leader()
    const victim = this.#other(leader)
    const witnesses = this.#workers.filter((worker) => worker !== victim)
    const path = `/alive/${victim.id}`
    for (const witness of witnesses) await witness.ask({ kind: 'watch', path })
    const killedAt = victim.kill()
    this.#say(`kill -9 ${victim.pid}, replica ${victim.id}, the owner of the ephemeral ${path}`)
    for (const witness of witnesses) {
      const { type, at } = await witness.ask({ kind: 'fired', path })
      claim(type === 'NodeDeleted', `${path} is deleted`)
      const role = witness === leader ? 'which leads' : 'which follows'
      this.#say(`gone after ${ms(at - killedAt)} for replica ${witness.id}, ${role}`)
    }
    await this.#restart(victim)
  }

  async #killLeader(): Promise<void> {
    this.#begin(`The leader is killed while ${WINDOW.toLocaleString('en')} writes are in flight`)
    const leader = await this.#leader()
    const writer = this.#other(leader)
    const flood = await writer.ask({
      kind: 'flood',
      path: '/jobs',
      window: WINDOW,
      victim: leader.pid,
    })
    const { settledBefore, inFlight, killedAt, nextCommitAt, settledAt } = flood
    const inFlightText = inFlight.toLocaleString('en')
    this.#say(
      `replica ${writer.id} creates jobs; kill -9 ${leader.pid}, replica ${leader.id}, the leader`,
    )
    this.#say(`${inFlightText} are in flight at the kill, ${settledBefore} were settled before`)
    const next = await this.#leader(leader)
    claim(inFlight === WINDOW, `${WINDOW} writes were in flight`)
    claim(next !== leader, 'a survivor leads')
    const byOld = flood.byOldLeader - settledBefore
    this.#say(`replica ${next.id} leads; next commit ${ms(nextCommitAt - killedAt)} after the kill`)
    this.#say(
      `all ${inFlightText} settled after ${ms(settledAt - killedAt)}: ` +
        `${byOld} in the old epoch, ${flood.byNewLeader} in the new one`,
    )
    await this.#countJobs(flood.byOldLeader + flood.byNewLeader)
    await this.#restart(leader)
  }

  /** A repeated or skipped sequence number would shift all later ones. */
  async #countJobs(expected: number): Promise<void> {
    for (const worker of this.#living()) {
      const { count, isInOrder, distinctZxids } = await worker.ask({ kind: 'count', path: '/jobs' })
      claim(count === expected, `replica ${worker.id} has all jobs (${count} of ${expected})`)
      claim(isInOrder, `replica ${worker.id} has each job once, in the order of the calls`)
      claim(distinctZxids === count, `replica ${worker.id} has a zxid of its own for each job`)
      this.#say(
        `replica ${worker.id} counts ${count} jobs: each once, in order, ${distinctZxids} zxids`,
      )
    }
  }

  async #compare(): Promise<void> {
    this.#begin('The replicas are compared')
    const statuses = await this.#atOneZxid()
    for (const { id, lastZxid, digest } of statuses) {
      this.#say(`replica ${id}  zxid 0x${lastZxid.toString(16)}  digest ${digest.toString(16)}`)
    }
    const digests = new Set(statuses.map(({ digest }) => digest))
    claim(digests.size === 1, 'equal digests at equal zxids')
    this.#say('equal')
  }

  async #end(): Promise<void> {
    this.#begin('Everybody leaves')
    const ended = this.#living().map(async (worker) => {
      const { tookMs } = await worker.ask({ kind: 'close' })
      const { code, signal } = await worker.exited
      claim(code === 0, `replica ${worker.id} ends by itself with 0 (${signal ?? code})`)
      return `replica ${worker.id} closed in ${ms(tookMs)}; its process ended by itself with 0`
    })
    for (const line of await Promise.all(ended)) this.#say(line)
    console.log(`\nEvery claim held, in ${((monotonicMs() - this.#start) / 1000).toFixed(1)} s.`)
  }

  #startWorker(): Promise<WorkerHandle> {
    return WorkerHandle.start(this.#dir, (worker) => this.#workers.push(worker))
  }

  async #restart(victim: WorkerHandle): Promise<void> {
    const { code, signal } = await victim.exited
    claim(process.platform === 'win32' ? code === 1 : signal === 'SIGKILL', 'the victim was killed')
    this.#workers = this.#workers.filter((worker) => worker !== victim)
    const startedAt = monotonicMs()
    const worker = await this.#startWorker()
    claim(worker.id === victim.id, 'the new worker takes the slot of the killed one')
    this.#workers.sort((one, other) => one.id - other.id)
    await this.#atOneZxid()
    const tookMs = monotonicMs() - startedAt
    this.#say(
      `replica ${worker.id} is back as pid ${worker.pid}, caught up ${ms(tookMs)} after its start`,
    )
  }

  /** Waits until all replicas have the same zxid. No worker may write meanwhile. */
  async #atOneZxid(): Promise<StatusAnswer[]> {
    for (;;) {
      const statuses = await Promise.all(
        this.#workers.map((worker) => worker.ask({ kind: 'status' })),
      )
      if (new Set(statuses.map(({ lastZxid }) => lastZxid)).size === 1) return statuses
      await delay(1)
    }
  }

  /** Waits until all running replicas name the same leader, and returns it. */
  async #leader(except?: WorkerHandle): Promise<WorkerHandle> {
    const living = this.#workers.filter((worker) => worker !== except)
    for (;;) {
      const statuses = await Promise.all(living.map((worker) => worker.ask({ kind: 'status' })))
      const ids = new Set(statuses.map(({ leader }) => leader))
      const leader = living.find(({ id }) => ids.has(id))
      if (ids.size === 1 && leader !== undefined) return leader
      await delay(1)
    }
  }

  #living(): WorkerHandle[] {
    return this.#workers.filter((worker) => !worker.isDead)
  }

  #other(worker: WorkerHandle): WorkerHandle {
    const other = this.#workers.find((each) => each !== worker)
    claim(other !== undefined, 'there is another replica')
    return other
  }

  #begin(step: string): void {
    this.step = step
    this.#steps += 1
    console.log(`\n${this.#clock()}  ${this.#steps}. ${step}`)
  }

  #say(line: string): void {
    console.log(`${this.#clock()}     ${line}`)
  }

  #clock(): string {
    return `${((monotonicMs() - this.#start) / 1000).toFixed(2).padStart(6)} s`
  }
}

function ms(duration: number): string {
  return `${duration.toFixed(1)} ms`
}

function claim(holds: boolean, what: string): asserts holds {
  if (!holds) throw new Error(`it does not hold that ${what}`)
}
