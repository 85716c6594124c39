/** Errors in received bytes. Jute is ZooKeeper's encoding of messages. */

export type JuteErrorCode =
  /** The frame ends before its record does. */
  | 'TRUNCATED'
  /** The record ends before its frame does. */
  | 'TRAILING_BYTES'
  /** A length or count that is negative or more than the frame can hold. */
  | 'BAD_LENGTH'
  /** A frame longer than is allowed. */
  | 'FRAME_TOO_LARGE'
  /** A value that its field cannot have. */
  | 'BAD_VALUE'

/**
 * Thrown for malformed input. The connection that sent the input must be closed. Nothing else is
 * affected.
 */
export class JuteError extends Error {
  override readonly name = 'JuteError'
  readonly code: JuteErrorCode

  constructor(code: JuteErrorCode, message: string) {
    super(message)
    this.code = code
  }
}
