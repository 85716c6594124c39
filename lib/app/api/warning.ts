/** Reports something that no promise or listener of the application would learn of. */
import { escaped } from '../../core/base/brief.js'
export function warn(message: string): void {
  process.emitWarning(escaped(message), { type: 'VivariumWarning' })
}
