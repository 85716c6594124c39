/**
 * Members come and go under load, while processes are killed: 1 → 3 → 5 → 3 → 1 voters in each
 * round. Every acknowledged write must be there, once.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { Random } from '../../../lib/core/base/random.js'
import type { Reconfiguration } from '../../../lib/app/session/handle.js'
import { eventually, pause, programPath } from '../../support.js'
import type { Answer, Counter, MemberOptions, Order, Progress, Told } from './message.js'

const MEMBERS = 5
const SIZES = [3, 5, 3, 1]
/** The pause between two kills is between once and twice this time. */
const KILL_MS = 2000
const KILL_SPREAD_MS = 3000
/** How long the ensemble stays at each size. */
const STAY_MS = 3000
const PATIENCE_MS = 300_000
/** The maximum age of a member's report. */
const TOLD_LATE_MS = 200
/** With fewer voters than this, the ensemble loses its quorum when one dies. */
const VOTERS_TO_GO_ON = 3

/** An order without its number. */
type WithoutNumber<Each> = Each extends unknown ? Omit<Each, 'number'> : never
type Wish = WithoutNumber<Order>

class Member {
  readonly id: number
  progress: Progress | undefined
  readonly #options: MemberOptions
  readonly #told: (progress: Progress) => void
  readonly #waiting = new Map<number, (answer: Answer) => void>()
  #process: ChildProcess
  #numbers = 0
  #isOver = false

  constructor(options: MemberOptions, told: (progress: Progress) => void) {
    this.id = options.number
    this.#options = options
    this.#told = told
    this.#process = this.#start()
  }

  get isServing(): boolean {
    return this.progress?.established === true
  }

  kill(): void {
    this.#process.kill('SIGKILL')
  }

