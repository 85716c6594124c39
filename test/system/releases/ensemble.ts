/** An ensemble of real processes on different builds, all of which write without pause. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { reportOf } from '../../../lib/cluster/report.js'
import type { JoinOptions } from '../../../lib/index.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import type { Scope } from '../../support.js'
import type { Build } from './builds.js'
import { compare } from './ledger.js'
import type { Tally } from './ledger.js'
import { HANG_MS, Member } from './member.js'
import type { Ending } from './member.js'
import type { Report } from './program.js'

/** Both forms of `join`: a shared directory, and a list of members over each kind of address. */
export type Form = 'shared' | 'tcp' | 'unix'
export const FORMS: readonly Form[] = ['shared', 'tcp', 'unix']

export interface Shape {
  readonly form: Form
  readonly voters: number
  readonly observers?: number
  /** Name of the directory of all files. */
  readonly folder?: string
  /** The time between two bursts of writes of a process. */
  readonly pauseMs?: number
}

/** Long enough that no session expires on a slow machine. */
const SESSION_TIMEOUT_MS = 60_000
const LEADS = 2
/** More writes than a process can have made without reporting them. */
const WRITES = 10

export class Ensemble {
  readonly #scope: Scope
  readonly #shape: Shape
  readonly #root: string
  readonly #notes: string
  readonly #port: number
  /** By place. A process that replaces another one has its place, and in a list its id. */
  readonly #members = new Map<number, Member>()

  /** Creates an ensemble without processes. */
  static async create(scope: Scope, shape: Shape): Promise<Ensemble> {
    const port = shape.form === 'tcp' ? await freePorts(shape.voters + (shape.observers ?? 0)) : 0
    return new Ensemble(scope, shape, port)
  }

  private constructor(scope: Scope, shape: Shape, port: number) {
    this.#scope = scope
    this.#shape = shape
    this.#port = port
    this.#root = temporaryDirectory(scope)
    this.#notes = join(this.#root, 'notes')
  }

  /** From 1 on; voters first. */
  get places(): readonly number[] {
    const { voters, observers = 0 } = this.#shape
    return Array.from({ length: voters + observers }, (_, index) => index + 1)
  }

  /** Where the files of that place are. */
  directoryOf(place: number): string {
    const { form, folder = 'data' } = this.#shape
    const shared = join(this.#root, folder)
    return form === 'shared' ? shared : join(shared, String(place))
  }

  member(place: number): Member {
    const member = this.#members.get(place)
    if (member === undefined) throw new Error(`nobody has place ${place}`)
    return member
  }

  /** Does not wait until it has joined. */
  start(place: number, build: Build, isLarge = false): Member {
    const options = this.#optionsOf(place)
    const settings = { notes: this.#notes, options, isLarge, pauseMs: this.#shape.pauseMs }
    const member = new Member(this.#scope, build, settings, this.#root)
    this.#members.set(place, member)
    return member
  }

  /** Waits until the condition holds. A failure includes the last report of each process. */
  async until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
    try {
      await eventually(what, isTrue, HANG_MS)
    } catch (error) {
      const members = [...this.#members.values()].map((member) => member.describe())
      throw new Error([String(error), ...members].join('\n'), { cause: error })
    }
  }

  /** Waits until every process has joined and is writing. */
  async written(): Promise<void> {
    const members = [...this.#members.values()]
    const before = members.map(({ report }) => report?.writes ?? 0)
    await this.until('each process writes', () => {
      return members.every(({ report }, index) => (report?.writes ?? 0) > before[index]! + WRITES)
    })
  }

  async replace(place: number, build: Build, ending: Ending): Promise<void> {
    await this.member(place).end(ending)
    this.start(place, build)
    await this.written()
  }

  /** The place of the process that the leader is in. */
  async leader(): Promise<number> {
    const find = (): number | undefined =>
      this.places.find((each) => this.#weightOf(each) === LEADS)
    await this.until('a process leads', () => find() !== undefined)
    return find() ?? 0
  }

  /**
   * Replaces every process that is on another build, in the order of `startWorkers`: the leader
   * last.
   */
  async replaceAll(build: Build): Promise<void> {
    for (;;) {
      const others = this.places.filter((place) => this.member(place).build !== build)
      const [next] = others.toSorted((a, b) => this.#weightOf(a) - this.#weightOf(b))
      if (next === undefined) return
      await this.replace(next, build, 'leave')
    }
  }

  /** Ends all processes. */
  async end(ending: Ending): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.end(ending)))
    this.#members.clear()
  }

  /** Stops all writing, and compares the resolved writes with the state. */
  async tally(): Promise<Tally> {
    const members = [...this.#members.values()]
    for (const member of members) member.send('rest')
    const told = (): Report[] => members.flatMap(({ report }) => report ?? [])
    await this.until('all rest, and only their own ephemerals are there', () => {
      return told().every(({ counters, status }) => {
        return counters !== undefined && status.ephemerals === members.length
      })
    })
    await this.until('all have applied the same', () => {
      return new Set(told().map(({ status }) => status.lastZxid)).size === 1
    })
    const tally = compare(readFileSync(this.#notes, 'utf8'), told()[0]?.counters ?? [])
    const digests = new Set(told().map(({ status }) => status.digest))
    if (digests.size === 1) return tally
    return { ...tally, failures: [...tally.failures, `digests differ: ${[...digests].join(', ')}`] }
  }

  /** Ranks a process: the leader highest, then voters, then the rest. */
  #weightOf(place: number): number {
    const status = this.member(place).report?.status
    if (status === undefined) return 0
    const { leads, votes } = reportOf(status)
    if (leads) return LEADS
    return votes.length > 0 ? 1 : 0
  }

  #optionsOf(place: number): JoinOptions {
    const { form, voters } = this.#shape
    const common = { dir: this.directoryOf(place), sessionTimeout: SESSION_TIMEOUT_MS }
    if (form === 'shared') return { ...common, size: voters }
    const listen = this.#addressOf(place)
    const voting = this.places.slice(0, voters)
    const peers = Object.fromEntries(voting.map((id) => [id, this.#addressOf(id)]))
    const secret = form === 'tcp' ? { secret: 'of this ensemble' } : {}
    return { ...common, id: place, listen, peers, observer: place > voters, ...secret }
  }

  #addressOf(id: number): string {
    if (this.#shape.form === 'tcp') return `tcp://127.0.0.1:${this.#port + id - 1}`
    return `unix:${join(this.#root, `${id}.sock`)}`
  }
}
