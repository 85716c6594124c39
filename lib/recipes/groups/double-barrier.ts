/**
 * A barrier for a group whose members enter together and leave together. One object is one member.
 *
 * Each member has an ephemeral sequential znode below the path. The data of the znode `ready` lists
 * the members of the current round.
 *
 * ZooKeeper's recipe creates an empty `ready` and deletes it. A member that arrives during a round
 * could then join that round, and a slow member could delete the `ready` of the next round. Here
 * one multi writes the list and checks that each member exists, which prevents both.
 *
 * @see ZooKeeper paper §2.4; org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier
 */
import { throwIfAborted } from '../../app/api/abort.js'
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { badArguments, checkOptions, describe } from '../../app/api/arguments.js'
import { withoutContext } from '../../app/api/caller-context.js'
import { INTERRUPTED, handledElsewhere, ignore, ignoring } from '../../app/api/ignored-errors.js'
import { Log } from '../../app/api/log.js'
import { op } from '../../app/api/op.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Mirror } from '../../app/session/state/mirror.js'
import { abortable } from '../common/requests.js'
import { enter, deleteOwn } from '../common/contender-znodes.js'
import type { OwnContender } from '../common/contender-znodes.js'
import { checkRecipeArgs, quiet } from '../common/call-lifecycle.js'
import { inSessions, isLostWithSession } from '../common/session-lifecycle.js'
import { mirrored } from '../common/reads.js'
import { awaitAbsence, waitFor } from '../common/wait-for.js'
import { EXTENT, WaitingMembers, READY, roundOf } from './waiting-members.js'
import type { Round } from './waiting-members.js'
import { LABEL } from '../common/znode-names.js'
import { withReserve } from '../common/reserve.js'
import { refuseSurplusArguments } from '../../app/api/surplus-arguments.js'

const log = new Log('group')

/** This many members fit into the multi that starts a round. */
const SIZE_MAX = 500

/**
 * Counts how often the sessions of an origin have entered a barrier. The count makes the
 * names of members unique.
 */
class BarrierEntries {
  count = 0
}

type Step =
  | { readonly kind: 'in' }
  /**
   * A round can start, and this member must start it by writing `members` over the round `after`.
   */
  | { readonly kind: 'begin'; readonly after: Round; readonly members: readonly string[] }

/**
 * A distributed double barrier: a group of members starts a round of work together, and finishes it
 * together. One object is one member.
 *
 * Guarantees: `enter` resolves only if at some point of the total order at least `size` members,
 * this one included, were waiting to enter. `leave` resolves only when every member of that round
 * has called `leave` or its session has ended. So a member that dies does not block the others. But
 * it counts as waiting to enter until its session ends.
 *
 * A change of the session's state, such as a lost connection, lets no member enter or leave.
 *
 * If more than `size` members are waiting when a round begins, all of them belong to it. Members
 * that arrive later wait for the next round. It begins when this one is over and `size` members are
 * waiting again.
 *
 * A member that leaves watches one other member. Only the departure of the last member wakes all
 * members.
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { DoubleBarrier } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data', resume: true })
 *
 * async function work(): Promise<void> {
 *   const round = new DoubleBarrier(zk, '/round', 2)
 *   await round.enter() // waits until two members have arrived
 *   await round.leave() // waits until both are done
 * }
 * await Promise.all([work(), work()])
 * console.log('the round is over') // prints: the round is over
 * await zk.close()
 * ```
 */
export class DoubleBarrier {
  /** The path that was passed to the constructor. */
  readonly path: string
  /** The number of members that must be waiting before a round starts. */
  readonly size: number
  readonly #session: Coordinator
  readonly #ready: string
  #contender: OwnContender | undefined
  /** Settles when the request that creates the znode of the latest `enter` was answered. */
  #lastCreate: Promise<unknown> = withoutContext(() => Promise.resolve())
  #isEnteringOrInside = false
  /** Keeps a client's cache of the barrier's znodes while this member is inside. */
  #mirror: Mirror | undefined

