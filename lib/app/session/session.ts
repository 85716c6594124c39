/**
 * The session object of the application: ZooKeeper's client handle, or a namespace of it. This class checks arguments
 * and converts results. session-core.ts and view.ts have the parts that depend on order and time. namespace.ts converts
 * paths. Each method that sends several requests has its own file.
 *
 * An asynchronous read waits for the session's earlier writes. A Sync method reads the state in memory at once.
 */
import { isMarked } from '../../core/base/kind.js'
import type { Acl, Identity } from '../../core/protocol/acl.js'
import type { OperationResult, OutcomeResult, SessionId } from '../../core/protocol/request.js'
import type { Stat } from '../../core/protocol/stat.js'
import type { WatchEvent } from '../../core/protocol/watch-event.js'
import { checkOptions, checkRequestOptions, checkSignal } from '../api/arguments.js'
import type { RequestOptions, WatchListener } from '../api/arguments.js'
import { shownIdentity, withProof } from '../api/auth.js'
import { decodeData } from '../api/data.js'
import type { Decoded, Encoding } from '../api/data.js'
import { Deferred, attempt, handled, handledOnAbort, settled } from '../api/deferred.js'
import { drain, drainTimeoutMs } from './drain.js'
import type { DrainOptions } from './drain.js'
import type { ReplicaHandle } from './handle.js'
import type { Jobs } from './jobs.js'
import type { Listeners } from '../api/listeners.js'
import { Namespace } from './namespace.js'
import type { SubmittedBody } from './namespace.js'
import type { Op, ReadOp } from '../api/op.js'
import { created, createdWithStat, nothing, resultsFrom, statFrom } from '../api/outcome.js'
import type { Created } from '../api/outcome.js'
import type { Clock } from './port.js'
import { getQuota, removeQuota, setQuota } from './quota.js'
import type { Quota, QuotaLimits } from './quota.js'
import {
  checkReadOptions,
  checkSyncRead,
  countDescendants,
  isPlain,
  multiRead,
  placeOf,
  plainZnode,
  readAcl,
  readChildren,
  readData,
  readEphemerals,
  readStat,
} from './read.js'
import type { ReadTarget, ReadOptions, ReadResults } from './read.js'
import { refusalError } from '../api/refusal.js'
import {
  checkCreateOptions,
  checkCreatePathOptions,
  createBody,
  deleteBody,
  multiBody,
  setAclBody,
  setDataBody,
  syncBody,
} from '../api/request-body.js'
import type { CreateOptions, CreatePathOptions } from '../api/request-body.js'
import { closeTimeoutMs } from './session-chain.js'
import type { CloseOptions, SessionTarget } from './session-chain.js'
import type { SessionEvents, SessionState } from './session-events.js'
import type { RemoveWatchesOptions, WatchMode, WatchOptions } from './session-watches.js'
import { createPath, deleteRecursive } from './subtrees.js'
import { Transaction } from '../api/transaction.js'
import { addWatch, iterateEvents, removeWatches } from './watch-calls.js'

/** A string is stored as UTF-8. */
export type Data = string | Uint8Array

/**
 * `Symbol.for` returns the same symbol in each copy of the package. So recipes of one copy accept sessions of another.
 */
const MARK = Symbol.for('vivarium.Session')

/** The object for the whole tree of each session, so that all callers get the same one. */
const wholes = new WeakMap<SessionTarget, Session>()

export class Session {
  readonly replica: ReplicaHandle
  readonly #target: SessionTarget
  readonly #namespace: Namespace
  /** The prefix of the namespace, empty for the session itself. Cached here to speed up the Sync methods. */
  readonly #prefix: string
  /** The latest results of `#like` and of `patient`. */
  #alike: Session | undefined
  #patient: Session | undefined

  /** Internal. Applications get sessions from `join` and `replica.openSession`. */
  constructor(namespace: Namespace, replica: ReplicaHandle) {
    const { target, prefix, isPatient } = namespace
    this.replica = replica
    this.#target = target
    this.#namespace = namespace
    this.#prefix = prefix
    if (prefix === '' && !isPatient && !wholes.has(target)) wholes.set(target, this)
  }

  static [Symbol.hasInstance](value: unknown): boolean {
    // Subclasses inherit this method. For them the normal check of `instanceof` applies.
    if (this === Session) return isMarked(value, MARK)
    return Function.prototype[Symbol.hasInstance].call(this, value)
  }

  /**
   * The zxid of the txn that created the session; 0 until that txn is committed. The application sees that only with
   * `readOnly`, and with `resume` between two sessions.
   */
  get id(): SessionId {
    return this.#target.core.id
  }