  async close(): Promise<void> {
    this.#isOver = true
    const ended = new Promise((resolve) => this.#process.once('exit', resolve))
    this.kill()
    await ended
  }

  /** If the process ends first, the answer has an error. */
  ask(order: Wish): Promise<Answer> {
    this.#numbers += 1
    const number = this.#numbers
    return new Promise((resolve) => {
      this.#waiting.set(number, resolve)
      this.#process.send({ ...order, number } as Order, () => undefined)
    })
  }

  #start(): ChildProcess {
    const child = fork(programPath('system/members/member.js'), [JSON.stringify(this.#options)])
    child.on('message', (told: Told) => {
      if (told.kind === 'progress') {
        this.progress = told
        return this.#told(told)
      }
      this.#waiting.get(told.number)?.(told)
      this.#waiting.delete(told.number)
    })
    child.once('exit', (code) => {
      this.progress = undefined
      for (const [number, answer] of this.#waiting)
        answer({ kind: 'answer', number, error: `its process has ended: ${code}` })
      this.#waiting.clear()
      if (code === 1) throw new Error(`member ${this.id} has failed`)
      if (!this.#isOver) this.#process = this.#start()
    })
    return child
  }
}

export interface Round {
  readonly writes: number
  readonly seconds: number
  /** The longest gap with three or more voters. */
  readonly longestGapMs: number
  /** The longest gap with only one or two voters. */
  readonly longestStopMs: number
  readonly kills: number
}

export class Rounds {
  readonly #random: Random
  readonly #addressOf: (id: number) => string
  readonly #isShared: boolean
  readonly #members: readonly Member[]
  /** The newest progress of each znode that was ever written. */
  readonly #written = new Map<string, Progress>()
  #longestGapMs = 0
  #longestStopMs = 0
  /** There are too few voters to go on without one of them, or there may be soon. */
  #isSmall = true
  #smallAt = 0
  #kills = 0
  #isKilling = false

  /** @param isShared  The members are processes of one directory, and its `size` changes. */
  constructor(dir: string, seed: number, writesPerSecond: number, isShared: boolean) {
    this.#random = new Random(seed)
    this.#isShared = isShared
    const addressOf = (id: number): string => `unix:${join(dir, `${id}.sock`)}`
    this.#addressOf = addressOf
    const ids = Array.from({ length: MEMBERS }, (_, index) => index + 1)
    this.#members = ids.map((id) => {
      const others = id === 1 ? [1] : ids.filter((other) => other !== id)
      const peers = Object.fromEntries(others.map((other) => [other, addressOf(other)]))
      const own = { dir: join(dir, String(id)), id, listen: addressOf(id) }
      const membership = isShared ? { dir } : { ...own, peers, observer: id !== 1 }
      const rate = writesPerSecond / MEMBERS
      return new Member({ number: id, membership, rate }, (progress) => this.#onProgress(progress))
    })
  }

  async run(): Promise<Round> {
    await eventually('everybody serves', () => this.#members.every((each) => each.isServing))
    this.#longestGapMs = 0
    this.#longestStopMs = 0
    this.#kills = 0
    const [begun, before] = [performance.now(), this.#writes]
    this.#isKilling = true
    const killing = this.#killSome()
    for (const size of SIZES) {
      if (size < VOTERS_TO_GO_ON) this.#isSmall = true
      await this.#resize(size)
      this.#isSmall = size < VOTERS_TO_GO_ON
      await pause(STAY_MS)
    }
    this.#isKilling = false
    await killing
    const seconds = (performance.now() - begun) / 1000
    await this.#check()
    const writes = this.#writes - before
    const [longestGapMs, longestStopMs] = [this.#longestGapMs, this.#longestStopMs]
    return { writes, seconds, longestGapMs, longestStopMs, kills: this.#kills }
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.close()))
  }

  get #writes(): number {
    let writes = 0
    for (const { acked } of this.#written.values()) writes += acked
    return writes
  }

  get #voters(): readonly number[] {
    return this.#members.find(({ isServing }) => isServing)?.progress?.voters ?? []
  }

  #onProgress(progress: Progress): void {
    this.#written.set(progress.path, progress)
    const now = performance.now()
    if (this.#isSmall) this.#smallAt = now
    const wasSmall = now - progress.gapMs - TOLD_LATE_MS < this.#smallAt
    if (wasSmall) this.#longestStopMs = Math.max(this.#longestStopMs, progress.gapMs)
    else this.#longestGapMs = Math.max(this.#longestGapMs, progress.gapMs)
  }

  async #killSome(): Promise<void> {
    while (this.#isKilling) {
      await pause(KILL_MS + this.#random.integer(KILL_SPREAD_MS))
      if (!this.#isKilling) return
      const victim = this.#random.pick(this.#members)
      if (!this.#mayDie(victim)) continue
      this.#kills += 1
      victim.kill()
    }
  }

  /**
   * Never kills a majority, also of the list after a pending removal, because that would test
   * nothing. With only one or two voters, one may be killed if all members are healthy.
   */
  #mayDie(victim: Member): boolean {
    const serving = this.#members.filter(({ isServing }) => isServing)
    if (serving.length === MEMBERS) return true
    // A process that starts again has a vote already, or gets one.
    if (this.#isShared) return false
    const voters = this.#voters
    const left = serving.filter(({ id }) => id !== victim.id && voters.includes(id))
    return left.length - 1 > (voters.length - 1) / 2
  }

  /** Changes the voters one at a time, through random members, until there are `size`. */
  async #resize(size: number): Promise<void> {
    await eventually(
      `there are ${size} voters`,
      async () => {
        const voters = this.#voters
        if (voters.length === size) return true
        const serving = this.#members.filter(({ isServing }) => isServing)
        if (serving.length === 0) return false
        const change = this.#isShared
          ? { size, timeout: 5000 }
          : this.#change(voters, voters.length < size)
        if (change !== undefined) await this.#random.pick(serving).ask({ kind: 'change', change })
        // The members report the change a little later.
        await pause(100)
        return false
      },
      PATIENCE_MS,
    )
  }

  #change(voters: readonly number[], isGrowing: boolean): Reconfiguration | undefined {
    const others = this.#members.filter(({ id, isServing }) => isServing && !voters.includes(id))
    if (!isGrowing) return { remove: [this.#random.pick(voters)], timeout: 5000 }
    if (others.length === 0) return undefined
    const { id } = this.#random.pick(others)
    return { add: { [id]: this.#addressOf(id) }, timeout: 5000 }
  }

  /** Everything that was acknowledged is there, and nothing was written twice. */
  async #check(): Promise<void> {
    const isDone = async (order: Wish): Promise<boolean> => {
      const answers = await Promise.all(this.#members.map((member) => member.ask(order)))
      return answers.every(({ error }) => error === undefined)
    }
    await eventually('everybody rests', () => isDone({ kind: 'rest' }), PATIENCE_MS)
    const paths = [...this.#written.keys()]
    for (const member of this.#members) {
      const { counters = [], error } = await member.ask({ kind: 'read', paths })
      if (error !== undefined) throw new Error(`member ${member.id}: ${error}`)
      for (const [index, path] of paths.entries()) this.#compare(path, counters[index])
    }
    await eventually('everybody goes on', () => isDone({ kind: 'go' }), PATIENCE_MS)
  }

  /** `found` comes from another process, where undefined became null. */
  #compare(path: string, found: Counter | null | undefined): void {
    const { sent = 0, acked = 0 } = this.#written.get(path) ?? {}
    // A killed process may have written more after its last report.
    if (!found && acked === 0) return
    const { data, version = -1 } = found ?? {}
    if (Number(data) === version && version >= acked) return
    throw new Error(
      `${path}: ${acked} of ${sent} writes were acknowledged; found ${data} at version ${version}`,
    )
  }
}
