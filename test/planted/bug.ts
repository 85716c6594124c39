/** The format of a planted bug. */
import type { Budget } from '../simulation/explore/row.js'
import type { Case } from '../simulation/failover/simulation.js'
import type { Need } from '../simulation/sim/selection.js'
import type { Invariant } from '../simulation/supervisor/invariants.js'

export interface Bug {
  readonly name: string
  /** The mistake, in one sentence. */
  readonly description: string
  /** Further edits may disable a second safeguard, or an assertion that would fail first. */
  readonly edits: readonly Edit[]
  /** Each of them must fail. */
  readonly checks: readonly Check[]
}

/**
 * Replaces a text that occurs once in a compiled file below `dist/lib`. A space in `from` matches
 * any white space.
 */
export type Edit = readonly [file: string, from: string, to: string]

export type Check =
  /** An `expect` of the golden script must fail. A different trace is not enough. */
  | { readonly kind: 'script'; readonly name: string }
  | { readonly kind: 'explorer'; readonly space: string; readonly budget: Partial<Budget> }
  /** A test of that file must fail. The name is relative to `test/`, without `.test.ts`. */
  | { readonly kind: 'test'; readonly name: string }
  | SeededCheck

/** `seed` is the one that is known to catch the bug. Write 1 for a new bug. */
export type SeededCheck = { readonly seed: number } & (
  | { readonly kind: 'simulator'; readonly needs?: readonly Need[] }
  | { readonly kind: 'failover'; readonly given: Partial<Case> }
  | { readonly kind: 'platform' }
  | { readonly kind: 'supervisor'; readonly invariant: Invariant }
  | { readonly kind: 'recipe'; readonly name: string }
)
