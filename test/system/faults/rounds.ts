/**
 * Rounds of process, disk and directory faults on the same data. Three programs join, write, and
 * end in random ways. Then the directory is moved or copied, or a tool opens a database. Then they
 * join again.
 *
 * After each round the ensemble must open without putting a database aside, and contain every
 * resolved write once.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import {
  appendFileSync,
  chmodSync,
  chownSync,
  closeSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { Random } from '../../../lib/core/base/random.js'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { eventually, freePorts, pause } from '../../support.js'
import { FlippingLine } from './flipping-line.js'
import type { Order, Said } from './writer.js'

const WRITER = fileURLToPath(new URL('./writer.js', import.meta.url))
const SIZE = 3
const MEMBERS = [1, 2, 3] as const
/** Long enough for a slow machine. */
const JOIN_MS_MAX = 60_000
/** Users that share nothing but the group of the directory. */
export const USERS = { first: 21_000, count: 5, group: 20_000 } as const
const ENDS = ['kill', 'exit', 'close', 'terminate', 'heap'] as const
type End = (typeof ENDS)[number]

export interface Ground {
  /** A file system of its own, which may be filled. */
  readonly disk: string
  /** The record of resolved writes, outside that file system. */
  readonly notes: string
  readonly shim: string | undefined
  readonly mayFill: boolean
  /** True if programs can run as `USERS`. */
  readonly mayChangeUser: boolean
}

class Program {
  readonly #child: ChildProcess
  readonly inThread: boolean
  readonly #hasHiccup: boolean
  #output = ''
  #refusal: string | undefined
  #id = 0
  #names: readonly string[] | undefined
  #isEnded = false

