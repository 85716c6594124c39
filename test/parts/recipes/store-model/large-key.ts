/** Stores the numbers of one key as long texts, which a small limit for requests puts in chunks. */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'

export const LARGE_KEY = 'large'
const TEXT_LENGTH = 7000

export function limitRequests(session: Coordinator): void {
  Object.assign(session.origin, { requestBytesMax: 5000 })
}

export function storedOf(key: string, value: number): number | string {
  return key === LARGE_KEY ? ''.padEnd(TEXT_LENGTH, `${value} `) : value
}

/** @returns `NaN`, which no call has written, unless the text is whole. */
export function numberOf<T>(stored: string | T): number | T {
  if (typeof stored !== 'string') return stored
  const value = Number.parseInt(stored)
  return stored === storedOf(LARGE_KEY, value) ? value : NaN
}
