/**
 * The objects that may read one set of keys synchronously. A client keeps its copy for them. Programs need not close
 * such an object, so it also stops counting when it has been collected.
 */

/** A reader holds this object, and nothing else does. */
export interface Claim {
  readers: number
}

export class KeyReaders {
  #claim: WeakRef<Claim> | undefined

  get isEmpty(): boolean {
    return (this.#claim?.deref()?.readers ?? 0) === 0
  }

  /** The reader keeps the result, and lowers its number when it is closed. */
  add(): Claim {
    const claim = this.#claim?.deref() ?? { readers: 0 }
    if (claim.readers === 0) this.#claim = new WeakRef(claim)
    claim.readers += 1
    return claim
  }
}
