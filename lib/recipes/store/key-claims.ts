/**
 * The claims of a store: the part of its table that says who is loading a missing key. They are
 * kept apart from the keys, so no read, count or limit sees them. Like key-table.ts, this file is
 * deterministic, and its rules are part of the stored format.
 *
 * A claim has two purposes:
 *
 * - Until `heldUntil`, it keeps other loaders out. Later one of them can take the claim over. The
 *   former loaders stay listed, so a slow load is still stored if it finishes first.
 * - Every write of the key ends it, also the deletion of an absent key. A loaded value is stored
 *   only while its loader is listed, so it never replaces or outlives such a write.
 */

/**
 * Why a loader gives up its claim: it has found nothing, the store cannot keep its value, or it has
 * failed.
 */
export type ReleaseReason = 'nothing' | 'unstorable' | 'failed'

/** Gets no reason if the key was written, or if the reason is unknown. */
export type OnClaimEnd = (key: string, reason?: ReleaseReason) => void

interface Claim {
  /** The ids of the loaders. The last one holds the claim. */
  readonly loaders: readonly string[]
  /** On the scale of `KeyTable.time`, like `expiresAt`. */
  readonly heldUntil: number
  readonly expiresAt: number
}

/** One claim in a checkpoint. The last field tells it from a key. */
export type ClaimFields = readonly [
  key: string,
  loaders: readonly string[],
  heldUntil: number,
  expiresAt: number,
  kind: 'claim',
]

/** A claim that nobody ends is removed this long after its last renewal. */
const KEPT_MS = 300_000
const LOADERS_MAX = 10

export class KeyClaims {
  /** Called while a batch is applied, so it must not read the table. */
  onEnd: OnClaimEnd | undefined
  /** Ordered by `expiresAt`. */
  readonly #claims = new Map<string, Claim>()

  get size(): number {
    return this.#claims.size
  }

  /** True if any loader could still store a value for the key. */
  hasAny(key: string): boolean {
    return this.#claims.has(key)
  }

  /** True if the loader has claimed the key, and the key has not been written since. */
  has(key: string, loader: unknown): boolean {
    return this.#claims.get(key)?.loaders.some((each) => each === loader) === true
  }

  /** @returns true, or the ms for which another loader still holds the claim. */
  claim(key: string, loader: string, now: number, holdMs: number): true | number {
    const { loaders = [], heldUntil = now } = this.#claims.get(key) ?? {}
    if (heldUntil > now) return heldUntil - now
    this.#hold(key, [...loaders, loader].slice(-LOADERS_MAX), now, holdMs)
    return true
  }

  /** @returns false unless the loader holds the claim. */
  renew(key: string, loader: string, now: number, holdMs: number): boolean {
    const loaders = this.#claims.get(key)?.loaders
    if (loaders?.at(-1) !== loader) return false
    this.#hold(key, loaders, now, holdMs)
    return true
  }

  /** The failure of a former holder changes nothing, because the present one may succeed. */
  release(key: string, loader: string, reason: ReleaseReason): boolean {
    const isHolder = this.#claims.get(key)?.loaders.at(-1) === loader
    if (reason === 'failed' ? !isHolder : !this.has(key, loader)) return false
    this.end(key, reason)
    return true
  }

  end(key: string, reason?: ReleaseReason): void {
    if (this.#claims.size > 0 && this.#claims.delete(key)) this.onEnd?.(key, reason)
  }

  endAll(): void {
    for (const key of this.#claims.keys()) this.end(key)
  }

  /** Returns the keys whose claims have expired at that time. */
  expiredAt(now: number): string[] {
    const keys: string[] = []
    for (const [key, { expiresAt }] of this.#claims) {
      if (expiresAt > now) break
      keys.push(key)
    }
    return keys
  }

  values(): Iterable<Claim> {
    return this.#claims.values()
  }

  snapshot(): ClaimFields[] {
    return Array.from(this.#claims, ([key, { loaders, heldUntil, expiresAt }]) => {
      return [key, loaders, heldUntil, expiresAt, 'claim']
    })
  }

  load([key, loaders, heldUntil, expiresAt]: ClaimFields): void {
    this.#claims.set(key, { loaders: [...loaders], heldUntil, expiresAt })
  }

  #hold(key: string, loaders: readonly string[], now: number, holdMs: number): void {
    this.#claims.delete(key)
    this.#claims.set(key, { loaders, heldUntil: now + holdMs, expiresAt: now + KEPT_MS })
  }
}
