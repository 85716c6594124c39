/** Decides which paths the console and the metrics may show. */
import { Session } from '../app/session/session.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { viewOf } from '../app/view/gateway-sessions.js'
import { Visibility } from '../app/view/visibility.js'

/** @param from The argument of `admin`. Anything but a session has no identities. */
export function visibilityFor(from: { readonly replica: ReplicaHandle }): Visibility {
  const tree = viewOf(from.replica)?.localState.tree ?? new Map<string, never>()
  if (!(from instanceof Session)) return new Visibility(tree, [])
  return new Visibility(tree, from.scope.auth, from.scope.toTreePath('/'))
}
