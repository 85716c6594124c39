/**
 * Shows the workers of `open` to the command, the console and the metrics
 * (../stored/worker-format.ts).
 *
 * No job depends on that, so it must take nothing from the program. A worker is hidden while it
 * could use the space of items or locks, or would reveal a name that an ACL hides. A program with a
 * queue for each user shows only some workers.
 *
 * No watch reports a new ACL or the size of the state, so a session reads them at intervals: a
 * replica in its own tree, and a client, which must ask its server, rarely. A session writes only
 * after a change, because even a refused write is a txn.
 */
import { onAbort } from '../../../app/api/abort.js'
import { withoutContext } from '../../../app/api/caller-context.js'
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
import { workersFolderOf } from '../stored/worker-format.js'

/** The most workers that one session shows. The metrics name as many queues. */
const WORKERS_MAX = 100
/** While the tree uses more than this share of its size limit, no further worker is shown. */
const STATE_SHARE = 0.75
/** The ancestors that all workers' folders share. */
const FOLDERS = [WORKERS_PATH, parentOf(WORKERS_PATH)]
/** No ACL can keep these paths a secret. */
const KNOWN_PATHS = ['/', '/queues']
const CHECK_MS = 2000
/** A client reviews its workers this often while nothing else changes. */
const CLIENT_REVIEW_MS = 60_000

/** The paths are of the whole tree. */
interface Worker {
  readonly path: string
  /** The parent of the worker's queue. */
  readonly parent: string
  readonly signal: AbortSignal
  /** True if the znode may exist. */
  isShown: boolean
  /** The conditions under which the znode was last refused. Only a lack of space sets `space`. */
  refusal?: { readonly acls: string; readonly space: Space | undefined } | undefined
}

interface Space {
  /** The limits of the quotas above the workers' folders, as a text to compare. */
  readonly limits: string
  /** The number of znodes in the quota or, without a quota, in the tree. 0 if an ACL hides it. */
  readonly znodes: number
}

