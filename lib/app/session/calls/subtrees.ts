/**
 * Creates a znode with its missing ancestors, and deletes a znode with its subtree. Neither is
 * atomic: each znode has its own request, so other sessions may see a partial result.
 */
import { throwIfAborted } from '../../api/abort.js'
import { parentOf } from '../../../core/protocol/path.js'
import type { CreateOperation } from '../../../core/protocol/request.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { isSystemPath } from '../../../core/tree/system-nodes.js'
import { badArguments } from '../../api/arguments.js'
import type { CreateOpOptions } from '../../api/op.js'
import { created, nothing } from '../../api/outcome.js'
import { bottomUp } from '../state/permitted-reads.js'
import { refusalError } from '../../api/refusal.js'
import { createBody } from '../../api/request-body.js'
import type { Namespace } from './namespace.js'

/**
 * What a session knows about the tree without sending a request. A replica looks into its tree; a
 * client knows nothing.
 */
export interface TreeHints {
  /** True if the znode probably exists. */
  has(namespace: Namespace, path: string): boolean
  /**
   * Makes an existing znode persistent if it is an implicit parent (`Namespace.onSettled`). Returns
   * false if the znode is gone.
   */
  keep(namespace: Namespace, path: string): boolean | Promise<boolean>
}

const LOCAL_TREE: TreeHints = {
  has: ({ core }, path) => core.localState.tree.get(path) !== undefined,
  keep: (namespace, path) => namespace.keep(path),
}

/**
 * Sends all creates at once, in order. Other sessions may change the same znodes in between.
 *
 * @returns The actual path. The arguments are checked and copied before the call returns.
 */
export async function createPath(
  namespace: Namespace,
  path: string,
  data: unknown,
  options: CreateOpOptions | undefined,
  signal: AbortSignal | undefined,
  hints: TreeHints = LOCAL_TREE,
): Promise<string> {
  const body = createBody(namespace, path, data, options)
  const mayExist = !body.ephemeral && !body.sequential
  for (;;) {
    const missing = missingAncestors(namespace, body.path, hints)
    const all = [...missing.map((ancestor) => ancestorBody(body, ancestor)), body]
    const settled = await Promise.allSettled(
      all.map((create) => namespace.submit(create, signal, created(namespace))),
    )
    const last = settled.at(-1)
    if (last?.status === 'fulfilled') return last.value
    const error: unknown = last?.reason
    if (mayExist && hasCode(error, 'NODE_EXISTS')) {
      // The znode may be an implicit parent that the leader is about to delete.
      if (await hints.keep(namespace, body.path)) return namespace.toClientPath(body.path)
      continue
    }
    if (!hasCode(error, 'NO_NODE')) throw error
    // A namespace creates nothing above its root. If the parent of the root is missing, each
    // attempt would fail.
    const first = reasonOf(settled[0])
    if (all[0]?.path === namespace.prefix && hasCode(first, 'NO_NODE')) throw first
    for (const one of settled) {
      const reason = reasonOf(one)
      if (reason === undefined || hasCode(reason, 'NODE_EXISTS') || hasCode(reason, 'NO_NODE'))
        continue
      throw reason
    }
    // The create failed because an ancestor was deleted, and this replica did not know that when it
    // computed `missing`. The replica has applied the deletion by now, so the next attempt creates
    // the ancestor.
  }
}

/**
 * Returns the ancestors of `path` that are missing in the local tree, from the top down. The local
 * tree may be stale, so the caller must expect NODE_EXISTS or NO_NODE when it creates them.
 */
function missingAncestors(namespace: Namespace, path: string, hints: TreeHints): string[] {
  const missing: string[] = []
  for (let ancestor = path; ancestor !== namespace.prefix && ancestor !== '/';) {
    ancestor = parentOf(ancestor)
    if (ancestor === '/' || hints.has(namespace, ancestor)) break
    missing.unshift(ancestor)
  }
  return missing
}

function ancestorBody({ acl }: CreateOperation, path: string): CreateOperation {
  return { kind: 'create', path, data: undefined, ephemeral: false, sequential: false, acl }
}

function reasonOf(settled: PromiseSettledResult<string> | undefined): unknown {
  return settled?.status === 'rejected' ? settled.reason : undefined
}

/** The number of deletions that are sent at once. */
const BATCH_MAX = 1000

/** Returns the path in the whole tree. Throws for a system znode. */
export function deletableRoot(namespace: Namespace, path: string): string {
  const root = namespace.toTreePath(path)
  if (isSystemPath(root)) throw badArguments(`${path} is a system znode and cannot be deleted`)
  return root
}

/** Deletes children before their parents, in batches. */
export async function deleteRecursive(
  namespace: Namespace,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const root = deletableRoot(namespace, path)
  let hasStarted = false
  for (;;) {
    const { core } = namespace
    // The list of znodes comes from the state in memory, even without a leader. If that state is
    // stale, a deletion fails with NOT_EMPTY or NO_NODE.
    if (core.syncRefusal !== undefined) throw refusalError(core.syncRefusal)
    const found = bottomUp(core.localState.tree, root, core.auth, BATCH_MAX, namespace)
    if (found.length > 0) hasStarted = true
    const paths = found.length > 0 ? found : [root]
    const reasons = await deleteAll(namespace, paths, signal)
    const last = reasons.at(-1)
    if (paths.at(-1) === root && (last === undefined || (hasStarted && hasCode(last, 'NO_NODE'))))
      return
    throwIfAborted(signal)
    for (const reason of reasons) {
      const isRace = hasCode(reason, 'NOT_EMPTY') || (hasStarted && hasCode(reason, 'NO_NODE'))
      if (reason !== undefined && !isRace) throw reason
      // Another session has changed the subtree. This replica has applied that change by now, so
      // the next call of `bottomUp` sees the change.
      hasStarted = true
    }
  }
}

/** The errors of the deletions; `undefined` for each that succeeded. */
export async function deleteAll(
  namespace: Namespace,
  paths: readonly string[],
  signal: AbortSignal | undefined,
): Promise<unknown[]> {
  const settled = await Promise.allSettled(
    paths.map((path) => namespace.submit({ kind: 'delete', path, version: -1 }, signal, nothing)),
  )
  return settled.map((one): unknown => (one.status === 'rejected' ? one.reason : undefined))
}

function hasCode(error: unknown, code: ZooKeeperError['code']): boolean {
  return error instanceof ZooKeeperError && error.code === code
}
