/** Finds the token that the handler asks for. */
import { explain } from '../core/base/explanation.js'
import { ensureToken } from '../app/tools/token-file.js'
import { warnOnce } from '../app/api/warning.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { directoryOf } from '../app/tools/backup.js'

/** Returns the present token; `undefined` if there is none, so that nobody is authorized. */
export type Token = () => string | undefined

/**
 * Returns the token of the replica's directory, and creates it at once. The file is read for each
 * request, so all processes agree after it was replaced, and a failure is not remembered.
 */
export function directoryTokenOf(replica: ReplicaHandle): Token {
  const dir = directoryOf(replica)
  const token: Token = () => {
    try {
      return dir && ensureToken(dir.current())
    } catch (error) {
      // The health checks must work even on a full disk.
      warnOnce(`the console refuses all requests, because it has no token: ${explain(error)}`)
      return undefined
    }
  }
  token()
  return token
}
