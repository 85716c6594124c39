/**
 * A znode to which one process writes once, and for which the others wait. Unlike in an election,
 * the first offer stays, also when its process is gone.
 *
 * @see ZooKeeper paper §2.4, "Rendezvous"
 */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { badArguments, checkOptions, copyData } from '../../app/api/arguments.js'
import { Log } from '../../app/api/log.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { mirrored } from '../common/reads.js'
import { withParent } from '../common/parents.js'
import { awaitState } from '../common/wait-for.js'
import { checkRecipeArgs, quiet, publicWrite } from '../common/call-lifecycle.js'
import { replaceData } from '../common/requests.js'
import { checkArgumentCount, refuseSurplusArguments } from '../../app/api/surplus-arguments.js'

const log = new Log('group')

/** The accepted offer of a {@link Rendezvous}. It is the same for all processes. */
export interface Meeting {
  /** The data of the accepted offer. It is never empty. */
  readonly data: Buffer
  /** The zxid of the write. It distinguishes this rendezvous from another one at the same path. */
  readonly token: number
}

/** The result of {@link Rendezvous.offer}: the accepted offer, which may be another process's. */
export interface Offer extends Meeting {
  /** True if the offer of this call was accepted. */
  readonly isMine: boolean
}

/** The options of {@link Rendezvous.offer}. */
export interface OfferOptions extends RequestOptions {
  /**
   * Delete the znode when this session ends, so that a new rendezvous can begin. Has no effect if
   * the znode existed before and was empty.
   *
   * A process that is killed and restarted can still get its predecessor's offer, with
   * `isMine: false`. To publish the address of such a process, use a {@link PersistentEphemeral}.
   *
   * @default false
   */
  readonly ephemeral?: boolean | undefined
}

/**
 * A write-once value on which all processes agree: the first offer wins, and the other processes
 * can wait for it.
 *
 * Guarantees: exactly one offer is accepted, and every `offer` and `wait` resolves with it, as long
 * as only this recipe writes to the znode. A live session always learns whether its write took
 * effect. So a process knows whether its offer was the first, also after a lost connection.
 *
 * As in the ZooKeeper paper, a process may create the znode without data and pass its path to other
 * processes. Empty data means that there is no offer yet. For this reason an offer cannot be empty.
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { Rendezvous } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data', resume: true })
 * const meeting = new Rendezvous(zk, '/meeting')
 *
 * await meeting.offer('port 7001')
 * const { data, isMine } = await meeting.offer('port 7002')
 * console.log(`${data}, ${isMine}`) // prints: port 7001, false
 * await zk.close()
 * ```
 */
export class Rendezvous {
  /** The path of the znode that stores the accepted offer. */
  readonly path: string
  readonly #session: Coordinator

  /**
   * Creates the object, and sends no request. All processes that use the same path get the same
   * offer.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if the session or the path is invalid.
   */
  constructor(session: Coordinator, path: string) {
    checkArgumentCount('new Rendezvous(session, path)', arguments)
    checkRecipeArgs(session, path)
    this.path = path
    this.#session = session
  }

  /**
   * Writes the offer if there is none yet. Creates missing ancestors.
   *
   * @returns The accepted offer. `isMine` tells whether it is the offer of this call.
   * @throws TypeError (`BAD_ARGUMENTS`) if the data is empty.
   */
  offer(data: Data, options?: OfferOptions): Promise<Offer> {
    const offering = mirrored(this.#session, this.path, 'znode', () => this.#offer(data, options))
    return publicWrite(this.#session, this.path, options?.signal, offering)
  }

  async #offer(data: Data, options: OfferOptions | undefined): Promise<Offer> {
    checkOptions(options, { ephemeral: true, signal: true })
    const bytes = copyData(data)
    if (bytes.length === 0) throw badArguments('the data of a rendezvous offer must not be empty')
    const { ephemeral, signal } = options ?? {}
    for (;;) {
      const token = await this.#fill(bytes, ephemeral, signal)
      if (token !== undefined) return { data: Buffer.from(bytes), token, isMine: true }
      const accepted = this.#accepted()
      if (accepted !== undefined) return { ...accepted, isMine: false }
    }
  }

  /**
   * Resolves with the accepted offer as soon as there is one. Waits without a time limit.
   *
   * @throws `signal.reason` if the signal is aborted.
   * @throws ZooKeeperError `SESSION_CLOSED` or `REPLICA_FAILED` if the session ends first; also
   *   `SESSION_EXPIRED`, unless the session resumes.
   */
  wait(options?: RequestOptions): Promise<Meeting> {
    return quiet(this.#session, options?.signal, this.#wait(options))
  }

  async #wait(options: RequestOptions | undefined): Promise<Meeting> {
    checkOptions(options, { signal: true })
    let isWaiting = false
    const read = (): Meeting | undefined => {
      const accepted = this.#accepted()
      if (!accepted && !isWaiting) log.debug('%s: a call waits for the first offer', this.path)
      if (accepted && isWaiting) log.debug('%s: the offer has arrived', this.path)
      isWaiting = true
      return accepted
    }
    return awaitState(this.#session, this.path, read, options?.signal)
  }

  /**
   * Writes the offer.
   *
   * @returns The zxid of the write; `undefined` if another process wrote first or deleted the
   *   znode.
   */
  async #fill(
    data: Uint8Array,
    ephemeral: boolean | undefined,
    signal: AbortSignal | undefined,
  ): Promise<number | undefined> {
    const session = this.#session
    try {
      const made = await withParent(session, parentOf(this.path), () =>
        session.patient.create(this.path, data, { ephemeral, stat: true, signal }),
      )
      return made.stat.czxid
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS') throw error
    }
    const stat = session.local.existsSync(this.path)
    if (stat === null || stat.dataLength > 0) return undefined
    return (await replaceData(session, this.path, data, stat, signal))?.mzxid
  }

  #accepted(): Meeting | undefined {
    if ((this.#session.local.existsSync(this.path)?.dataLength ?? 0) === 0) return undefined
    const { data, stat } = this.#session.local.getDataSync(this.path)
    return { data, token: stat.mzxid }
  }
}

refuseSurplusArguments(Rendezvous.prototype, {
  rejecting: ['offer(data, options)', 'wait(options)'],
})
