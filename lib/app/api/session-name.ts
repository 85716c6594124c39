/** How the debug log names a session. */
import type { AnySessionId } from '../../core/protocol/stat.js'

export function sessionName(id: AnySessionId): string {
  return id === 0 ? 'a new session' : `session 0x${BigInt.asUintN(64, BigInt(id)).toString(16)}`
}