  /**
   * Creates one member, and sends no request.
   *
   * @param size The number of members that a round needs, from 1 to 500. It must be the same for
   *   all members.
   * @throws TypeError (`BAD_ARGUMENTS`) if the path is invalid, or `size` is not an
   *   integer from 1 to 500.
   */
  constructor(session: Coordinator, path: string, size: number) {
    checkRecipeArgs(session, path)
    if (arguments[3] !== undefined)
      throw badArguments('too many arguments: a double barrier has no options')
    if (!Number.isInteger(size) || size < 1 || size > SIZE_MAX) {
      throw badArguments(
        `the size of a double barrier must be an integer from 1 to ${SIZE_MAX}, not ${describe(size)}`,
      )
    }
    this.path = path
    this.size = size
    this.#session = session
    this.#ready = joinPath(path, READY)
  }

  /**
   * Waits until `size` members have arrived. An aborted call removes its watch and its znode. If
   * the round had already begun with this member, the others see it as one that entered and left.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if this member has entered and not left.
   * @throws ZooKeeperError `NO_NODE` if this member's znode is deleted while it waits.
   */
  enter(options?: RequestOptions): Promise<void> {
    const entering = mirrored(this.#session, this.path, EXTENT, (mirror) =>
      this.#enter(mirror, options),
    )
    return quiet(this.#session, options?.signal, entering)
  }

  async #enter(mirror: Mirror, options: RequestOptions | undefined): Promise<void> {
    checkOptions(options, { signal: true })
    if (this.#isEnteringOrInside)
      throw badArguments(`cannot enter the double barrier ${this.path} again: await leave() first`)
    this.#isEnteringOrInside = true
    try {
      const signal = options?.signal
      await inSessions(this.#session, { signal }, async (session) => {
        this.#contender = await this.#createContender(session, signal)
        await this.#awaitRound(mirror, this.#contender, signal)
      })
      if (this.#contender !== undefined) this.#mirror = this.#session.mirror(this.path, EXTENT)
    } catch (error) {
      this.#deleteContender().catch(ignoring('leave a double barrier'))
      // When a session ends, its znodes disappear before its end is reported. So if the session has
      // ended, throw that error instead of the NO_NODE that it caused.
      throw this.#session.endReason ?? error
    }
  }

  /**
   * Waits until all members of the round have left. If the call is aborted, this member still
   * leaves.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if this member has not entered.
   */
  leave(options?: RequestOptions): Promise<void> {
    return quiet(this.#session, options?.signal, this.#leave(options))
  }

  async #leave(options: RequestOptions | undefined): Promise<void> {
    checkOptions(options, { signal: true })
    const contender = this.#contender
    if (contender === undefined)
      throw badArguments(`cannot leave the double barrier ${this.path}: await enter() first`)
    try {
      const { members } = roundOf(this.#session, this.path)
      if (members.includes(contender.name))
        await this.#awaitEnd(contender, members, options?.signal)
    } catch (error) {
      this.#deleteContender().catch(ignoring('leave a double barrier'))
      throw error
    }
    await abortable(this.#deleteContender(), options?.signal)
  }

  /** Leaves without waiting for the others. Has no effect if this member has not entered. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#deleteContender()
  }

  /**
   * Creates the znode of this member. The znode of an aborted `enter` is deleted first, so that
   * this member is not counted twice.
   */
  async #createContender(
    session: Coordinator,
    signal: AbortSignal | undefined,
  ): Promise<OwnContender> {
    await abortable(this.#lastCreate, signal)
    // Sequence numbers start again when the path is deleted. Members wait for each other by name,
    // so no name may recur.
    const label = `${(session.origin.context.of(BarrierEntries).count += 1)}-${LABEL.member}`
    const creating = enter({ session, path: this.path, label, atLastNumber: 'accept' }, undefined)
    const created = abortable(creating, signal, ({ path }) => {
      deleteOwn(session, path).catch(ignoring('leave a double barrier'))
    })
    // Keep this line after the `abortable` call: promise callbacks run in the order of
    // registration. An aborted `enter` then sends its delete before the next `enter`, which awaits
    // `#lastCreate`, sends its create.
    this.#lastCreate = withoutContext(() => creating.catch(handledElsewhere))
    return created
  }

  async #awaitRound(
    mirror: Mirror,
    contender: OwnContender,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    log.debug(
      '%s waits to enter until %d members are waiting and no earlier round is running',
      contender.path,
      this.size,
    )
    const wakers = [(wake: () => void) => this.#waitingMembers.subscribe(contender.name, wake)]
    for (;;) {
      const read = (): Step | undefined => (mirror.isExact ? this.#nextStep(contender) : undefined)
      const step = await waitFor(this.#session, read, { wakers, signal })
      if (step.kind === 'in') return log.debug('%s has entered', contender.path)
      await abortable(this.#startRound(step), signal)
    }
  }

  get #waitingMembers(): WaitingMembers {
    return WaitingMembers.of(this.#session, this.path, this.size)
  }

  #nextStep(contender: OwnContender): Step | undefined {
    const session = this.#session
    const round = roundOf(this.#session, this.path)
    if (round.members.includes(contender.name)) return { kind: 'in' }
    if (session.local.existsSync(contender.path)?.czxid !== contender.czxid)
      throw deleted(contender)
    // Only the member that arrived last begins the round. If that member dies, a watch event wakes
    // the remaining members, and the last of them begins the round.
    const members = this.#waitingMembers.nextRound()
    return members?.at(-1) === contender.name ? { kind: 'begin', after: round, members } : undefined
  }

  /**
   * Writes the list of members in one multi, which also checks that each member still exists and
   * that no other round has begun. If a check fails, the members read the state again.
   */
  async #startRound({ after: { version }, members }: Step & { kind: 'begin' }): Promise<void> {
    const data = JSON.stringify(members)
    const begin =
      version === undefined ? op.create(this.#ready, data) : op.setData(this.#ready, data, version)
    const ops = [...members.map((name) => op.check(this.#at(name))), begin]
    try {
      await withReserve('temporary', this.path, (reserving) =>
        this.#session.patient.multi([...ops, ...reserving]),
      )
    } catch (error) {
      if (isLostWithSession(this.#session, error)) return
      const code = codeOf(error)
      if (code !== 'NO_NODE' && code !== 'BAD_VERSION' && code !== 'NODE_EXISTS') throw error
    }
  }

  /**
   * Resolves when all other members have left. The first remaining member of the list keeps its
   * znode and watches the last remaining member. Every other member deletes its own znode and
   * watches the first.
   */
  async #awaitEnd(
    own: OwnContender,
    members: readonly string[],
    signal: AbortSignal | undefined,
  ): Promise<void> {
    // A member that has left does not return, so each search continues where the previous one
    // stopped.
    let [from, to] = [0, members.length - 1]
    const hasLeft = (index: number): boolean => !this.#isThere(members[index] ?? '')
    for (;;) {
      throwIfAborted(signal)
      // Usually only `ready` is left in the end. Then no member need be looked up.
      if (this.#session.local.existsSync(this.path)?.numChildren === 1 && this.#isThere(READY))
        return
      while (from <= to && hasLeft(from)) from += 1
      if (from > to) return
      const first = members[from]
      const isFirst = first === own.name
      if (isFirst) {
        while (hasLeft(to)) to -= 1
        if (from === to) return
      } else {
        await abortable(deleteOwn(this.#session, own.path), signal)
      }
      const path = this.#at((isFirst ? members[to] : first) ?? '')
      log.debug('%s waits until %s leaves', own.path, path)
      await awaitAbsence(this.#session, path, signal)
    }
  }

  #at(name: string): string {
    return joinPath(this.path, name)
  }

  #isThere(name: string): boolean {
    return this.#session.local.existsSync(this.#at(name)) !== null
  }

  /** Deletes the znode of this member. The object can then enter another round. */
  async #deleteContender(): Promise<void> {
    const contender = this.#contender
    this.#contender = undefined
    this.#isEnteringOrInside = false
    const mirror = this.#mirror
    this.#mirror = undefined
    if (contender === undefined) return
    const deleting = mirrored(this.#session, this.path, EXTENT, async () => {
      await deleteOwn(this.#session, contender.path)
      await this.#removeIfUnused()
    })
    mirror?.release()
    await deleting
  }

  async #removeIfUnused(): Promise<void> {
    try {
      if (this.#session.local.existsSync(this.path)?.numChildren !== 1) return
      await this.#session.patient.multi([op.delete(this.#ready), op.delete(this.path, 0)])
    } catch (error) {
      // A member has come for the next round, the application has written to the path, or the
      // session has ended. NO_NODE: another member has deleted it first.
      ignore(error, 'delete a double barrier', 'NOT_EMPTY', 'BAD_VERSION', 'NO_NODE', INTERRUPTED)
    }
  }
}

function deleted({ path }: OwnContender): Error {
  return refusalError({
    code: 'NO_NODE',
    message: `the znode ${path} of this double barrier member was deleted`,
  })
}

refuseSurplusArguments(DoubleBarrier.prototype, {
  rejecting: ['enter(options)', 'leave(options)'],
})
