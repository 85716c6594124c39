/**
 * The processes, ports and directories with which trials run one after the other. A process serves
 * many trials, because its start would cost more than most of them.
 */
import { cpSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { JoinOptions } from '../../../lib/index.js'
import { Member } from './member.js'

/**
 * `shared`: one voter in a shared directory. `listed`: two voters with directories of their own,
 * over TCP. In both, no write resolves without the voter whose calls fail.
 */
export const LAYOUTS = ['shared', 'listed'] as const
export type Layout = (typeof LAYOUTS)[number]

/** The znodes that a filled directory has. */
export const OLD_NAMES: readonly string[] = Array.from({ length: 60 }, (_, n) => `old-${n}`)

export interface LaneOptions {
  /** An empty directory in memory, so that a real sync costs nothing. */
  readonly dir: string
  readonly checkout: string
  readonly shim: string
  /** The first of two ports. */
  readonly port: number
  readonly hangMs: number
}

export class Lane {
  /** The process whose calls fail. */
  readonly subject: Member
  /** Another process in the subject's directory. */
  readonly neighbour: Member
  /** The other voter of listed members. */
  readonly peer: Member
  /** The files of the current trial are below this directory. */
  readonly root: string
  readonly hangMs: number
  readonly #dir: string
  readonly #log: string
  readonly #port: number

  constructor({ dir, checkout, shim, port, hangMs }: LaneOptions) {
    this.root = join(dir, 'root')
    this.hangMs = hangMs
    this.#dir = dir
    this.#log = join(dir, 'calls')
    this.#port = port
    const env = { LD_PRELOAD: shim, SHIM_ROOT: this.root, SHIM_LOG: this.#log }
    this.subject = new Member('subject', checkout, { ...env, TMPDIR: this.root }, hangMs)
    this.neighbour = new Member('neighbour', checkout, {}, hangMs)
    this.peer = new Member('peer', checkout, {}, hangMs)
  }

  get members(): readonly Member[] {
    return [this.subject, this.neighbour, this.peer]
  }

  /** The lines that the shim has logged in this trial. */
  get calls(): string[] {
    return readFileSync(this.#log, 'utf8').split('\n').slice(0, -1)
  }

  /** The options of the subject and its neighbour, or with id 2 those of the peer. */
  optionsOf(layout: Layout, id: 1 | 2 = 1): JoinOptions {
    // No session may expire because the machine is busy.
    const common = { dir: join(this.root, id === 1 ? 'data' : 'peer'), sessionTimeout: 600_000 }
    if (layout === 'shared') return common
    const peers = { 1: `tcp://127.0.0.1:${this.#port}`, 2: `tcp://127.0.0.1:${this.#port + 1}` }
    return { ...common, id, listen: peers[id], peers, secret: 'a secret of the sweep' }
  }

  /** Prepares the files of a trial. No process may have joined. */
  async prepare(layout: Layout, isFilled: boolean): Promise<void> {
    const template = join(this.#dir, layout)
    if (isFilled && !existsSync(template)) await this.#fill(layout, template)
    this.#empty()
    if (isFilled) cpSync(template, this.root, { recursive: true })
    writeFileSync(this.#log, '')
    for (const member of this.members) member.output = ''
  }

  async kill(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()))
  }

  #empty(): void {
    rmSync(this.root, { recursive: true, force: true })
    mkdirSync(this.root, { recursive: true })
  }

  /** Leaves half of the znodes in the database file, and half in the WAL of a killed process. */
  async #fill(layout: Layout, template: string): Promise<void> {
    const { neighbour, peer } = this
    this.#empty()
    const joined = layout === 'listed' && peer.call('join', this.optionsOf(layout, 2))
    for (const names of [OLD_NAMES.slice(0, 30), OLD_NAMES.slice(30)]) {
      await neighbour.leave()
      await Promise.all([joined, neighbour.call('join', this.optionsOf(layout))])
      await Promise.all(names.map((name) => neighbour.call('create', name)))
    }
    await peer.leave()
    await neighbour.kill()
    cpSync(this.root, template, { recursive: true, filter: (path) => !lstatSync(path).isSocket() })
  }
}
