/** What run.ts and its workers agree on: the data, the orders and the messages. */

export const WORKERS = 3
/** The name of the large queue or store. */
export const LARGE = 'large'
/** One job in this many has an id. */
export const ID_EVERY = 10

export const keyOf = (n: number): string => `customer-${n}`
/** About 100 bytes of JSON. */
export const valueOf = (n: number): { n: number; text: string } => ({
  n,
  text: `${n} `.repeat(80).slice(0, 80),
})

export type Order = 'fill' | 'lookUp' | 'read'

export type Message =
  | { readonly kind: 'answer'; readonly value?: unknown; readonly error?: string }
  | { readonly kind: 'call'; readonly name: string; readonly tookMs: number }
  | { readonly kind: 'seen'; readonly numbers: readonly number[] }
  | { readonly kind: 'fault' | 'wait'; readonly text: string }
  | { readonly kind: 'leads' }
