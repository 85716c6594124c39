/** Elects one leader at a time: the first candidate in a queue. */
import { joinPath } from '../../core/protocol/path.js'
import {
  checkBoolean,
  checkOptions,
  checkRequestOptions,
  checkSignal,
} from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import type { AnySession, DefaultSession } from '../../app/session/any-session.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { checkSession, quiet, untilDrain } from '../common/endings.js'
import type { Entry } from '../common/entry.js'
import { notReady } from '../common/mirrors.js'
import { abortable } from '../common/requests.js'
import { inSessions } from '../common/session-life.js'
import { checkPlace } from './lock-base.js'
import { LeaderCopy } from './leader-copy.js'
import { Line } from './line.js'
import { oneAtATime } from './turn-rules.js'
import { Observation } from './leader-iterator.js'
import type { Watch } from './leader-iterator.js'
import { Ownership } from '../common/ownership.js'
import { contend } from './waiting.js'
import { KAZOO_LABEL, LABEL } from '../common/znode-names.js'

const RULE = oneAtATime(LABEL.candidate, KAZOO_LABEL.lock)

export interface CampaignOptions {
  /** Aborts the campaign. Has no effect once this candidate leads. */
  readonly signal?: AbortSignal | undefined
  /** Data that other processes can read while this candidate leads, such as its address. */
  readonly data?: Data | undefined
  /**
   * If the session expires, continue the campaign in the next one. Default: false; then it rejects with
   * `SESSION_EXPIRED`, unless the session itself resumes.
   */
  readonly resume?: boolean | undefined
}

export interface ObserveOptions {
  readonly signal?: AbortSignal | undefined
}

/** The elected leader, according to this process's copy of the tree. */
export interface Leader<S extends Coordinator = DefaultSession> {
  readonly data: Buffer
  /** The czxid of the leader's znode. It grows from leader to leader. */
  readonly term: number
  /** The id of the leader's session. */
  readonly session: S['id']
  /** The path of the leader's znode. */
  readonly path: string
}

/** The result of `campaign`. A leadership that was lost never returns: call `campaign` again. */
export interface Leadership<S extends Coordinator = DefaultSession> extends AsyncDisposable {
  /** Fencing token; grows from leader to leader. */
  readonly term: number
  /** True while no other process can be leader. Each read checks the lease again, like `held` of a lock. */
  readonly isLeader: boolean
  /**
   * The session in which this candidate was elected. It does not resume, so a write through it never takes effect after
   * the expiry that has ended the leadership.
   */
  readonly session: S
  /**
   * Aborted on `resign`, when the session's lease lapses, and when the session ends. This happens before another
   * process can lead. There is one exception: if another client deletes the leader's znode, the abort comes afterwards.
   * A blocked thread sees the abort when it continues.
   */
  readonly signal: AbortSignal
  /** Ends the leadership at once. Resolves when others can lead. */
  resign(): Promise<void>
}

/**
 * Elects one leader at a time among the candidates at `path`, in the order in which they came.
 *
 * Guaranteed: there are never two leaders at one instant, also when processes crash, are suspended or lose their
 * connection. Terms grow from leader to leader. A candidate leads only while the znode that its own campaign created is
 * the first one. The znode is identified by its czxid, not only by its name (CURATOR-696).
 *
 * Not guaranteed: that work which a former leader began has ended. Use `signal` and `term` for that.
 *
 * The end of a leadership wakes only the next candidate.
 *
 * @see Curator: LeaderLatch
 */
export class LeaderElection<S extends AnySession<S> = DefaultSession> {
  readonly path: string
  readonly #session: S
  /** Only on a client, while `ready` or an iterator needs it. */
  #copy: LeaderCopy | undefined
  /** Ends the use of the copy by `ready`. */
  #release: (() => void) | undefined
  /** Only on a client: the latest campaign of this object that has won. */
  #own:
    | { readonly leadership: Leadership<S>; readonly path: string; readonly data: Buffer }
    | undefined

  /** Sends no request. */
  constructor(session: S, path: string) {
    checkSession(session)
    checkPlace(session, path)
    this.path = path
    this.#session = session
  }

  /**
   * Waits without limit until this candidate leads. Each call is another candidate, also within one session.
   *
   * @throws `signal.reason` as soon as the signal is aborted. The candidate's znode is then deleted.
   * @throws The error that ended the session, if it ends first. With `resume`, an expiry does not end the campaign.
   */
  campaign(options?: CampaignOptions): Promise<Leadership<S>> {
    const name = `the campaign at ${this.path}`
    const signal = options?.signal
    const campaigning = untilDrain(this.#session, name, signal, (stop) =>
      this.#campaign(options, stop),
    )
    return quiet(this.#session, signal, campaigning)
  }

  async #campaign(
    options: CampaignOptions | undefined,
    signal: AbortSignal,
  ): Promise<Leadership<S>> {
    checkOptions(options, ['signal', 'data', 'resume'])
    checkBoolean('resume', options?.resume)
    const { data, resume } = options ?? {}
    const refresh = (): Promise<void> | undefined => this.#copy?.refresh()
    const won = inSessions(this.#session, { signal, resume }, (session) => {
      const queue = { session, path: this.path, label: LABEL.candidate, data, rule: RULE }
      return contend(queue, signal, (entry) => {
        const made = leadership(session, entry, refresh)
        if (!session.hasWholeTree)
          this.#own = { leadership: made, path: entry.path, data: Buffer.from(data ?? '') }
        return made
      })
    })
    if (this.#session.hasWholeTree) return won
    // `leader()` shows a new leader when its campaign resolves. The wait ends with the leadership.
    const { signal: ended } = await won
    await abortable(refresh() ?? Promise.resolve(), ended, () => undefined).catch(() => undefined)
    return won
  }