  constructor(notes: string, options: JoinOptions, env: Record<string, string>, user?: number) {
    this.inThread = env['VIVARIUM_IN_THREAD'] !== undefined
    this.#hasHiccup = env['LD_PRELOAD'] !== undefined
    const identity = user === undefined ? {} : { uid: user, gid: USERS.group }
    this.#child = fork(WRITER, [notes, JSON.stringify(options)], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      execArgv: [],
      env: { ...process.env, ...env },
      ...identity,
    })
    this.#child.stdout?.on('data', (chunk: Buffer) => (this.#output += chunk.toString()))
    this.#child.stderr?.on('data', (chunk: Buffer) => (this.#output += chunk.toString()))
    // A command may be sent to a process that has just exited.
    this.#child.on('error', () => undefined)
    this.#child.on('exit', () => (this.#isEnded = true))
    this.#child.on('message', (said: Said) => {
      if (said.kind === 'joined') this.#id = said.id
      else if (said.kind === 'dumped') this.#names = said.names
      else this.#refusal = said.reason
    })
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** True if the program could not join because of a disk error. */
  get isRefusedByDisk(): boolean {
    return (
      this.#hasHiccup && this.#refusal !== undefined && /disk I\/O error|EIO/.test(this.#refusal)
    )
  }

  get hasJoined(): boolean {
    if (this.#id > 0) return true
    if (this.#refusal !== undefined) throw new Error(`join was refused: ${this.#refusal}`)
    if (this.#isEnded) throw new Error(`a program ended before it had joined: ${this.#output}`)
    return false
  }

  get output(): string {
    return this.#output
  }

  order(order: Order): void {
    if (this.#child.connected) this.#child.send(order)
  }

  /** Everything that is below /log, after a sync. */
  async names(): Promise<readonly string[]> {
    this.order('dump')
    await eventually(
      `a program says what it holds: ${this.#output}`,
      () => this.#names !== undefined || this.#isEnded,
      JOIN_MS_MAX,
    )
    if (this.#names === undefined) throw new Error(`it ended instead: ${this.#output}`)
    return this.#names
  }

  async end(how: End): Promise<void> {
    if (how === 'kill') this.#child.kill('SIGKILL')
    else this.order(how)
    const isOver = (): boolean => this.#isEnded
    // `close` waits for a quorum, but the other members may have exited already.
    await eventually(`a program ends by ${how}: ${this.#output}`, isOver, JOIN_MS_MAX)
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await eventually('a killed program ends', () => this.#isEnded)
  }
}

/** One kind of ensemble, with its data and its faults. */
interface Form {
  readonly name: string
  readonly notes: string
  /** Directories that hold databases. */
  readonly directories: () => readonly string[]
  readonly options: (member: number) => JoinOptions
}

export class Rounds {
  readonly #ground: Ground
  readonly #random: Random
  readonly #tally = new Map<string, number>()
  readonly #running = new Set<Program>()
  readonly #lines: FlippingLine[] = []
  readonly #shared: Form
  readonly #listed: Form
  #directory: string
  /** The user id of this round's programs; `undefined` for that of this process. */
  #user: number | undefined
  #moves = 0
  #ports = 0

  constructor(ground: Ground, seed: number) {
    this.#ground = ground
    this.#random = new Random(seed)
    this.#directory = join(ground.disk, 'data-0')
    mkdirSync(this.#directory)
    if (ground.mayChangeUser) {
      // Imitates a group-writable volume that changing user ids share.
      chownSync(this.#directory, 0, USERS.group)
      chmodSync(this.#directory, 0o2775)
    }
    this.#shared = {
      name: 'shared',
      notes: this.#notesFile('shared'),
      directories: () => [this.#directory],
      options: () => ({ dir: this.#directory, size: SIZE }),
    }
    this.#listed = {
      name: 'listed',
      notes: this.#notesFile('listed'),
      directories: () => MEMBERS.map((id) => join(ground.disk, `member-${id}`)),
      options: (id) => this.#listedOptions(id),
    }
  }

  /** How often each thing was done. */
  get tally(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#tally].toSorted(([a], [b]) => a.localeCompare(b)))
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running].map((program) => program.kill()))
    await Promise.all(this.#lines.map((line) => line.close()))
  }

  /** @throws if a resolved write is missing or duplicated, or an ensemble does not open. */
  async run(): Promise<void> {
    const form = this.#random.chance(0.25) ? this.#listed : this.#shared
    if (form === this.#listed && this.#lines.length === 0) await this.#openLines()
    const programs = this.#start(form)
    const haveJoined = (): boolean => {
      for (const [index, program] of programs.entries()) {
        // Restarts the program like a supervisor. Its disk failed at the start, and works by now.
        if (program.isRefusedByDisk) programs[index] = this.#startOne(form, index + 1, {})
      }
      return programs.map(({ hasJoined }) => hasJoined).every(Boolean)
    }
    await eventually('all have joined', haveJoined, JOIN_MS_MAX).catch((cause: unknown) => {
      const outputs = programs.map(({ output }) => output).join('')
      throw new Error(`${form.name}: ${String(cause)}; they said ${outputs}`, { cause })
    })
    await this.#check(form, this.#random.pick(programs))
    await pause(100 + this.#random.integer(500))
    if (form === this.#listed) await this.#flip()
    else if (this.#ground.mayFill && this.#random.chance(0.15)) await this.#fill()
    await this.#end(programs)
    for (const directory of form.directories()) this.#expectSound(directory)
    if (form === this.#shared) this.#disturb()
  }

  #count(what: string): void {
    this.#tally.set(what, (this.#tally.get(what) ?? 0) + 1)
  }

  #notesFile(name: string): string {
    const path = join(this.#ground.notes, name)
    appendFileSync(path, '')
    chmodSync(path, 0o666)
    return path
  }

  #start(form: Form): Program[] {
    // The user is drawn even if it cannot be used, so that a seed gives the same faults for
    // everybody.
    const user = form === this.#shared ? USERS.first + this.#random.integer(USERS.count) : undefined
    this.#user = this.#ground.mayChangeUser ? user : undefined
    if (this.#user !== undefined) this.#count(`as user ${this.#user}`)
    return MEMBERS.map((member) => {
      const env: Record<string, string> = {}
      if (this.#random.chance(0.4)) env['VIVARIUM_IN_THREAD'] = 'yes'
      if (this.#ground.shim !== undefined && this.#random.chance(0.15)) {
        const kind = this.#random.pick(['EIO_AT_READ', 'EIO_AT_SYNC'])
        env['LD_PRELOAD'] = this.#ground.shim
        env[kind] = String(1 + this.#random.integer(30))
        this.#count(kind)
      }
      return this.#startOne(form, member, env)
    })
  }

  #startOne(form: Form, member: number, env: Record<string, string>): Program {
    const program = new Program(form.notes, form.options(member), env, this.#user)
    this.#running.add(program)
    return program
  }

  async #check(form: Form, program: Program): Promise<void> {
    // The notes are read first, because later writes may be missing in the answer.
    const resolved = readFileSync(form.notes, 'utf8').split('\n').slice(0, -1)
    const names = await program.names()
    const found = new Set(names)
    const lost = resolved.filter((name) => !found.has(name))
    if (lost.length > 0) {
      throw new Error(
        `${form.name}: ${lost.length} resolved writes are lost: ${lost.slice(0, 5).join()}`,
      )
    }
    const writes = new Set(names.map((name) => name.slice(0, name.lastIndexOf('-'))))
    if (writes.size !== names.length) throw new Error(`${form.name}: a write was applied twice`)
    this.#tally.set(`${form.name}: resolved writes`, resolved.length)
  }

  async #end(programs: readonly Program[]): Promise<void> {
    const isAtOnce = this.#random.chance(0.4)
    const ends = programs.map(async (program, index) => {
      const how = this.#random.pick(program.inThread ? ENDS : (['kill', 'exit', 'close'] as const))
      const delayMs = isAtOnce ? 0 : index * this.#random.integer(300)
      await pause(delayMs)
      // It may have ended by itself: its disk was full for too long.
      if (program.isEnded) return this.#count('end: by itself')
      this.#count(`end: ${how}`)
      await program.end(how)
    })
    await Promise.all(ends)
    for (const program of programs) this.#running.delete(program)
  }

  #expectSound(directory: string): void {
    const aside = readdirSync(directory).filter((name) => name.includes('damaged'))
    if (aside.length > 0) throw new Error(`${directory}: put aside: ${aside.join(', ')}`)
  }

  /** The file system is full for a while, because something else on it grows. */
  async #fill(): Promise<void> {
    this.#count('full disk')
    const path = join(this.#ground.disk, 'other.log')
    const file = openSync(path, 'w')
    const end = performance.now() + this.#random.integer(2500)
    const bytes = Buffer.alloc(1024 * 1024)
    while (performance.now() < end) {
      try {
        writeSync(file, bytes)
      } catch {
        try {
          writeSync(file, bytes, 0, 4096)
        } catch {
          await pause(5)
        }
      }
    }
    closeSync(file)
    rmSync(path)
    await pause(this.#random.integer(1000))
  }

  async #flip(): Promise<void> {
    for (const line of this.#lines) line.isFlipping = true
    await pause(300 + this.#random.integer(1500))
    for (const line of this.#lines) line.isFlipping = false
    this.#tally.set(
      'flipped bits',
      this.#lines.reduce((sum, { flips }) => sum + flips, 0),
    )
  }

  /** Between two rounds nobody has the directory open. */
  #disturb(): void {
    const kind = this.#random.integer(6)
    const next = join(this.#ground.disk, `data-${this.#moves + 1}`)
    if (kind === 0) {
      this.#count('directory moved')
      renameSync(this.#directory, next)
    } else if (kind === 1) {
      this.#count('directory copied, the copy goes on')
      cpSync(this.#directory, next, {
        recursive: true,
        // Sockets of programs that were killed.
        filter: (from) => !lstatSync(from).isSocket(),
      })
      this.#giveTo(next)
      rmSync(this.#directory, { recursive: true })
    } else {
      if (kind <= 3) this.#lookInto(kind === 2)
      return
    }
    this.#moves += 1
    this.#directory = next
  }

  /** Copies belong to the user that made them. */
  #giveTo(directory: string): void {
    if (!this.#ground.mayChangeUser) return
    chownSync(directory, 0, USERS.group)
    chmodSync(directory, 0o2775)
    for (const name of readdirSync(directory)) chownSync(join(directory, name), 0, USERS.group)
  }

  /** Opens a database like a SQLite tool, which checkpoints the write-ahead log on close. */
  #lookInto(isVacuumed: boolean): void {
    const path = join(this.#directory, `${this.#random.range(1, SIZE)}.db`)
    if (!existsSync(path)) return
    this.#count(isVacuumed ? 'database vacuumed' : 'database looked into')
    const database = connect(path)
    database.prepare('SELECT count(*) FROM log').get()
    if (isVacuumed) database.exec('VACUUM')
    database.close()
  }

  async #openLines(): Promise<void> {
    // One port for each member, and one for each proxy between two members.
    this.#ports = await freePorts(SIZE + SIZE * SIZE)
    for (const from of MEMBERS) {
      for (const to of MEMBERS) {
        if (from === to) continue
        const random = this.#random.fork(`line ${from} ${to}`)
        const line = await FlippingLine.open(this.#linePort(from, to), this.#ports + to - 1, random)
        this.#lines.push(line)
      }
    }
  }

  #linePort(from: number, to: number): number {
    return this.#ports + SIZE + (from - 1) * SIZE + to - 1
  }

  #listedOptions(id: number): JoinOptions {
    const listen = `tcp://127.0.0.1:${this.#ports + id - 1}`
    const addressOf = (to: number): string =>
      to === id ? listen : `tcp://127.0.0.1:${this.#linePort(id, to)}`
    const peers = Object.fromEntries(MEMBERS.map((to) => [to, addressOf(to)]))
    return {
      dir: join(this.#ground.disk, `member-${id}`),
      id,
      listen,
      peers,
      secret: 'the secret of the test',
    }
  }
}
