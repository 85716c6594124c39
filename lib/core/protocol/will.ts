/**
 * A *will* is a suffix of an ephemeral's data. It asks for a trace of the ephemeral if its session
 * ends other than by `close`: an empty persistent znode `<name>@<session>`, in a sibling of the
 * ephemeral's parent. A missing sibling is created as an implicit parent. Only the stored locks of
 * jobs have wills, whose traces count crashes. core/tree/leader/wills.ts executes them.
 */
import { joinPath, nameOf, parentOf } from './path.js'
import type { SessionId } from './request.js'

const MARK = '\0vivarium-will:'
/** Data with a will is at most this long, so the leader need not read larger ephemerals. */
export const WILL_BYTES_MAX = 64

/** The path that the will in the ephemeral's data asks for; `undefined` if it has none. */
export function pathOfWill(path: string, data: Uint8Array, owner: SessionId): string | undefined {
  const folder = String.fromCharCode(...data).split(MARK)[1]
  if (folder === undefined || !/^[a-z]+$/.test(folder)) return undefined
  return joinPath(joinPath(parentOf(parentOf(path)), folder), `${nameOf(path)}@${owner}`)
}
