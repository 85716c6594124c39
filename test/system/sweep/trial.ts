/**
 * One trial: the subject goes through a phase while a fault strikes. Afterwards these must hold:
 *
 * - Its process lives, and no call hangs.
 * - Only a start, a backup, a restore and `close` may reject, with a code and the cause.
 * - When the fault has ended, the replica takes writes again by itself. But one that can neither
 *   update nor withdraw its published zxid must stop, and reject its calls.
 * - It has no more files, sockets and watches than without the fault, and none after `close`.
 * - Its database is intact and has every resolved write, also after the bytes of failed syncs have
 *   left the cache. A backup that has resolved is intact.
 */
import { mkdirSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { recoverState } from '../../../lib/app/tools/inspect.js'
import { eventually, pause } from '../../support.js'
import { LASTING_MS, commandOf, isLasting, namesCause } from './faults.js'
import type { Fault } from './faults.js'
import { OLD_NAMES } from './lane.js'
import type { Lane, Layout } from './lane.js'
import { Rejection } from './member.js'
import type { Member } from './member.js'
import { PHASES } from './phases.js'
import type { Phase, PhaseName } from './phases.js'

export const DISKS = ['quick', 'slow'] as const
/** From 100 ms on, a replica syncs in the background. */
const SLOW_SYNC_MS = 105

export interface Scene {
  readonly layout: Layout
  readonly disk: (typeof DISKS)[number]
  readonly phase: PhaseName
}

export interface Outcome {
  /** The calls of the phase, each as `CALL TARGET`. One that has failed begins with `!`. */
  readonly calls: readonly string[]
  /** The files and sockets that the subject had open after the phase. */
  readonly held: readonly string[]
  /** Its replica's id. If a fault has given it another slot, it also has other files open. */
  readonly id: number | undefined
  readonly violation: string | undefined
  /** What the subject has printed. */
  readonly output: string
}

export class Trial {
  readonly lane: Lane
  readonly layout: Layout
  readonly disk: Scene['disk']
  /** True if a call has rejected because of the fault. */
  hasRejected = false
  readonly #phase: Phase
  readonly #fault: Fault | undefined
  readonly #resolved: string[]
  /** An error that misses its cause. It is reported last, so that it hides nothing worse. */
  #poorError: string | undefined
  #peerJoined: Promise<void> | undefined
  #isJoined = false
  #writes = 0
  #lastZxid = 0
  #backup: { readonly file: string; readonly zxid: number } | undefined
  #held: readonly string[] = []
  #id: number | undefined

  /** Without a fault, the trial only lists the calls of the phase. */
  constructor(lane: Lane, { layout, disk, phase }: Scene, fault?: Fault) {
    this.lane = lane
    this.layout = layout
    this.disk = disk
    this.#phase = PHASES[phase]
    this.#fault = fault
    this.#resolved = this.#phase.isEmpty ? [] : [...OLD_NAMES]
  }

  /** @param usual  The outcome of the same trial without a fault. */
  async run(usual?: Outcome): Promise<Outcome> {
    const { lane } = this
    let violation: string | undefined
    try {
      await lane.prepare(this.layout, !this.#phase.isEmpty)
      if (this.#phase.hasArchive) mkdirSync(join(lane.root, 'archive'))
      await this.#run(usual)
      violation = this.#poorError
    } catch (error) {
      const mustStop = error instanceof Rejection && this.hasCalled(/^!truncate N.zxid/)
      violation = (error as Error).message
      await lane.kill()
      if (mustStop) violation = await this.#checkDatabase().catch((lost: Error) => lost.message)
    }
    return {
      calls: lane.calls,
      held: this.#held,
      id: this.#id,
      violation,
      output: lane.subject.output,
    }
  }

  async join(member: Member): Promise<void> {
    const options = this.lane.optionsOf(this.layout, member === this.lane.peer ? 2 : 1)
    const archive = this.#phase.hasArchive && join(this.lane.root, 'archive')
    await member.call('join', { ...options, archive })
    if (member === this.lane.subject) this.#isJoined = true
  }

  async write(member: Member = this.lane.subject): Promise<void> {
    const name = `new-${(this.#writes += 1)}`
    const zxid = await member.call('create', name)
    this.#lastZxid = Math.max(this.#lastZxid, zxid)
    this.#resolved.push(name)
  }

  async backUp(): Promise<void> {
    const backup = { file: join(this.lane.root, 'state.backup'), zxid: this.#lastZxid }
    if (await this.mayReject(this.lane.subject.call('backup', backup.file))) this.#backup = backup
  }

  async restore(): Promise<void> {
    const { dir } = this.lane.optionsOf(this.layout)
    await this.lane.subject.call('restore', { file: this.#backup!.file, dir })
  }

  loseDirectory(): void {
    rmSync(this.lane.optionsOf(this.layout).dir, { recursive: true })
  }

  async close(): Promise<void> {
    this.#isJoined = false
    await this.mayReject(this.lane.subject.call('close'))
  }

  /** Returns false if the call has rejected because of the fault. */
  async mayReject(call: Promise<unknown>): Promise<boolean> {
    try {
      await call
      return true
    } catch (error) {
      if (!(error instanceof Rejection) || this.#fault === undefined) throw error
      // Otherwise a phase could delete data whose backup has failed, and report it as lost.
      if (!this.hasCalled(/^!/)) throw error
      this.hasRejected = true
      if (!namesCause(error.message, this.#fault))
        this.#poorError = `the error lacks a code or its cause: ${error.message}`
      return false
    }
  }

  get hasTwoFaults(): boolean {
    return this.lane.calls.filter((call) => call.startsWith('!')).length > 1
  }

  hasCalled(pattern: RegExp): boolean {
    return this.lane.calls.some((call) => pattern.test(call))
  }

  async #run(usual: Outcome | undefined): Promise<void> {
    const { subject, neighbour, peer } = this.lane
    await subject.call('shim', 'reset')
    const idle = await subject.call('descriptors')
    await this.#goThroughPhase()
    if (!this.#isJoined) await this.join(subject)
    await this.#peerJoined
    await this.write()
    await this.#checkRunning(usual)

    await neighbour.leave()
    await subject.call('shim', 'evict')
    await this.write()
    await subject.call('close')
    await subject.call('shim', 'reset')
    await this.#expectAtMost('after close', idle, (all) => all)
    await this.#checkDatabase()
    await this.#checkBackup()
    // Without the subject, no leader can end the peer's session.
    await peer.leave(1)
  }

  async #goThroughPhase(): Promise<void> {
    const { subject, peer } = this.lane
    // The peer's start ends only when the other voter runs. `#run` awaits it.
    if (this.layout === 'listed') this.#peerJoined = this.join(peer)
    this.#peerJoined?.catch(() => undefined)
    await this.#phase.before?.(this)
    if (this.#phase.before !== undefined) await this.#peerJoined
    if (this.disk === 'slow') await subject.call('shim', `slow ${SLOW_SYNC_MS}`)
    if (this.#isJoined) await this.write()
    await subject.call('shim', commandOf(this.#fault))
    await this.#phase.during(this)
    await subject.call('shim', 'stop')
    if (this.#fault !== undefined && isLasting(this.#fault) && this.hasCalled(/^!/))
      await pause(LASTING_MS)
    if (this.#fault === undefined && !this.hasCalled(this.#phase.makes))
      throw new Error(`the phase has made no call like ${this.#phase.makes}`)
    await subject.call('shim', 'slow 0')
    await this.#phase.after?.(this)
  }

  async #checkRunning(usual: Outcome | undefined): Promise<void> {
    const { subject } = this.lane
    const { failure, watches, id } = await subject.call('status')
    if (failure !== undefined) throw new Error(`the session has ended with ${failure}`)
    if (watches > 0) throw new Error(`${watches} watches are left`)
    // Links that no write needs may come a moment later.
    if (usual === undefined) await pause(2 * LASTING_MS)
    else if (id === usual.id)
      await this.#expectAtMost('after the fault', usual.held, filesAndSockets)
    this.#id = id
    this.#held = filesAndSockets(await subject.call('descriptors'))
  }

  async #expectAtMost(
    when: string,
    usual: readonly string[],
    select: (all: string[]) => string[],
  ): Promise<void> {
    let open: string[] = []
    const isFew = async (): Promise<boolean> =>
      (open = select(await this.lane.subject.call('descriptors'))).length <= usual.length
    await eventually(when, isFew, this.lane.hangMs).catch(() => {
      const added = open.map(kindOf)
      for (const kind of usual.map(kindOf))
        if (added.includes(kind)) added.splice(added.indexOf(kind), 1)
      throw new Error(`${when}, more descriptors are open than usual: ${added.join(' ')}`)
    })
  }

  /** Reads the voter's files as a start would. After a real start, the peer could hide a loss. */
  async #checkDatabase(): Promise<undefined> {
    const { tree } = await recoverState(this.lane.optionsOf(this.layout).dir, 1)
    const lost = this.#resolved.filter((name) => tree.get(`/${name}`) === undefined)
    if (lost.length > 0) throw new Error(`${lost.length} resolved writes are lost: ${lost[0]} …`)
  }

  async #checkBackup(): Promise<void> {
    if (this.#backup === undefined) return
    if ((await this.lane.subject.call('checkBackup', this.#backup.file)) < this.#backup.zxid)
      throw new Error('the backup lacks resolved writes')
  }
}

/** The name of a file, or `socket` and the like without a number. */
function kindOf(descriptor: string): string {
  return basename(descriptor).replace(/:\[\d+\]$/, '')
}

/**
 * Leaves out the descriptors of event loops, because the thread for syncs starts on demand. A lock
 * file counts once: while the process holds the lock, SQLite keeps the descriptor of a probe open
 * for the next probe, because closing it would release the lock.
 */
function filesAndSockets(descriptors: string[]): string[] {
  return descriptors
    .filter((name) => !/^(pipe:|anon_inode:\[event|\/dev\/null$|\/$)/.test(name))
    .filter((name, index, all) => !name.endsWith('.lock') || all.indexOf(name) === index)
}
