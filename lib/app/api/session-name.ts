/** How the debug log names a session: in decimal, like the console and the names of znodes. */
import type { AnySessionId } from '../../core/protocol/stat.js'

export function sessionName(id: AnySessionId): string {
  return id === 0 ? 'a new session' : `session ${id}`
}
