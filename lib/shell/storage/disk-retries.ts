/** How long to wait for a disk that fails temporarily. */
import { sleep } from '../time/sleep.js'

/** The pauses before each further attempt, ms. */
export const PAUSES_MS = [10, 100, 500] as const

/**
 * Thrown if the disk returned incomplete or inconsistent data. Has the code `EIO`, like any failed
 * read.
 */
export class ReadError extends Error {
  override readonly name = 'ReadError'
  readonly code = 'EIO'
}

/**
 * Reads data that was checked and valid a moment ago. So if reading fails now, the disk must be the
 * reason, and another attempt follows after each pause.
 *
 * @throws ReadError if the last attempt fails too.
 */
export function retryRead<T>(read: () => T): T {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return read()
    } catch (error) {
      const pauseMs = PAUSES_MS[attempt]
      if (pauseMs === undefined) throw new ReadError((error as Error).message, { cause: error })
      sleep(pauseMs)
    }
  }
}
