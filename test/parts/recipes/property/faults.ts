/** The faults in a run of a recipe. The seed decides their kind, frequency and victims. */
import type { Random } from '../../../../lib/core/base/random.js'
import type { Session } from '../../../../lib/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'

const KINDS = [
  'kill',
  'killLeader',
  'pause',
  'block',
  'partition',
  'isolate',
  'expire',
  'close',
] as const

type Kind = (typeof KINDS)[number]

/** The time in ms after a pause in which a thread has certainly run one turn. */
const WAKING_MS = 5
/** The longest fault in ms. It is longer than two session timeouts. */
const LASTING_MS_MAX = 4000
/** The mean time in ms between two faults. */
const BETWEEN_MS = [250, 600, 1500]

export interface Victims {
  sessions(): readonly Session[]
  /** The process runs again. */
  restarted(id: number): void
}

export class Faults {
  readonly counts: Record<string, number> = {}
  readonly #world: Ensemble
  readonly #dice: Random
  readonly #check: () => boolean
  readonly #kinds: readonly Kind[]
  readonly #meanMs: number
  /**
   * For each blocked process, the time at which its threads continue; Infinity for a paused one, which the test
   * continues.
   */
  readonly #asleep = new Map<number, number>()
  #isHealed = false
  #isCut = false
  /** The functions that end the present faults, with their times. */
  #ends: { readonly at: number; readonly end: () => void }[] = []

  /** @param check Called after each event. If it returns true, the run ends. */
  constructor(world: Ensemble, dice: Random, check: () => boolean) {
    this.#world = world
    this.#dice = dice
    this.#check = check
    this.#kinds = KINDS.filter(() => dice.integer(2) === 0)
    this.#meanMs = BETWEEN_MS[dice.integer(BETWEEN_MS.length)] ?? 600
  }

  isAwake(process: number): boolean {
    return (this.#asleep.get(process) ?? -Infinity) <= this.#world.now
  }

  /** True if all threads run and all members reach each other. */
  get isCalm(): boolean {
    return !this.#isCut && [...this.#asleep.keys()].every((id) => this.isAwake(id))
  }

  /** Causes faults for `ms`. Resolves when all of them have ended, or when the check has returned true. */
  async run(ms: number, victims: Victims): Promise<void> {
    const end = this.#world.now + ms
    for (;;) {
      const next = Math.min(end, this.#world.now + this.#meanMs * (0.2 + 1.6 * this.#dice.next()))
      if (await this.#pass(next)) return
      if (this.#world.now >= end) break
      const kind = this.#kinds[this.#dice.integer(Math.max(1, this.#kinds.length))]
      if (kind !== undefined) await this.#strike(kind, victims)
    }
    await this.#healAll()
  }

  /**
   * Lets time pass until `until`, and ends the faults that are due.
   *
   * @returns true if the check has returned true.
   */
  async #pass(until: number): Promise<boolean> {
    for (;;) {
      const [first] = this.#ends
      const at = Math.min(until, first?.at ?? Infinity)
      let isOver = false
      await this.#world.until(() => {
        isOver = this.#check()
        return isOver || this.#world.now >= at
      })
      if (isOver) return true
      if (first === undefined || first.at > this.#world.now) return false
      // It may not be the first element any more, because others may have been added before it.
      this.#ends = this.#ends.filter((end) => end !== first)
      first.end()
    }
  }

  async #strike(kind: Kind, victims: Victims): Promise<void> {
    const world = this.#world
    const running = world.running
    const id = running[this.#dice.integer(Math.max(1, running.length))]
    const ms = 20 + this.#dice.next() ** 2 * LASTING_MS_MAX
    if (id === undefined) return
    this.counts[kind] = (this.counts[kind] ?? 0) + 1
    switch (kind) {
      case 'kill':
        return this.#kill(id, ms, victims)
      case 'killLeader':
        return world.leader === undefined ? undefined : this.#kill(world.leader, ms, victims)
      case 'pause':
        if (!this.isAwake(id)) return
        this.#asleep.set(id, Infinity)
        await world.pause(id)
        return this.#later(ms, () => this.#resume(id))
      case 'block':
        return this.#block(id, ms)
      case 'partition':
        return this.#cut(
          world.running.filter(() => this.#dice.integer(2) === 0),
          ms,
        )
      case 'isolate':
        return this.#cut([id], ms)
      case 'expire':
        return this.#endOne(victims, (session) => world.expire(session))
      case 'close':
        return this.#close(victims, ms)
    }
  }

  async #cut(ids: readonly number[], ms: number): Promise<void> {
    this.#isCut = true
    await this.#world.partition(ids)
    this.#later(ms, () => void this.#heal())
  }

  async #heal(): Promise<void> {
    await this.#world.heal()
    this.#isCut = false
  }

  async #kill(id: number, ms: number, victims: Victims): Promise<void> {
    await this.#world.kill(id)
    this.#restartLater(id, ms, victims)
  }

  #restartLater(id: number, ms: number, victims: Victims): void {
    this.#asleep.delete(id)
    this.#later(ms, () => {
      if (this.#world.running.includes(id)) return
      void this.#world.restart(id).then(() => victims.restarted(id))
    })
  }

  #resume(id: number): void {
    if (this.#asleep.get(id) !== Infinity || !this.#world.running.includes(id)) return
    this.#asleep.set(id, this.#world.now + WAKING_MS)
    void this.#world.resume(id)
  }

  #block(id: number, ms: number): void {
    if (!this.isAwake(id)) return
    this.#asleep.set(id, this.#world.now + ms + WAKING_MS)
    this.#world.blockMainThread(id, ms).catch(() => undefined)
  }

  #endOne(victims: Victims, end: (session: Session) => Promise<void>): void {
    const sessions = victims.sessions()
    const session = sessions[this.#dice.integer(Math.max(1, sessions.length))]
    if (session !== undefined) end(session).catch(() => undefined)
  }

  /** Closes a session. If it is the one that `join` returned, its process ends, and is started again later. */
  #close(victims: Victims, ms: number): void {
    this.#endOne(victims, async (session) => {
      const { id } = session.replica.status()
      await session.close()
      if (!this.#world.running.includes(id)) this.#restartLater(id, ms, victims)
    })
  }

  #later(ms: number, end: () => void): void {
    if (this.#isHealed) return end()
    this.#ends.push({ at: this.#world.now + ms, end })
    this.#ends.sort((left, right) => left.at - right.at)
  }

  async #healAll(): Promise<void> {
    this.#isHealed = true
    const ends = this.#ends.splice(0)
    for (const { end } of ends) end()
    await this.#heal()
  }
}
