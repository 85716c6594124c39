/**
 * The addresses that an instance knows, each with the node descriptor that it last answered with.
 * Schedules the *lookups*, which fetch the list of addresses that `discover` names, and the
 * *probes*, which ask one address for its descriptor.
 */
import { DESCRIPTOR_ADDRESSES_MAX } from '../../protocol/descriptor.js'
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import type { InstanceEffect } from './events.js'

export interface Pace {
  readonly lookUpMs: number
  readonly roundMs: number
  /** A round probes this many of the known addresses again. */
  readonly probes: number
}

interface Entry {
  /** `undefined` if the last probe has failed, or none has ended. */
  descriptor: NodeDescriptor | undefined
  failure: string | undefined
  /** The time at which the last probe began; -Infinity if one is wanted at once. */
  probedAt: number
  /**
   * The time of the last descriptor of this service, or of a later probe by its instance; -Infinity
   * before the first.
   */
  answeredAt: number
  /** The start time of the last completed probe. */
  checkedAt: number
  /** True if an earlier list lacked the address, and nothing has answered there yet. */
  isAnnounced: boolean
  isPending: boolean
}

/** Limits the memory for a list or for descriptors that name ever more addresses. */
const ADDRESSES_MAX = 1024
const PENDING_MAX = 32
/**
 * A running instance answers a probe within this time. The address of a deleted container is
 * silent.
 */
const PROMPT_MS = 300
/**
 * An unlisted address of the service is probed this long after its last answer. Its instance may be
 * cut off, or restart.
 */
export const MEMORY_MS = 30_000

export class Roster {
  /** The start time of the last completed lookup. */
  listedAt: number = -Infinity
  /** The field of the status that names an instance of another ensemble, if there is one. */
  other: { readonly otherEnsembleAt: string } | undefined
  readonly #service: string
  readonly #emit: (effect: InstanceEffect) => void
  readonly #entries = new Map<string, Entry>()
  /** The cache of `descriptors`. Each answer to a probe clears it. */
  #descriptors: readonly NodeDescriptor[] | undefined
  #listed: ReadonlySet<string> = new Set()
  /** Why the last lookup gave no list. */
  #failure: string | undefined = 'it has not answered yet'
  #changedAt = 0
  #lookedUpAt = -Infinity
  #isLookingUp = false
  #isListWanted = false
  #roundAt = -Infinity

  constructor(service: string, emit: (effect: InstanceEffect) => void) {
    this.#service = service
    this.#emit = emit
  }

