/**
 * Finds the oldest protocol version among the running members, so that newer ones can keep within
 * the limits of that release. Observers have no links to each other. So each member tells its peers
 * the oldest version on its own links.
 */
import { OLDEST_PEER_PROTOCOL, PROTOCOL_VERSION } from '../protocol/member.js'
import type { LinkNumber, LinkState, Links } from '../zab/links.js'
import type { Effect } from './effect.js'

/**
 * An old member counts for this long after its links have ended, because it may only be restarting.
 */
const ABSENCE_MS = 60_000
/**
 * The CLI joins briefly as an observer. So an old observer that connects later counts only once it
 * has stayed for this long.
 */
const VISIT_MS = 10_000

export class OldestMember {
  /** The oldest version of a member that runs, or that has left less than `ABSENCE_MS` ago. */
  protocol: number = PROTOCOL_VERSION
  readonly #links: Links
  /**
   * The versions that were last sent and received on each link. No message means the version of
   * this release.
   */
  readonly #sent = new WeakMap<LinkState, number>()
  readonly #received = new WeakMap<LinkState, number>()
  /**
   * The oldest version of a running member, and the time at which `protocol` may rise to that
   * version.
   */
  #running: number = PROTOCOL_VERSION
  #risesAt = Infinity
  #checkedChanges = 0
  #startedAt: number | undefined
  /** The time from which the member on each link counts, and the next such time. */
  readonly #countsAt = new WeakMap<LinkState, number>()
  #checkAt = Infinity

  constructor(links: Links) {
    this.#links = links
  }

  onMessage(link: LinkNumber, protocol: number): void {
    const state = this.#links.get(link)
    if (state === undefined) return
    this.#received.set(state, protocol)
    this.#checkedChanges = -1
  }

  /** Brings `protocol` up to date, and adds the messages that are due to `effects`. */
  update(now: number, effects: Effect[]): void {
    this.#startedAt ??= now
    if (this.#checkedChanges !== this.#links.changes || now >= this.#checkAt)
      this.#checkLinks(now, effects)
    if (this.#running <= this.protocol || now >= this.#risesAt) {
      this.protocol = this.#running
      this.#risesAt = Infinity
    } else this.#risesAt = Math.min(this.#risesAt, now + ABSENCE_MS)
  }

  #timeToCount(state: LinkState, now: number): number {
    const { role, protocol } = state.member
    // A replica that has just started cannot know how long its peers have been running.
    const mayBeCommand =
      role === 'observer' && protocol < this.protocol && now >= this.#startedAt! + VISIT_MS
    const time = this.#countsAt.get(state) ?? (mayBeCommand ? now + VISIT_MS : now)
    this.#countsAt.set(state, time)
    return time
  }

  #checkLinks(now: number, effects: Effect[]): void {
    this.#checkedChanges = this.#links.changes
    const links = this.#links.all()
    let protocol = PROTOCOL_VERSION
    this.#checkAt = Infinity
    for (const state of links) {
      const time = this.#timeToCount(state, now)
      if (time <= now) protocol = Math.min(protocol, state.member.protocol)
      else this.#checkAt = Math.min(this.#checkAt, time)
    }
    this.#running = Math.min(protocol, ...links.map((each) => this.#received.get(each) ?? protocol))
    for (const state of links) {
      const isKnown = (this.#sent.get(state) ?? PROTOCOL_VERSION) === protocol
      if (isKnown || state.member.protocol < OLDEST_PEER_PROTOCOL) continue
      this.#sent.set(state, protocol)
      effects.push({ kind: 'send', link: state.link, message: { kind: 'oldestPeer', protocol } })
    }
  }
}
