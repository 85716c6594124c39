/**
 * The reference model of `shared.store`: what the manual says that a write does, and which calls a
 * read must and must not see. It imports nothing from the library.
 */

export type Consistency = 'linearizable' | 'local'

export interface Row {
  readonly value: number
  readonly expiresAt: number
}

export type State = ReadonlyMap<string, Row>

/** The key of `clear` and of `entries`. */
export const ALL_KEYS = ''

export interface Write {
  /** An `update` makes one write for each run of its function. */
  readonly kind: 'set' | 'add' | 'update' | 'touch' | 'delete' | 'clear'
  readonly key: string
  readonly value?: number
  readonly ttl?: number | undefined
  /**
   * The value that the key must have, or `null` if it must be absent. No value occurs twice, so a
   * value stands for its version.
   */
  readonly ifValue?: number | null | undefined
}

export interface Read {
  /** `change` is the argument that the function of an `update` gets. */
  readonly kind: 'get' | 'entries' | 'change'
  readonly key: string
  readonly consistency: Consistency
}

/** Returns the state after a write at that time of the leader, and the write's result. */
export function apply(before: State, write: Write, time: number): [State, unknown] {
  const { kind, key, value = 0, ttl = Infinity, ifValue } = write
  const state = new Map([...before].filter(([, { expiresAt }]) => expiresAt > time))
  const row = state.get(key)
  if (ifValue !== undefined && ifValue !== (row?.value ?? null)) return [state, false]
  const restarted = time + ttl
  const kept = row?.expiresAt ?? restarted
  switch (kind) {
    case 'set':
      return [state.set(key, { value, expiresAt: restarted }), true]
    case 'update':
      return [state.set(key, { value, expiresAt: ttl === Infinity ? kept : restarted }), true]
    case 'add': {
      const sum = (row?.value ?? 0) + value
      return [state.set(key, { value: sum, expiresAt: kept }), sum]
    }
    case 'touch':
      return row ? [state.set(key, { ...row, expiresAt: restarted }), true] : [state, false]
    case 'delete':
      return [state, state.delete(key)]
    case 'clear':
      return [new Map(), undefined]
  }
}

/** True if a read of that row can give `value` at some time between `from` and `to`. */
export function canShow(row: Row | undefined, value: unknown, from: number, to: number): boolean {
  if (value === undefined) return row === undefined || row.expiresAt <= to
  return row?.value === value && row.expiresAt > from
}

/**
 * True if the read sees what the resolved calls of other processes have written or seen. Every read
 * does so for those of its own process.
 */
export function isFresh({ kind, consistency }: Read): boolean {
  return consistency !== 'local' || kind === 'change'
}

/** True if two calls of a process take effect in their order, also without `await`. */
export function keepsOrder(first: Read | Write, second: Read | Write): boolean {
  const sharesKey = overlaps(first.key, second.key)
  // Only an update's write has to precede later calls, and each attempt is a call of its own.
  if (first.kind === 'change') return false
  if (second.kind === 'update') return sharesKey
  if (second.kind === 'change') return sharesKey && !isRead(first)
  if (isRead(second) && second.consistency === 'local') return false
  if (!isRead(first) || !isRead(second)) return sharesKey
  // Two reads that wait for different writes can overtake each other.
  return first.consistency === second.consistency && first.key === second.key
}

export function overlaps(key: string, other: string): boolean {
  return key === other || key === ALL_KEYS || other === ALL_KEYS
}

export function isRead(operation: Read | Write): operation is Read {
  return 'consistency' in operation
}
