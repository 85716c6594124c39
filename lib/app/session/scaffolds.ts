/**
 * A scaffold is a parent that a recipe has created, and that the leader deletes when it is empty. The application may
 * rely on such a znode without knowing who created it. So it is kept once the application creates it too, or creates a
 * child in it. Setting its ACL again marks it as kept, and fires no watch.
 */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Outcome, RequestBody } from '../../core/protocol/request.js'
import { KEPT, SCAFFOLD } from '../../core/protocol/retention.js'
import { retentionOf } from '../../core/tree/leader/expired.js'
import type { Namespace } from './namespace.js'

/** Keeps the scaffolds that a settled request shows to be wanted. */
export function keepWanted(namespace: Namespace, body: RequestBody, outcome: Outcome): void {
  if (namespace.core.localState.tree.retained.size === 0) return
  if (outcome.kind === 'error') {
    if (outcome.code !== 'NODE_EXISTS' || body.kind !== 'create') return
    if (!body.ephemeral && (body.retention ?? KEPT) === KEPT) void keep(namespace, body.path)
    return
  }
  // Recipes send all their requests patiently, and their own znodes must not keep a scaffold.
  if (namespace.isPatient) return
  for (const operation of body.kind === 'multi' ? body.operations : [body]) {
    if (operation.kind === 'create') void keep(namespace, parentOf(operation.path))
  }
}

/**
 * Keeps the znode at that path of the whole tree, if it is a scaffold. Never rejects.
 *
 * @returns false if the znode is gone.
 */
export function keep(namespace: Namespace, path: string): boolean | Promise<boolean> {
  const znode = namespace.core.localState.tree.get(path)
  if (znode?.retention !== SCAFFOLD || retentionOf(znode) === KEPT) return znode !== undefined
  const body = { kind: 'setAcl', path, acl: znode.acl, version: 0 } as const
  // BAD_VERSION means that another request has kept it.
  return namespace
    .submit(body, undefined, () => true)
    .catch((error: unknown) => codeOf(error) !== 'NO_NODE')
}
