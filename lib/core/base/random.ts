/**
 * Seeded random numbers. The deterministic (I/O-free) code and the simulator use no other
 * randomness, so that a run can be repeated exactly from its seed. The generator is sfc32. Do not
 * use it for secrets: all numbers follow from the seed.
 */
import { assert } from './assert.js'

const WARM_UP_ROUNDS = 12
const UINT32_RANGE = 0x1_0000_0000

/**
 * One stream of numbers. The same seed and the same calls give the same numbers on every machine.
 * Each component uses its own `fork`, so that an additional call in one component does not change
 * the numbers of another.
 */
export class Random {
  readonly #seed: number
  #a: number
  #b: number
  #c: number
  #counter: number = 1

  /** @param seed A safe integer, of either sign. */
  constructor(seed: number) {
    assert(Number.isSafeInteger(seed), 'a seed must be a safe integer')
    this.#seed = seed
    this.#a = mix(seed | 0)
    this.#b = mix(this.#a ^ Math.floor(seed / UINT32_RANGE))
    this.#c = mix(this.#b ^ 0x9e37_79b9)
    // The first outputs of sfc32 still depend visibly on the seed. Without these rounds, similar
    // seeds would start with similar numbers.
    for (let round = 0; round < WARM_UP_ROUNDS; round++) this.uint32()
  }

  /** An integer in [0, 2³²). */
  uint32(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0
    this.#counter = (this.#counter + 1) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0
    return sum >>> 0
  }

  /** A number in [0, 1), of 53 random bits. */
  next(): number {
    const high = this.uint32() >>> 5
    const low = this.uint32() >>> 6
    return (high * 0x400_0000 + low) / 0x20_0000_0000_0000
  }

  /** An integer in [0, `maxExclusive`). */
  integer(maxExclusive: number): number {
    assert(Number.isSafeInteger(maxExclusive), 'maxExclusive must be a safe integer')
    assert(maxExclusive > 0, 'maxExclusive must be positive')
    return Math.floor(this.next() * maxExclusive)
  }

  /** An integer in [`min`, `max`], both included. */
  range(min: number, max: number): number {
    assert(min <= max, 'min must not be above max')
    return min + this.integer(max - min + 1)
  }

  /** True with the given probability: 0 is never, 1 is always. */
  chance(probability: number): boolean {
    return this.next() < probability
  }

  /** One element, each equally likely. The array must not be empty. */
  pick<T>(array: readonly T[]): T {
    assert(array.length > 0, 'the array to pick from must not be empty')
    return array[this.integer(array.length)] as T
  }

  /**
   * An independent stream that depends only on this one's seed and on the name, not on the number
   * of draws. The same name always gives the same stream from its beginning.
   */
  fork(name: string): Random {
    let low = mix(this.#seed | 0)
    let high = mix(Math.floor(this.#seed / UINT32_RANGE) ^ 0x85eb_ca6b)
    for (let index = 0; index < name.length; index++) {
      low = mix(low ^ name.charCodeAt(index))
      high = mix(high ^ Math.imul(name.charCodeAt(index), 0x9e37_79b1))
    }
    return new Random((high & 0x1f_ffff) * UINT32_RANGE + (low >>> 0))
  }
}

/** Scrambles 32 bits one to one (the finalizer of splitmix32). */
function mix(word: number): number {
  let bits = (word + 0x9e37_79b9) | 0
  bits = Math.imul(bits ^ (bits >>> 16), 0x21f0_aaad)
  bits = Math.imul(bits ^ (bits >>> 15), 0x735a_2d97)
  return bits ^ (bits >>> 15)
}
