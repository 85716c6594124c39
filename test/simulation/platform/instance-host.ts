/**
 * The host of one simulated instance, from its start to its end. It looks up, probes and dials as
 * the replica asks.
 */
import type { Random } from '../../../lib/core/base/random.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import type { InstanceOptions } from '../../../lib/core/replica/instance/events.js'
import type { ReplicaStatus } from '../../../lib/core/replica/view-message.js'
import { Admission } from '../../../lib/shell/host/admission.js'
import type { Machine } from '../../../lib/testing/machine.js'
import { Process } from '../../../lib/testing/process.js'
import type { Platform } from './platform.js'

const PROBE_TIMEOUT_MS = 2000
const REDIAL_MS = 200
/** A dial of a silent address blocks further dials of that address for this long. */
const HANDSHAKE_TIMEOUT_MS = 5000
/** A link across a partition ends after this long. */
const DEAD_LINK_MS = 5000
const LEAVE_TIMEOUT_MS = 7000
const CLOSE_TIMEOUT_MS = 1000

export class InstanceHost {
  readonly machine: Machine
  readonly options: InstanceOptions
  readonly process: Process
  readonly warnings: string[] = []
  state: 'staying' | 'leaving' | 'left' | 'timedOut' = 'staying'
  /** The last status that the replica has reported. */
  status: ReplicaStatus | undefined
  /** The answer to the last `revive`. */
  revival: { readonly refusal: string | undefined } | undefined
  readonly #platform: Platform
  readonly #random: Random
  readonly #admission = new Admission([])
  #peers: ReadonlyMap<number, string> = new Map()
  readonly #hangingDials = new Map<number, { readonly address: string; readonly until: number }>()

