/** The differences from the last release that are meant. Empty this list after a release. */
import type { Difference } from './compare.js'

interface Known {
  readonly reason: string
  readonly matches: (difference: Difference) => boolean
}

export const KNOWN: readonly Known[] = [
  {
    reason: 'a callback runs in the context of its own call, and no longer in that of another',
    matches: ({ label, newer }) => label.includes(': context of ') && newer === 'own',
  },
  {
    reason: 'later calls see a job as finished, as in 0.3.0',
    matches: ({ label, newer }) => label.endsWith('sees each job as finished') && newer === true,
  },
  {
    reason: 'the id and the key of an item can be assigned, as in 0.3.0',
    matches: ({ label, newer }) => label.endsWith('assignment of item.id') && newer === true,
  },
  {
    reason: 'an invalid stored value is reported once, as in 0.3.0',
    matches: ({ label, newer }) => label.endsWith('reports of the invalid value') && newer === 1,
  },
  {
    reason: 'update accepts a function that changes its argument, which threw a TypeError',
    matches: ({ label, older }) =>
      label.endsWith('(changing its argument)') && older === 'rejects with TypeError',
  },
]

export function reasonFor(difference: Difference): string | undefined {
  return KNOWN.find(({ matches }) => matches(difference))?.reason
}
