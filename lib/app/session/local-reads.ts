/**
 * Synchronous reads for which a missing znode is no error. On a client they need a mirror
 * (mirror.ts).
 */
import type { AnySessionId, Stat } from '../../core/protocol/stat.js'
import { ignore, SESSION_ENDED } from '../api/ignored-errors.js'
import type { Coordinator } from './coordinator.js'
import type { Znode } from './calls/tree-access.js'

/** Returns `null` if the znode does not exist, and `undefined` if the local state cannot tell. */
export function peekStat(
  session: Coordinator,
  path: string,
): Stat<AnySessionId> | null | undefined {
  try {
    return session.local.existsSync(path)
  } catch (error) {
    ignore(error, 'read a local stat', 'CONNECTION_LOSS', 'NO_AUTH', 'UNIMPLEMENTED', SESSION_ENDED)
    return undefined
  }
}

/**
 * False only if the local state shows that the znode created at `czxid` is gone, or was replaced by
 * another.
 */
export function isThere(session: Coordinator, path: string, czxid: number): boolean {
  const stat = peekStat(session, path)
  return stat === undefined || stat?.czxid === czxid
}

/** Returns the names of the children; none if the znode does not exist. */
export function childrenOf({ local }: Coordinator, path: string): readonly string[] {
  return local.existsSync(path) === null ? [] : local.getChildrenSync(path).children
}

/** Returns `undefined` if the znode does not exist. */
export function textOf({ local }: Coordinator, path: string): Znode<string> | undefined {
  return local.existsSync(path) === null ? undefined : local.getDataSync(path, { encoding: 'utf8' })
}