  /** The session timeout in ms. */
  get timeout(): number {
    return this.#target.core.timeoutMs
  }

  get state(): SessionState {
    return this.#target.core.state
  }

  /** True while this session certainly still has its locks and ephemeral znodes. */
  get alive(): boolean {
    return this.#target.core.alive
  }

  /**
   * Adds a listener. `state`: the state has changed; the listener also gets an error if the session expired or failed.
   * `lapse`: `alive` has turned `false`. `resume`: the next session is open.
   * `watch`: a watch set with `watch: true` has fired; a namespace reports only
   * watches that were set through it. If a listener throws, the other listeners still run.
   */
  on<Name extends keyof SessionEvents>(name: Name, listener: SessionEvents[Name]): this {
    this.#listeners(name).add(name, listener, false)
    return this
  }

  once<Name extends keyof SessionEvents>(name: Name, listener: SessionEvents[Name]): this {
    this.#listeners(name).add(name, listener, true)
    return this
  }

  off<Name extends keyof SessionEvents>(name: Name, listener: SessionEvents[Name]): this {
    this.#listeners(name).remove(name, listener)
    return this
  }

  /**
   * Waits until this session has expired, and resolves with a new session that replaces it. Every call returns the same
   * new session, which has the same replica, timeout, identities and namespace. The new session can be replaced in the
   * same way. Closing any session of this chain closes the newest one and ends the chain.
   *
   * @throws ZooKeeperError `SESSION_CLOSED` if a session of the chain or the replica was closed.
   * @throws ZooKeeperError `REPLICA_FAILED` if the replica has stopped for good.
   * @throws `signal.reason` if the signal is aborted.
   */
  nextSession(options?: RequestOptions): Promise<Session> {
    return attempt(() => {
      checkOptions(options, ['signal'])
      const signal = options?.signal
      checkSignal(signal)
      if (signal?.aborted === true) return handled(Promise.reject(signal.reason))
      const answer = new Deferred<Session>(signal, (reason) => answer.rejectQuietly(reason))
      this.#target.chain.after(this.current.#target).then(
        (next) => answer.resolve(this.#like(next)),
        (error: unknown) => answer.rejectQuietly(error),
      )
      return answer.promise
    })
  }

  /**
   * Ends the session and its ephemerals, also when called on a namespace. Waits for the ensemble up to the timeout.
   * Writes that are still undecided then reject with `OUTCOME_UNKNOWN`. `close` itself rejects only for invalid
   * options. Every call returns the same promise.
   */
  close(options?: CloseOptions): Promise<void> {
    const target = this.#target
    return attempt(() => (target.closing ??= target.chain.close(target, closeTimeoutMs(options))))
  }

  /**
   * Ends the session in order, as after SIGTERM. Recipes take no new items, runs, turns or shards, and the signals of
   * the jobs of `singleton` and `shards` are aborted. Running jobs and held locks get `timeout` ms to end; they can still
   * use the session. Then it is closed. For the last session from `join` this covers all sessions of the thread.
   *
   * @returns false, after a warning, if the time was not enough. Every call returns the same promise.
   */
  drain(options?: DrainOptions): Promise<boolean> {
    const { chain } = this.#target
    const whole = this.#like(chain.first)
    return attempt(
      () =>
        (chain.draining ??= drain(
          whole,
          drainTimeoutMs(options),
          chain.leave(),
          () => chain.hasUnsettled,
        )),
    )
  }

  /** True from the call of `drain` on. */
  get draining(): boolean {
    return this.jobs.drained !== undefined
  }

  /** Internal. Recipes register the work that `drain` waits for. */
  get jobs(): Jobs {
    return this.#target.chain.jobs
  }

  /** True if this object goes on in the next session after an expiry: it was opened with the option `resume`. */
  get resumes(): boolean {
    return this.#target.resumes
  }

  /**
   * The present session as an object that does not resume. A write through it never takes effect after this session's
   * locks and ephemerals are gone. Between two sessions it is the expired one. Without `resume` it is this object.
   */
  get current(): Session {
    return this.resumes ? this.#like(this.#target.chain.current) : this
  }

