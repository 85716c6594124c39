/**
 * Shows the workers of `open` to the command, the console and the metrics
 * (../znodes/worker-format.ts).
 *
 * No job depends on that, so it must take nothing from the program. A worker is hidden while it
 * could use the space of items or locks, or would reveal a name that an ACL hides. A program with a
 * queue for each user shows only some workers.
 *
 * No watch reports a new ACL or the size of the state, so a session reads them at intervals. It
 * writes only after a change, because even a refused write is a txn.
 */
import { onAbort } from '../../../app/api/abort.js'
import { INTERRUPTED, ignore, ignoring, isOneOf } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { codeOf } from '../../../core/base/kind.js'
import { OPEN_ACL, PERMS } from '../../../core/protocol/acl.js'
import type { Acl } from '../../../core/protocol/acl.js'
import { parentOf } from '../../../core/protocol/path.js'
import { WORKERS_PATH } from '../../../core/protocol/workers-path.js'
import { isStateAbove } from '../../common/budgets.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { withParent } from '../../common/parents.js'
import { waitFor } from '../../common/wait-for.js'
import { workersFolderOf } from '../znodes/worker-format.js'

/** The most workers that one session shows. The metrics name as many queues. */
const WORKERS_MAX = 100
/** While the tree uses more than this share of its size limit, no further worker is shown. */
const STATE_SHARE = 0.75
const REVIEW_MS = 2000

/** The paths are of the whole tree. */
interface Worker {
  readonly path: string
  /** The parent of the worker's queue. */
  readonly parent: string
  readonly signal: AbortSignal
  /** True if the znode may exist. */
  isShown: boolean
  /** The conditions under which the znode was last refused. */
  refusal?: Conditions | undefined
}

/** What decides whether the server accepts the znode of a worker. */
interface Conditions {
  /** The ACLs and the quotas' limits above that znode, as a text to compare. */
  readonly rules: string
  /** The number of znodes in the quota or, without a quota, in the tree. */
  readonly znodes: number
}

/**
 * Shows a worker whenever that is possible, until the signal is aborted.
 *
 * @param session A session that does not resume.
 */
export function showPresence(session: Coordinator, queue: string, signal: AbortSignal): void {
  session.context.of(Roster, session.whole).add({
    path: `${workersFolderOf(session, queue)}/${session.uniqueId().join('-')}`,
    parent: parentOf(session.scope.toTreePath(queue)),
    signal,
    isShown: false,
  })
}

/** The workers of one session. Those that have started first are shown first. */
class Roster {
  readonly #session: Coordinator
  readonly #workers = new Set<Worker>()
  #isRunning = false
  #hasChanged = false
  #wake: (() => void) | undefined

  constructor(session: Coordinator) {
    this.#session = session
  }

