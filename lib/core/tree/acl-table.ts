/**
 * The access control lists of a tree. Equal lists are stored once, and dropped with the last znode
 * that uses them. This only saves memory: each znode refers to its list.
 */
import { assert } from '../base/assert.js'
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { bytesOfAcl, isOpen } from './access.js'

/** Approximate memory of a list in the table, and of each of its entries, besides their text. */
const LIST_BYTES = 200
const ENTRY_BYTES = 80

/**
 * Approximate memory of a list in the table. Its text is there twice, because the key contains it
 * too.
 */
export function heapBytesOfAcl(acl: readonly Acl[]): number {
  return isOpen(acl) ? 0 : LIST_BYTES + acl.length * ENTRY_BYTES + 2 * bytesOfAcl(acl)
}

interface CountedAcl {
  readonly key: string
  readonly acl: readonly Acl[]
  /** The number of znodes that use this list. */
  count: number
}

export class AclTable {
  readonly #byKey: Map<string, CountedAcl> = new Map()
  /**
   * The entries of `#byKey`, keyed by the list object. This lookup is faster, and most callers pass
   * a shared list.
   */
  readonly #byList: Map<readonly Acl[], CountedAcl> = new Map()
  #bytes = 0

  /** Approximate memory of all lists. */
  get bytes(): number {
    return this.#bytes
  }

  has(acl: readonly Acl[]): boolean {
    return this.#byKey.has(keyOf(acl))
  }

  /** The number of lists, not counting `OPEN_ACL`. */
  get size(): number {
    return this.#byKey.size
  }

  /**
   * Increments the reference count of the list equal to `acl`. @returns The shared list, to store
   * in the znode.
   */
  retain(acl: readonly Acl[]): readonly Acl[] {
    if (isOpen(acl)) return OPEN_ACL
    const known = this.#byList.get(acl) ?? this.#byKey.get(keyOf(acl))
    if (known !== undefined) {
      known.count += 1
      return known.acl
    }
    const entry = { key: keyOf(acl), acl, count: 1 }
    this.#byKey.set(entry.key, entry)
    this.#byList.set(acl, entry)
    this.#bytes += heapBytesOfAcl(acl)
    return acl
  }

  /** Decrements the reference count of `acl`, which must be a list that `retain` returned. */
  release(acl: readonly Acl[]): void {
    if (acl === OPEN_ACL) return
    const entry = this.#byList.get(acl)
    assert(entry !== undefined, 'an ACL to release must be in the ACL table')
    entry.count -= 1
    if (entry.count > 0) return
    this.#byKey.delete(entry.key)
    this.#byList.delete(entry.acl)
    this.#bytes -= heapBytesOfAcl(acl)
  }

  /** The number of znodes with exactly this list. */
  countOf(acl: readonly Acl[]): number {
    return this.#byList.get(acl)?.count ?? 0
  }
}

function keyOf(acl: readonly Acl[]): string {
  return JSON.stringify(acl.map(({ perms, scheme, id }) => [perms, scheme, id]))
}