  /** The same session, but its calls wait for room, in their order, instead of rejecting with `OVERLOADED`. */
  get patient(): Session {
    const own = this.#namespace
    if (own.isPatient) return this
    this.#patient ??= new Session(new Namespace(own.target, own.prefix, true, own), this.replica)
    return this.#patient
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** The clock that measures leases: the machine's, or the virtual time of `vivarium/testing`. */
  get clock(): Clock {
    return this.#target.core.clock
  }

  /**
   * Returns a session object for the subtree of `path`, in which all paths are relative to `path`. It is the same
   * session, with the same id, lease, request order, identities and lifetime. No znode is created. The 'watch' event
   * and `removeWatches` of this object cover only watches that were set through it.
   */
  namespace(path: string): Session {
    return new Session(this.#namespace.below(path), this.replica)
  }

  /** @returns The actual path, with its sequence number if it is sequential. */
  create(
    path: string,
    data?: Data,
    options?: CreateOptions & { stat?: false | undefined },
  ): Promise<string>
  create(
    path: string,
    data: Data | undefined,
    options: CreateOptions & { stat: true },
  ): Promise<Created>
  create(path: string, data?: Data, options?: CreateOptions): Promise<string | Created> {
    return attempt(() => {
      checkCreateOptions(options)
      const body = createBody(this.#namespace, path, data, options)
      const convert: (result: OutcomeResult) => string | Created =
        options?.stat === true ? createdWithStat(this.#namespace) : created(this.#namespace)
      return this.#namespace.submit(body, options?.signal, convert)
    })
  }

  /**
   * Like `create`, but also creates the missing ancestors, as persistent znodes with the same ACL. Existing znodes are
   * not changed. If the znode itself exists, the call succeeds, but with the option `ephemeral` or `sequential` it
   * rejects with `NODE_EXISTS`. In a namespace, nothing above its root is created.
   */
  createPath(path: string, data?: Data, options?: CreatePathOptions): Promise<string> {
    return attempt(() => {
      checkCreatePathOptions(options)
      const signal = options?.signal
      return handledOnAbort(createPath(this.#namespace, path, data, options, signal), signal)
    })
  }

  /** Version −1 matches any version. */
  delete(path: string, version = -1, options?: RequestOptions): Promise<void> {
    return this.#submit(options, () => deleteBody(this.#namespace, path, version), nothing)
  }

  /**
   * Deletes the znode and its subtree, children first. Resolves when the znode is gone. The deletion is not atomic:
   * znodes that others create meanwhile are deleted too, and after a rejection a part of the subtree may be deleted.
   */
  deleteRecursive(path: string, options?: RequestOptions): Promise<void> {
    return this.#inSteps(options, (signal) => deleteRecursive(this.#namespace, path, signal))
  }

  /** Version −1 matches any version. */
  setData(path: string, data: Data, version = -1, options?: RequestOptions): Promise<Stat> {
    return this.#submit(options, () => setDataBody(this.#namespace, path, data, version), statFrom)
  }

  /** `version` is compared with the version of the ACL, `stat.aversion`; −1 matches any version. Fires no watch. */
  setACL(path: string, acl: readonly Acl[], version = -1, options?: RequestOptions): Promise<Stat> {
    return this.#submit(options, () => setAclBody(this.#namespace, path, acl, version), statFrom)
  }

  /** Applies all operations or none, in one zxid. The results are in the order of the operations. */
  multi(ops: readonly Op[], options?: RequestOptions): Promise<OperationResult[]> {
    return this.#submit(
      options,
      () => multiBody(this.#namespace, ops),
      resultsFrom(this.#namespace),
    )
  }

  /** Builds a multi step by step; `commit` sends it. */
  transaction(): Transaction {
    return new Transaction((ops, options) => this.multi(ops, options))
  }

  /**
   * Resolves when this replica has applied everything that was committed before the call. Later reads see all of it.
   */
  sync(path = '/', options?: RequestOptions): Promise<void> {
    return this.#submit(options, () => syncBody(path), nothing)
  }

  /**
   * Sets limits for the subtree. An omitted limit keeps its value; −1 removes a limit. Quotas cannot be nested: the
   * call then rejects with `BAD_ARGUMENTS` and names the other quota.
   */
  setQuota(path: string, limits: QuotaLimits, options?: RequestOptions): Promise<void> {
    return this.#inSteps(options, (signal) => setQuota(this.#namespace, path, limits, signal))
  }

  /** Rejects with `NO_NODE` if the znode has no quota. */
  removeQuota(path: string, options?: RequestOptions): Promise<void> {
    return this.#inSteps(options, (signal) => removeQuota(this.#namespace, path, signal))
  }

  /**
   * Proves an identity: for the scheme `digest`, `auth` is `user:password`. From this call on, requests and reads also
   * have the permissions of this identity. An identity cannot be removed. The password is not kept. The user of the
   * option `superDigest` may do everything. If the scheme is unknown or the value is malformed, the call rejects with
   * `AUTH_FAILED`, and the session stays open.
   */
  addAuth(scheme: string, auth: string | Uint8Array): Promise<void> {
    return attempt(() => {
      this.#namespace.checkOpen()
      this.#target.core.auth = withProof(
        this.#target.core.auth,
        scheme,
        auth,
        this.#target.core.superDigest,
      )
      return Promise.resolve()
    })
  }

  /**
   * Resolves with the identities that addAuth has added. A digest identity is shown without the hash of the password.
   */
  whoAmI(): Promise<Identity[]> {
    return attempt(() => {
      this.#namespace.checkOpen()
      return Promise.resolve(this.#target.core.auth.map(shownIdentity))
    })
  }

  /** Internal. Tells the console and the recipes which session and which subtree this object stands for. */
  get scope(): Namespace {
    return this.#namespace
  }

  /** Resolves with `null` if the znode does not exist. A watch is set in both cases. */
  exists(path: string, options?: ReadOptions): Promise<Stat | null> {
    const znode = options === undefined ? plainZnode(this.#namespace, path) : undefined
    if (znode !== undefined) return Promise.resolve(znode.stat)
    return this.#read('exists', path, options, checkReadOptions, (place) =>
      readStat(this.#namespace, place, options),
    )
  }

  getData<E extends Encoding = 'buffer'>(
    path: string,
    options?: ReadOptions & { readonly encoding?: E | undefined },
  ): Promise<{ data: Decoded[E]; stat: Stat }> {
    const znode = options?.watch === undefined ? plainZnode(this.#namespace, path) : undefined
    if (znode !== undefined) {
      try {
        checkSyncRead(path, znode, options)
        const data = decodeData(path, znode, options?.encoding) as Decoded[E]
        return Promise.resolve({ data, stat: znode.stat })
      } catch (error) {
        return Promise.reject(error)
      }
    }
    return this.#read('getData', path, options, checkReadOptions, (place) =>
      readData<E>(this.#namespace, place, options),
    )
  }

  /** Lists the children in the order in which this replica created them. The order can differ between replicas. */
  getChildren(path: string, options?: ReadOptions): Promise<{ children: string[]; stat: Stat }> {
    return this.#read('getChildren', path, options, checkReadOptions, (place) =>
      readChildren(this.#namespace, place, options),
    )
  }

  /** Evaluates all reads on the same state, at one zxid. Each read has its own result or error. Sets no watch. */
  multiRead<const Reads extends readonly ReadOp[]>(
    reads: Reads,
    options?: RequestOptions,
  ): Promise<ReadResults<Reads>> {
    return this.#request(options, (signal) => {
      const evaluate = multiRead(this.#namespace, reads)
      return this.#namespace.read('multiRead', undefined, evaluate, signal)
    })
  }

  /** Requires READ or ADMIN. Without ADMIN, password hashes are masked. */
  getACL(path: string, options?: RequestOptions): Promise<{ acl: readonly Acl[]; stat: Stat }> {
    return this.#read('getACL', path, options, checkRequestOptions, (place) =>
      readAcl(this.#namespace, place),
    )
  }

  /**
   * Returns the paths of this session's ephemerals that begin with the prefix. The prefix is a plain string: `/a` also
   * finds `/ab`.
   */
  getEphemerals(prefix = '/', options?: RequestOptions): Promise<string[]> {
    return this.#read('getEphemerals', prefix, options, checkRequestOptions, () =>
      readEphemerals(this.#namespace, prefix),
    )
  }

  /** Returns the number of all znodes in the subtree, without its root. Takes time linear in that number. */
  getAllChildrenNumber(path: string, options?: RequestOptions): Promise<number> {
    return this.#read('getAllChildrenNumber', path, options, checkRequestOptions, (place) =>
      countDescendants(this.#namespace, place),
    )
  }

  /** Resolves with `undefined` if the znode itself has no quota. */
  getQuota(path: string, options?: RequestOptions): Promise<Quota | undefined> {
    return this.#request(options, (signal) => {
      const at = this.#namespace.toTreePath(path)
      return this.#namespace.read('getQuota', at, getQuota(this.#namespace, path), signal)
    })
  }

  /** Like `exists`, but reads the state in memory at once, without waiting for this session's unsettled writes. */
  existsSync(path: string, options?: ReadOptions): Stat | null {
    const core = this.#target.core
    if (core.syncRefusal !== undefined) throw refusalError(core.syncRefusal)
    const at = this.#prefix === '' ? path : this.#namespace.toTreePath(path)
    const { tree } = core.localState
    const znode = tree.get(at)
    if (options === undefined && isPlain(tree, at, znode)) return znode.stat
    checkSyncRead(path, znode, options)
    return readStat(this.#namespace, { at, shown: path, auth: core.auth }, options)
  }

  /** Like `getData`, but reads the state in memory at once, without waiting for this session's unsettled writes. */
  getDataSync<E extends Encoding = 'buffer'>(
    path: string,
    options?: ReadOptions & { readonly encoding?: E | undefined },
  ): { data: Decoded[E]; stat: Stat } {
    const core = this.#target.core
    if (core.syncRefusal !== undefined) throw refusalError(core.syncRefusal)
    const at = this.#prefix === '' ? path : this.#namespace.toTreePath(path)
    const { tree } = core.localState
    const znode = tree.get(at)
    checkSyncRead(path, znode, options)
    if (options?.watch === undefined && isPlain(tree, at, znode)) {
      return { data: decodeData(path, znode, options?.encoding) as Decoded[E], stat: znode.stat }
    }
    return readData<E>(this.#namespace, { at, shown: path, auth: core.auth }, options)
  }

  /** Like `getChildren`, but reads the state in memory at once, without waiting for this session's unsettled writes. */
  getChildrenSync(path: string, options?: ReadOptions): { children: string[]; stat: Stat } {
    const core = this.#target.core
    if (core.syncRefusal !== undefined) throw refusalError(core.syncRefusal)
    const at = this.#prefix === '' ? path : this.#namespace.toTreePath(path)
    checkSyncRead(path, core.localState.tree.get(at), options)
    return readChildren(this.#namespace, { at, shown: path, auth: core.auth }, options)
  }

  /**
   * Iterates over all events of the path from now on, in zxid order; with `recursive`, also over those of its subtree.
   * The watch lasts until the loop is left, `removeWatches` removes it, the signal is aborted or the session ends. If
   * the application is so slow that 10,000 events wait, the iterator returns them and then throws `OVERLOADED`.
   */
  watch(path: string, options?: WatchOptions): AsyncIterableIterator<WatchEvent, undefined> {
    return iterateEvents(this.#namespace, path, options)
  }

  /**
   * The watch is registered before the call returns. Adding the same listener in the same mode again changes nothing.
   */
  addWatch(path: string, mode: WatchMode, listener: WatchListener): Promise<void> {
    return settled(() => addWatch(this.#namespace, path, mode, listener))
  }

  /**
   * Removes the watches of that type on the path: all of them, or those of one listener. Only watches that were set
   * through this session object count. Before the call returns, each listener gets an event (`DataWatchRemoved`,
   * `ChildWatchRemoved`, `PersistentWatchRemoved`). Iterators end after that event. Rejects with `NO_WATCHER` if there
   * was no such watch.
   */
  removeWatches(
    path: string,
    listener?: WatchListener,
    options?: RemoveWatchesOptions,
  ): Promise<void> {
    return settled(() => removeWatches(this.#namespace, path, listener, options))
  }

  #submit<T>(
    options: RequestOptions | undefined,
    body: () => SubmittedBody,
    convert: (result: OutcomeResult) => T,
  ): Promise<T> {
    return this.#request(options, (signal) => this.#namespace.submit(body(), signal, convert))
  }

  #request<T>(
    options: RequestOptions | undefined,
    send: (signal: AbortSignal | undefined) => Promise<T>,
  ): Promise<T> {
    return attempt(() => {
      checkRequestOptions(options)
      return send(options?.signal)
    })
  }

  /** Like `#request`, for a call that sends several requests. */
  #inSteps(
    options: RequestOptions | undefined,
    send: (signal: AbortSignal | undefined) => Promise<void>,
  ): Promise<void> {
    return this.#request(options, (signal) => handledOnAbort(send(signal), signal))
  }

  #read<T>(
    operation: string,
    path: string,
    options: ReadOptions | undefined,
    check: (options: ReadOptions | undefined) => void,
    evaluate: (place: ReadTarget) => T,
  ): Promise<T> {
    return attempt(() => {
      const place = placeOf(this.#namespace, path)
      check(options)
      return this.#namespace.read(operation, place.at, () => evaluate(place), options?.signal)
    })
  }

  /** Returns the object with this one's namespace for another session of the chain. */
  #like(target: SessionTarget): Session {
    const { prefix, isPatient } = this.#namespace
    const known = prefix === '' && !isPatient ? wholes.get(target) : this.#alike
    if (known !== undefined && known.#target === target) return known
    this.#alike = new Session(new Namespace(target, prefix, isPatient), this.replica)
    return this.#alike
  }

  #listeners(name: keyof SessionEvents): Listeners<SessionEvents> {
    return name === 'watch' ? this.#namespace.listeners : this.#target.listeners
  }
}

Object.defineProperty(Session.prototype, MARK, { value: true })