  add(worker: Worker): void {
    this.#workers.add(worker)
    const onChange = (): void => {
      if (this.#workers.size > WORKERS_MAX && !worker.isShown) return
      this.#hasChanged = true
      this.#wake?.()
    }
    onAbort(worker.signal, onChange)
    if (this.#isRunning) onChange()
    else this.#run().catch(ignoring('show workers', INTERRUPTED))
  }

  /** Ends after the last worker, or rejects at the end of the session. */
  async #run(): Promise<void> {
    const session = this.#session
    const waker = (wake: () => void): (() => void) => {
      this.#wake = wake
      return () => (this.#wake = undefined)
    }
    this.#isRunning = true
    for (;;) {
      this.#hasChanged = false
      // Without a leader, a write would hold back the session's later reads.
      if (session.state === 'connected')
        await this.#review().catch(ignoring('review the shown workers', INTERRUPTED))
      for (const worker of this.#workers)
        if (worker.signal.aborted && !worker.isShown) this.#workers.delete(worker)
      if (this.#workers.size === 0) break
      const options = { wakers: [waker], timeoutMs: REVIEW_MS }
      await waitFor(session, () => this.#hasChanged || undefined, options)
    }
    this.#isRunning = false
  }

  async #review(): Promise<void> {
    const workers = [...this.#workers]
    const limits = new Limits(this.#session)
    const parents = [...new Set(workers.map(({ parent }) => parent))]
    const arePublic = await Promise.all(parents.map((parent) => limits.mayAnybodyList(parent)))
    const publicParents = new Set(parents.filter((_, at) => arePublic[at]))
    const mayShow = ({ signal, parent }: Worker): boolean =>
      !signal.aborted && publicParents.has(parent)
    const unwanted = workers.filter((worker) => worker.isShown && !mayShow(worker))
    await Promise.all(unwanted.map((worker) => this.#hide(worker)))
    if (isStateAbove(this.#session, STATE_SHARE)) return
    const free = WORKERS_MAX - workers.filter(({ isShown }) => isShown).length
    const next = workers.filter((worker) => !worker.isShown && mayShow(worker)).slice(0, free)
    const conditions = await Promise.all(next.map(({ path }) => limits.conditionsOf(path)))
    await Promise.all(next.map((worker, at) => this.#show(worker, conditions[at]!)))
  }

  /** Never rejects. */
  async #show(worker: Worker, now: Conditions): Promise<void> {
    const session = this.#session
    const { path, refusal } = worker
    if (refusal?.rules === now.rules && refusal.znodes <= now.znodes) return
    worker.isShown = true
    worker.refusal = undefined
    try {
      await withParent(session, parentOf(path), () => session.create(path, '', { ephemeral: true }))
    } catch (error) {
      // An earlier attempt has lost its answer.
      if (codeOf(error) === 'NODE_EXISTS') return
      ignore(error, 'show a worker', 'NO_AUTH', 'QUOTA_EXCEEDED', INTERRUPTED)
      if (isOneOf(error, INTERRUPTED)) return this.#hide(worker)
      worker.isShown = false
      // Free space does not end a refusal by an ACL.
      worker.refusal = codeOf(error) === 'QUOTA_EXCEEDED' ? now : { ...now, znodes: 0 }
    }
  }

  /** Never rejects. */
  async #hide(worker: Worker): Promise<void> {
    worker.isShown = false
    try {
      await deleteOwn(this.#session, worker.path)
      // The folder has the queue's name, and the leader would keep it for a while.
      if (!worker.signal.aborted) await this.#session.delete(parentOf(worker.path))
    } catch (error) {
      ignore(error, 'hide a worker', 'NOT_EMPTY', 'NO_NODE', 'NO_AUTH', INTERRUPTED)
    }
  }
}

/** Reads the ACLs and the quotas for one review. */
class Limits {
  readonly #session: Coordinator
  readonly #acls = new Map<string, Promise<readonly Acl[]>>()

  constructor(session: Coordinator) {
    this.#session = session
  }

  /** True if everybody may list the znode and all its ancestors. */
  async mayAnybodyList(path: string): Promise<boolean> {
    const [acl, isAbovePublic] = await Promise.all([
      this.#aclOf(path),
      path === '/' || this.mayAnybodyList(parentOf(path)),
    ])
    return (
      isAbovePublic && acl.some(({ scheme, perms }) => scheme === 'world' && perms & PERMS.READ)
    )
  }

  async conditionsOf(worker: string): Promise<Conditions> {
    const paths = [parentOf(worker), WORKERS_PATH, parentOf(WORKERS_PATH)]
    const [acls, quotas, total] = await Promise.all([
      Promise.all(paths.map((path) => this.#aclOf(path))),
      Promise.all(paths.map((path) => this.#session.getQuota(path))),
      this.#session.getAllChildrenNumber('/'),
    ])
    const rules = JSON.stringify([
      acls.map((acl) => acl.map(({ scheme, id, perms }) => [scheme, id, perms])),
      quotas.map((quota) => [quota?.hardCount, quota?.hardBytes]),
    ])
    return { rules, znodes: quotas.find((quota) => quota !== undefined)?.used.count ?? total }
  }

  /** A missing znode counts as open, because a recipe would create it so. */
  #aclOf(path: string): Promise<readonly Acl[]> {
    const reading =
      this.#acls.get(path) ??
      this.#session.getACL(path).then(
        ({ acl }) => acl,
        (error: unknown) => {
          if (!isOneOf(error, 'NO_NODE', 'NO_AUTH')) throw error
          return codeOf(error) === 'NO_NODE' ? OPEN_ACL : []
        },
      )
    this.#acls.set(path, reading)
    return reading
  }
}
