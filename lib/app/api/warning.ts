/** Reports something that no promise or listener of the application would learn of. */
export function warn(message: string): void {
  process.emitWarning(message, { type: 'VivariumWarning' })
}
