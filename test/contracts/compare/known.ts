/** The differences from the last release that are meant. Empty this list after a release. */
import type { Difference } from './compare.js'

interface Known {
  readonly reason: string
  readonly matches: (difference: Difference) => boolean
}

export const KNOWN: readonly Known[] = [
  {
    reason:
      'a read of a store or a watched znode is delivered before the event and the result of a later write',
    matches: ({ label, newer }) => /^(store|znode)Order.*read, write/.test(label) && newer !== true,
  },
  {
    reason:
      "`ready` of a Config reads a watched znode, so it resolves before a later write's event",
    matches: ({ label }) => /^configOrder.*order of.*read, write/.test(label),
  },
]

export function reasonFor(difference: Difference): string | undefined {
  return KNOWN.find(({ matches }) => matches(difference))?.reason
}