  constructor(platform: Platform, machine: Machine, options: InstanceOptions) {
    this.#platform = platform
    this.machine = machine
    this.options = options
    machine.instance = options
    machine.lives += 1
    this.#random = platform.world.random(`life ${machine.lives} of ${machine.id}`)
    this.process = new Process(platform.world, machine, this.#random.fork('process'), undefined)
    this.#keepLinks()
  }

  get id(): number {
    return this.machine.id
  }

  get clusterId(): string {
    return this.machine.disk.meta.clusterId
  }

  get hasData(): boolean {
    return !this.machine.disk.isEmpty
  }

  get voterIds(): readonly number[] {
    return this.process.replica.loaded?.zab.voterIds ?? []
  }

  get hasVote(): boolean {
    return this.machine.disk.meta.voter
  }

  get isSettled(): boolean {
    return this.status?.isSettled === true
  }

  /** Hands over, closes the session and ends, as after SIGTERM. */
  leave(): void {
    if (this.state !== 'staying') return
    this.#platform.note(`${this.id} leaves`)
    this.state = 'leaving'
    this.process.input({ kind: 'leave' })
    this.#after(LEAVE_TIMEOUT_MS, () => this.#close('timedOut'))
  }

  revive(): void {
    this.revival = undefined
    this.process.input({ kind: 'revive' })
  }

  /** Executes the effects that `Process` ignores. */
  execute(effect: Effect): void {
    if (effect.kind === 'status') {
      this.status = effect.status
      this.#platform.archive.onStatus(this)
    }
    if (effect.kind === 'lookUp') this.#lookUp()
    if (effect.kind === 'probe') this.#probe(effect.address)
    if (effect.kind === 'askArchive') void this.#platform.archive.ask(this, effect.isFirst)
    if (effect.kind === 'identity') this.#checkLinks()
    if (effect.kind === 'left') this.#close('left')
    if (effect.kind === 'revived') this.revival = effect
    if (effect.kind === 'warn') {
      this.#platform.note(`${this.id} warns: ${effect.text}`)
      this.warnings.push(effect.text)
    }
    if (effect.kind === 'dial') {
      this.#peers = effect.peers
      for (const [id, { address }] of this.#hangingDials)
        if (effect.peers.get(id) !== address) this.#hangingDials.delete(id)
      this.#soon(() => this.#dial())
    }
  }

  #close(state: 'left' | 'timedOut'): void {
    if (this.state !== 'leaving') return
    this.state = state
    this.#platform.note(`${this.id} closes: ${state}`)
    const closing = this.process.views.map(({ view }) => view.closeSessions(CLOSE_TIMEOUT_MS))
    this.#platform.world.scheduler.isTouched = true
    void Promise.all(closing).then(() => {
      this.#after(0, () => {
        if (this.options.hasArchive === true) this.#platform.archive.onClose(this)
        this.process.close()
        this.#platform.kill(this)
      })
    })
  }

  #lookUp(): void {
    const answer = this.#platform.names.lookUp(this.options.service)
    this.#soon(() => this.process.input({ kind: 'listed', ...answer }))
  }

  #probe(address: string): void {
    this.#soon(() => {
      const target = this.#reach(address)
      const descriptor = target?.process.replica.descriptor
      const { incarnationKey } = this.process
      if (descriptor !== undefined)
        target?.process.input({ kind: 'probed', address: this.options.address, incarnationKey })
      const failure = descriptor === undefined ? 'no answer' : undefined
      const answer = (): void =>
        this.process.input({ kind: 'descriptor', address, descriptor, failure })
      if (this.#isSilent(address)) this.#after(PROBE_TIMEOUT_MS, answer)
      else this.#soon(answer)
    })
  }

  #reach(address: string): InstanceHost | undefined {
    const target = this.#platform.at(address)
    return target && !this.#platform.isCut(this.id, target.id) ? target : undefined
  }

  /** An address without an instance is silent, unless its machine still runs and refuses. */
  #isSilent(address: string): boolean {
    return this.#reach(address) === undefined && !this.#platform.refuses(address)
  }

  #hangsAt(id: number, address: string): boolean {
    const dial = this.#hangingDials.get(id)
    return dial?.address === address && this.#platform.now < dial.until
  }

  /**
   * A link needs a socket from each side. A peer is dialled only at its known address, and a guest
   * at the one that it tells.
   */
  #accepts({ id, options: { address }, process }: InstanceHost): boolean {
    if ((this.#peers.get(id) ?? address) !== address || this.#hangsAt(id, address)) return false
    const linked = this.process.replica.loaded?.zab.links.all().map(({ member }) => member)
    if (linked === undefined) return false
    const objection = this.#admission.objectionTo(this.process.member(), process.member())
    return (objection ?? this.#admission.idConflictOf(process.member(), linked)) === undefined
  }

  #dial(): void {
    const { network } = this.#platform.world
    for (const [id, address] of this.#peers) {
      if (this.process.replica.loaded?.zab.links.of(id) !== undefined) continue
      if (this.#isSilent(address) && !this.#hangsAt(id, address))
        this.#hangingDials.set(id, { address, until: this.#platform.now + HANDSHAKE_TIMEOUT_MS })
      const peer = this.#reach(address)
      if (peer?.id !== id || network.isLinked(this.process, peer.process)) continue
      if (this.#accepts(peer) && peer.#accepts(this)) network.link(this.process, peer.process)
    }
  }

  #checkLinks(): void {
    const { process } = this
    for (const { link, member, heardAt } of process.replica.loaded?.zab.links.all() ?? []) {
      const silentMs = this.machine.mono(this.#platform.now) - heardAt
      const isDead = silentMs > DEAD_LINK_MS && this.#platform.isCut(this.id, member.replicaId)
      if (isDead || this.#admission.objectionTo(process.member(), member) !== undefined)
        this.#platform.world.network.close(process, link)
    }
  }

  #keepLinks(): void {
    this.#after(REDIAL_MS * (0.5 + this.#random.next()), () => {
      this.#checkLinks()
      this.#dial()
      this.#keepLinks()
    })
  }

  #soon(run: () => void): void {
    this.#after(this.#platform.world.options.networkLatencyMs * (1 + 2 * this.#random.next()), run)
  }

  #after(ms: number, run: () => void): void {
    this.#platform.world.scheduler.after(ms, () => this.process.isAlive && run())
  }
}
