/**
 * The debug log of locks, semaphores and elections. A holder has the same description in its own
 * log and in the logs of those who wait for it.
 */
import { nameOf } from '../../core/protocol/path.js'
import { Log } from '../../app/api/log.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Contender } from '../common/contenders.js'
import type { Ownership } from '../common/ownership.js'
import { peekStat } from '../common/reads.js'
import type { WaitQueue } from './wait-queue.js'

export const log: Log = new Log('lock')

const HOLDERS_MAX = 8
/** Matches the label of a contender of this library, which begins with its session's id. */
const OWN_LABEL = /^(-?\d+)-(?:\d+-)?[a-z_]+-?$/i

/**
 * Logs that an ownership has begun. The ownership itself logs its release or loss.
 *
 * @param what Such as "the lock".
 */
export function logHolder(path: string, what: string, ownership: Ownership): void {
  if (!log.isEnabled) return
  const { session, token } = ownership
  const holder = znodeText(nameOf(ownership.path), session.id)
  log.debug('%s: %s has acquired %s, with token %d', path, holder, what, token)
}

/** @param owner The id of the znode's session, if it is known. */
export function znodeText(name: string, owner: Coordinator['id'] | string | undefined): string {
  if (owner === undefined) return name
  return owner === 0 ? `${name} (a persistent znode)` : `${name} (session ${owner})`
}

/** Logs the holders that the calls of one session wait for. */
export class WaitLog {
  readonly #session: Coordinator
  readonly #path: string
  readonly #queue: WaitQueue
  #logged: string | undefined

  constructor(session: Coordinator, path: string, queue: WaitQueue) {
    this.#session = session
    this.#path = path
    this.#queue = queue
  }

  /**
   * Logs the first waiting call and the holders, if they or the number of calls have changed.
   *
   * @param blocker The last contender that a client watches. It may become a holder unnoticed.
   */
  update(blocker?: Contender): void {
    if (!log.isEnabled) return
    const queue = this.#queue
    for (const name of queue.wakers.keys()) {
      if (!queue.present.has(name) || queue.isAdmitted(name)) continue
      let text = `${znodeText(name, this.#session.id)} waits for ${this.#holders()}`
      if (blocker !== undefined && !queue.isAdmitted(blocker.name))
        text += `, and then for the contenders up to ${this.#textOf(blocker)}`
      if (queue.wakers.size > 1) text += `; ${queue.wakers.size} calls of this session wait`
      if (text !== this.#logged) log.debug('%s: %s', this.#path, text)
      this.#logged = text
      return
    }
  }

  logRefusal(): void {
    if (log.isEnabled) log.debug('%s: tryAcquire does not wait for %s', this.#path, this.#holders())
  }

  #holders(): string {
    const texts: string[] = []
    for (const contender of this.#queue.present.values()) {
      if (!this.#queue.isAdmitted(contender.name)) break
      if (texts.length === HOLDERS_MAX) return `the holders ${texts.join(', ')} and others`
      texts.push(this.#textOf(contender))
    }
    return `the ${texts.length === 1 ? 'holder' : 'holders'} ${texts.join(', ')}`
  }

  #textOf({ path, name, label }: Contender): string {
    const stat = this.#session.hasWholeTree ? peekStat(this.#session, path) : undefined
    return znodeText(name, stat?.ephemeralOwner ?? OWN_LABEL.exec(label)?.[1])
  }
}