  /**
   * Resolves when `leader()` shows all that was committed before this call. A client must await it before `leader()`,
   * and then follows the leader until `close()`.
   */
  ready(options?: RequestOptions): Promise<void> {
    return quiet(this.#session, options?.signal, this.#ready(options))
  }

  async #ready(options: RequestOptions | undefined): Promise<void> {
    checkRequestOptions(options)
    const synced = this.#session.patient.sync('/', options)
    if (this.#session.hasWholeTree) return synced
    const copy = this.#openCopy()
    const earlier = this.#release
    this.#release = copy.use(() => undefined)
    earlier?.()
    await synced
    await abortable(copy.refresh(), options?.signal, () => undefined)
    if (this.#release !== undefined) this.leader()
  }

  /** Ends what `ready()` has begun on a client. Campaigns, leaderships and iterators go on. */
  close(): void {
    this.#release?.()
    this.#release = undefined
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /**
   * Returns the leader in the local state; `undefined` if there is none. The local state may be old, so the leader may
   * have resigned already. Call `await ready()` first where that matters.
   *
   * @throws ZooKeeperError `CONNECTION_LOSS` while a diverged replica is being repaired, and on a client before `ready()`,
   *   unless a campaign of this object leads.
   * @throws The error that ended the session, if it has ended.
   */
  leader(): Leader<S> | undefined {
    const session = this.#session
    if (!session.hasWholeTree) return this.#copiedLeader()
    const line = this.#line()
    try {
      const name = line.first()
      if (name === undefined) return undefined
      const path = joinPath(this.path, name)
      const { data, stat } = session.local.getDataSync(path)
      return { data, term: stat.czxid, session: stat.ephemeralOwner, path }
    } finally {
      line.release()
    }
  }

  /**
   * Iterates over the current leader and then over each change; `undefined` means that there is none. A slow reader
   * gets only the newest. Leaving the loop ends the watch. The iterator throws `signal.reason` after an abort, and the
   * session's error when the session ends.
   */
  observe(options?: ObserveOptions): AsyncIterableIterator<Leader<S> | undefined, undefined> {
    checkOptions(options, ['signal'])
    checkSignal(options?.signal)
    if (!this.#session.hasWholeTree) {
      let copy: LeaderCopy | undefined
      const follow = (refresh: () => void): (() => void) => (copy = this.#openCopy()).use(refresh)
      return new Observation(this.#session, () => copy?.first, isSame, options?.signal, follow)
    }
    const read = (watch: Watch): Leader<S> | undefined => this.#readAndWatch(watch)
    // While the line is in use, a change of the leader does not read all candidates again.
    return new Observation(this.#session, read, isSame, options?.signal, () => {
      const line = this.#line()
      return () => line.release()
    })
  }

  #copiedLeader(): Leader<S> | undefined {
    if (this.#copy?.isUnused === false) return this.#copy.first
    if (this.#own?.leadership.isLeader !== true)
      throw this.#session.endReason ?? notReady(this.path)
    const {
      leadership: { term, session },
      path,
      data,
    } = this.#own
    return { data: Buffer.from(data), term, session: session.id, path }
  }

  #openCopy(): LeaderCopy {
    if (this.#copy?.isOver === false) return this.#copy
    return (this.#copy = new LeaderCopy(this.#session, this.path, RULE.labels))
  }

  #line(): Line {
    return Line.use(this.#session, this.path, RULE)
  }

  #readAndWatch(watch: Watch): Leader<S> | undefined {
    const leader = this.leader()
    if (leader !== undefined) watch(leader.path, 'data')
    else if (this.#session.local.existsSync(this.path) === null) watch(this.path, 'data')
    else watch(this.path, 'child')
    return leader
  }
}

/** @param refresh Brings a client's copy of the leader up to date. */
function leadership<S extends Coordinator>(
  session: S,
  entry: Entry,
  refresh: () => Promise<void> | undefined,
): Leadership<S> {
  const ending = new AbortController()
  let isResigning = false
  const ownership = new Ownership(session, entry, () => {
    const resigned = new DOMException('the leader has resigned', 'AbortError')
    ending.abort(isResigning ? resigned : ownership.whyNotHeld())
  })
  ownership.check()
  let resigning: Promise<void> | undefined
  const resign = (): Promise<void> => {
    // Read `held` before `release` clears it. A lost leadership must not be reported as a resignation.
    isResigning = ownership.held
    return session.hasWholeTree
      ? ownership.release()
      : (resigning ??= ownership.release().then(refresh))
  }
  return {
    term: ownership.token,
    get isLeader() {
      return ownership.held
    },
    session,
    signal: ending.signal,
    resign,
    [Symbol.asyncDispose]: resign,
  }
}

function isSame(
  left: Leader<Coordinator> | undefined,
  right: Leader<Coordinator> | undefined,
): boolean {
  if (left === undefined || right === undefined) return left === right
  return left.term === right.term && left.data.equals(right.data)
}
