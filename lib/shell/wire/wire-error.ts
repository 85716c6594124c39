/** The error class of this folder, for bytes from outside that are not a valid message. */

/**
 * Thrown for bytes that do not decode to a valid value. Their sender has broken the protocol; this
 * process has no defect.
 */
export class WireError extends Error {
  override readonly name = 'WireError'
}