  /** The newest descriptor of each id of this service. */
  get descriptors(): readonly NodeDescriptor[] {
    if (this.#descriptors !== undefined) return this.#descriptors
    const byAge = [...this.#entries.values()].sort((a, b) => a.answeredAt - b.answeredAt)
    const byId = new Map<number, NodeDescriptor>()
    for (const { descriptor } of byAge)
      if (descriptor?.service === this.#service) byId.set(descriptor.id, descriptor)
    return (this.#descriptors = [...byId.values()])
  }

  /**
   * The descriptors of the instances that have answered a probe, or have probed this instance,
   * since `time`.
   */
  descriptorsSince(time: number): NodeDescriptor[] {
    const fresh = [...this.#entries.values()].filter(({ answeredAt }) => answeredAt >= time)
    return this.descriptors.filter((descriptor) =>
      fresh.some((entry) => entry.descriptor === descriptor),
    )
  }

  /**
   * The addresses that this instance passes on in its own descriptor. Leaders and voters come
   * first, because a newcomer needs them.
   */
  get known(): string[] {
    const rank = (descriptor: NodeDescriptor): number =>
      Number(descriptor.leader === descriptor.id) + Number(descriptor.voter)
    const descriptors = this.descriptors.toSorted((a, b) => rank(b) - rank(a))
    return descriptors.slice(0, DESCRIPTOR_ADDRESSES_MAX).map(({ address }) => address)
  }

  /** Updates `other`. Returns true if it has changed. */
  findOther(isApart: (descriptor: NodeDescriptor) => boolean): boolean {
    const address = this.descriptors.find(isApart)?.address
    if (address === this.other?.otherEnsembleAt) return false
    this.other = address === undefined ? undefined : { otherEnsembleAt: address }
    return true
  }

  /** The descriptors of the listed instances that have data under another service name. */
  get otherServices(): NodeDescriptor[] {
    return this.otherNames.filter(({ hasData }) => hasData)
  }

  /** The descriptors of the listed instances with another service name, even without data. */
  get otherNames(): NodeDescriptor[] {
    const descriptors = [...this.#listed].flatMap(
      (address) => this.#entries.get(address)?.descriptor ?? [],
    )
    return descriptors.filter(({ service }) => service !== this.#service)
  }

  /**
   * True if an empty instance is running, or an address has appeared in the list and has not
   * answered yet. A fixed list never gains one.
   */
  get hasNewcomer(): boolean {
    const isAnnounced = [...this.#listed].some(
      (each) => this.#entries.get(each)?.isAnnounced === true,
    )
    return isAnnounced || this.descriptors.some(({ hasData }) => !hasData)
  }

  /**
   * True if the instance `id` seems to be gone from `address`: a probe that started at or after
   * `since` did not find it, or no such probe has completed within `PROMPT_MS`. Schedules a probe
   * if none is in flight.
   */
  misses(id: number, address: string, since: number, now: number): boolean {
    const entry = this.#add(address)
    if (entry === undefined) return false
    if (entry.checkedAt >= since) return entry.descriptor?.id !== id
    if (!entry.isPending) entry.probedAt = -Infinity
    return now - since >= PROMPT_MS
  }

  /** Asks at once for a new list, and for new descriptors of the instances that were empty. */
  refresh(): void {
    this.#isListWanted = true
    for (const entry of this.#entries.values())
      if (entry.descriptor?.hasData === false) entry.probedAt = -Infinity
  }

  /** True once a lookup has completed, and each known address has answered a probe or failed to. */
  get isSurveyed(): boolean {
    const entries = [...this.#entries.values()]
    return (
      this.listedAt > -Infinity &&
      entries.every(({ descriptor, failure }) => (descriptor ?? failure) !== undefined)
    )
  }

  /**
   * Returns what to wait for before this instance can be sure that no listed instance has data
   * unnoticed: a successful lookup, an answer from every listed address, or a list that is
   * unchanged for `steadyMs`. `undefined` if nothing is missing.
   */
  uncertainty(now: number, steadyMs: number): string | undefined {
    if (this.#failure !== undefined) return `the list of instances (${this.#failure})`
    const silent = [...this.#listed].sort().flatMap((address) => {
      const { descriptor, failure = 'no answer yet' } = this.#entries.get(address) ?? {}
      return descriptor === undefined ? [{ address, failure }] : []
    })
    // Consecutive addresses with the same failure show it only once.
    const named = silent.slice(0, 3).map(({ address, failure }, at, shown) => {
      return failure === shown[at + 1]?.failure ? address : `${address} (${failure})`
    })
    const more = silent.length > 3 ? ` and ${silent.length - 3} more` : ''
    if (silent.length > 0) return `an answer from ${named.join(', ')}${more}`
    return now - this.#changedAt < steadyMs ? 'the list of instances to stay the same' : undefined
  }

  /** After a failure the former list stays, because its instances may still run. */
  onListed(now: number, addresses: readonly string[], failure: string | undefined): void {
    const listed = failure === undefined ? new Set(addresses) : this.#listed
    const isSame =
      listed.size === this.#listed.size && [...listed].every((each) => this.#listed.has(each))
    if (!isSame || this.#failure !== undefined) this.#changedAt = now
    this.#isLookingUp = false
    this.listedAt = this.#lookedUpAt
    this.#failure = failure
    for (const address of listed) {
      const entry = this.#add(address)
      const isNew = this.#listed.size > 0 && !this.#listed.has(address)
      if (isNew && entry !== undefined) entry.isAnnounced = entry.answeredAt === -Infinity
    }
    this.#listed = listed
  }

  onDescriptor(
    now: number,
    address: string,
    descriptor: NodeDescriptor | undefined,
    failure: string | undefined,
  ): void {
    const entry = this.#entries.get(address)
    if (entry === undefined) return
    this.#descriptors = undefined
    Object.assign(entry, {
      descriptor,
      failure: descriptor ? undefined : (failure ?? 'no answer'),
      checkedAt: entry.probedAt,
      isAnnounced: entry.isAnnounced && descriptor === undefined,
      isPending: false,
    })
    if (descriptor?.service !== this.#service) return
    entry.answeredAt = now
    for (const each of descriptor.known) this.#add(each)
  }

  /** An incarnation that is not known at its address is probed at once. */
  onProbed(now: number, address: string, incarnationKey: number): void {
    const entry = this.#add(address)
    if (entry === undefined) return
    if (entry.descriptor?.incarnationKey !== incarnationKey) entry.probedAt = -Infinity
    else if (entry.descriptor.service === this.#service) entry.answeredAt = now
  }

  /**
   * Asks for the lookup and the probes that are due.
   *
   * @param stored  The addresses of the voters in the state.
   * @returns The time of the next call.
   */
  advance(now: number, pace: Pace, stored: readonly string[]): number {
    if (!this.#isLookingUp && (this.#isListWanted || now >= this.#lookedUpAt + pace.lookUpMs)) {
      this.#isListWanted = false
      this.#isLookingUp = true
      this.#lookedUpAt = now
      this.#emit({ kind: 'lookUp' })
    }
    const isRound = now >= this.#roundAt + pace.roundMs
    if (isRound) this.#beginRound(now, stored)
    this.#probe(now, isRound ? pace.probes : 0)
    const lookUpAt = this.#isLookingUp ? Infinity : this.#lookedUpAt + pace.lookUpMs
    return Math.min(lookUpAt, this.#roundAt + pace.roundMs)
  }

  /**
   * Addresses are forgotten only here. Otherwise two services that probe each other back would
   * never stop.
   */
  #beginRound(now: number, stored: readonly string[]): void {
    this.#roundAt = now
    for (const [address, { descriptor, isPending, probedAt, answeredAt }] of this.#entries) {
      const isKnown = descriptor?.service === this.#service || now - answeredAt < MEMORY_MS
      const isInUse = isPending || probedAt === -Infinity || isKnown
      if (!isInUse && !this.#listed.has(address)) this.#entries.delete(address)
    }
    for (const address of [...this.#listed, ...stored]) this.#add(address)
  }

  /** Probes the new addresses, and `repeats` of the others: those that have waited longest. */
  #probe(now: number, repeats: number): void {
    const idle = [...this.#entries].filter(([, { isPending }]) => !isPending)
    const fresh = idle.filter(([, { probedAt }]) => probedAt === -Infinity)
    const others = idle.filter(([, { probedAt }]) => probedAt !== -Infinity)
    others.sort(([, a], [, b]) => a.probedAt - b.probedAt)
    const capacity = PENDING_MAX - (this.#entries.size - idle.length)
    for (const [address, entry] of [...fresh, ...others.slice(0, repeats)].slice(0, capacity)) {
      entry.isPending = true
      entry.probedAt = now
      this.#emit({ kind: 'probe', address })
    }
  }

  #add(address: string): Entry | undefined {
    if (!this.#entries.has(address) && this.#entries.size < ADDRESSES_MAX) {
      const times = { probedAt: -Infinity, answeredAt: -Infinity, checkedAt: -Infinity }
      this.#entries.set(address, {
        descriptor: undefined,
        failure: undefined,
        isAnnounced: false,
        isPending: false,
        ...times,
      })
    }
    return this.#entries.get(address)
  }
}
