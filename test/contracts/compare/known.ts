/** The differences from the last release that are meant. Empty this list after a release. */
import type { Difference } from './compare.js'

interface Known {
  readonly reason: string
  readonly matches: (difference: Difference) => boolean
}

export const KNOWN: readonly Known[] = []

export function reasonFor(difference: Difference): string | undefined {
  return KNOWN.find(({ matches }) => matches(difference))?.reason
}