function hasGrown(before: Space | undefined, now: Space): boolean {
  return before !== undefined && (now.limits !== before.limits || now.znodes < before.znodes)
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
  /** When a client must read the ACLs again. */
  #reviewAt = -Infinity
  #wasTight = false
  /** The space at the last review, if a worker waits for more. */
  #tooLittle: Space | undefined
  #wake: (() => void) | undefined

  constructor(session: Coordinator) {
    this.#session = session
  }

  add(worker: Worker): void {
    this.#workers.add(worker)
    const onChange = (): void => {
      this.#reviewAt = -Infinity
      if (this.#workers.size > WORKERS_MAX && !worker.isShown) return
      this.#hasChanged = true
      this.#wake?.()
    }
    onAbort(worker.signal, onChange)
    onChange()
    if (!this.#isRunning)
      void withoutContext(() => this.#run().catch(ignoring('show workers', INTERRUPTED)))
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
        await this.#check().catch((error: unknown) => {
          if (isOneOf(error, INTERRUPTED)) this.#reviewAt = -Infinity
          else ignore(error, 'review the shown workers')
        })
      for (const worker of this.#workers)
        if (worker.signal.aborted && !worker.isShown) this.#workers.delete(worker)
      if (this.#workers.size === 0) break
      const options = { wakers: [waker], timeoutMs: CHECK_MS }
      await waitFor(session, () => this.#hasChanged || undefined, options)
    }
    this.#isRunning = false
  }

  /** Between its reviews, a client asks its server only if a worker waits for space. */
  async #check(): Promise<void> {
    const session = this.#session
    const limits = new Limits(session)
    const isTight = isStateAbove(session, STATE_SHARE)
    const isDue =
      session.hasWholeTree ||
      session.clock.mono() >= this.#reviewAt ||
      isTight !== this.#wasTight ||
      (this.#tooLittle !== undefined && hasGrown(this.#tooLittle, await limits.space()))
    if (!isDue) return
    this.#reviewAt = session.clock.mono() + CLIENT_REVIEW_MS
    this.#wasTight = isTight
    this.#tooLittle = undefined
    await this.#review(limits, isTight ? 0 : WORKERS_MAX)
  }

  /** @param max No further worker is shown beyond this number. */
  async #review(limits: Limits, max: number): Promise<void> {
    const workers = [...this.#workers]
    const mayShow = async ({ signal, parent }: Worker): Promise<boolean> =>
      !signal.aborted && (await limits.mayAnybodyList(parent))
    const shown = workers.filter(({ isShown }) => isShown)
    await Promise.all(shown.map(async (worker) => (await mayShow(worker)) || this.#hide(worker)))
    const free = max - shown.filter(({ isShown }) => isShown).length
    const next: Worker[] = []
    for (const worker of workers)
      if (next.length < free && !worker.isShown && (await mayShow(worker))) next.push(worker)
    if (next.length === 0) return
    const [space, acls] = await Promise.all([
      limits.space(),
      Promise.all(next.map(({ path }) => limits.aclsAbove(path))),
    ])
    await Promise.all(next.map((worker, at) => this.#show(worker, acls[at]!, space)))
    if (next.some(({ refusal }) => refusal?.space)) this.#tooLittle = space
  }

  /** Never rejects. */
  async #show(worker: Worker, acls: string, space: Space): Promise<void> {
    const session = this.#session
    const { path, refusal } = worker
    if (refusal?.acls === acls && !hasGrown(refusal.space, space)) return
    worker.isShown = true
    worker.refusal = undefined
    try {
      await withParent(session, parentOf(path), () => session.create(path, '', { ephemeral: true }))
    } catch (error) {
      // An earlier attempt has lost its answer.
      if (codeOf(error) === 'NODE_EXISTS') return
      ignore(error, 'show a worker', 'NO_AUTH', 'QUOTA_EXCEEDED', INTERRUPTED)
      if (isOneOf(error, INTERRUPTED)) {
        this.#reviewAt = -Infinity
        return this.#hide(worker)
      }
      worker.isShown = false
      worker.refusal = { acls, space: codeOf(error) === 'QUOTA_EXCEEDED' ? space : undefined }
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

/** Reads the ACLs and the quotas for one review, each at most once. */
class Limits {
  readonly #session: Coordinator
  readonly #acls = new Map<string, Promise<readonly Acl[]>>()
  #space: Promise<Space> | undefined

  constructor(session: Coordinator) {
    this.#session = session
  }

  /** True if everybody may list the znode, and can find its path. */
  async mayAnybodyList(path: string): Promise<boolean> {
    if (!KNOWN_PATHS.includes(path) && !(await this.mayAnybodyList(parentOf(path)))) return false
    const acl = await this.#aclOf(path)
    return acl.some(({ scheme, perms }) => scheme === 'world' && perms & PERMS.READ)
  }

  /** Resolves with the ACLs that can refuse the znode of a worker, as a text to compare. */
  async aclsAbove(worker: string): Promise<string> {
    const acls = await Promise.all([parentOf(worker), ...FOLDERS].map((path) => this.#aclOf(path)))
    return JSON.stringify(
      acls.map((acl) => acl.map(({ scheme, id, perms }) => [scheme, id, perms])),
    )
  }

  space(): Promise<Space> {
    return (this.#space ??= Promise.all([
      Promise.all(FOLDERS.map((path) => this.#read((session) => session.getQuota(path)))),
      this.#read((session) => session.getAllChildrenNumber('/')).catch(
        ignoring('count the znodes', 'NO_AUTH'),
      ),
    ]).then(([quotas, total]) => ({
      limits: JSON.stringify(quotas.map((quota) => [quota?.hardCount, quota?.hardBytes])),
      znodes: quotas.find((quota) => quota !== undefined)?.used.count ?? total ?? 0,
    })))
  }

  /** A missing znode counts as open, because a recipe would create it so. */
  #aclOf(path: string): Promise<readonly Acl[]> {
    const { hasWholeTree, scope } = this.#session
    if (hasWholeTree) return Promise.resolve(scope.peek(path)?.acl ?? OPEN_ACL)
    const reading =
      this.#acls.get(path) ??
      this.#read((session) => session.getACL(path)).then(
        ({ acl }) => acl,
        (error: unknown) => {
          if (!isOneOf(error, 'NO_NODE', 'NO_AUTH')) throw error
          return codeOf(error) === 'NO_NODE' ? OPEN_ACL : []
        },
      )
    this.#acls.set(path, reading)
    return reading
  }

  /** The program has not asked for these reads, so they stay out of its traces and metrics. */
  #read<T>(read: (session: Coordinator) => Promise<T>): Promise<T> {
    return this.#session.scope.untraced(() => read(this.#session))
  }
}
