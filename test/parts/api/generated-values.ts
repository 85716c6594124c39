/** Random values of a program, for properties of their storage. */
import type { Random } from '../../../lib/core/base/random.js'

const LEAVES: readonly unknown[] = [
  [null, true, 0, -1, 1.5, 1e21, Number.NaN, Infinity, -Infinity, 0n, -(2n ** 70n)],
  ['', '~', '~-3', 'bAA==', 'Date', 'a\nb\u2028', '\ud800', '</"\\€😀'],
  [new Date(0), new Date(-8.64e15), Buffer.alloc(0), Buffer.from([0, 10, 255])],
].flat()
const UNSTORABLE: readonly unknown[] = [
  new Error('a'),
  /a/,
  new URL('file:///a'),
  new Float32Array(1),
  new WeakMap(),
  Symbol('a'),
  () => 1,
]
const NAMES = ['a', '', '0', 'constructor', 'toJSON', '\udc00\n']

export function generatedValue(random: Random): { value: unknown; isStorable: boolean } {
  let isStorable = true
  const pick = <T>(all: readonly T[]): T => all[random.integer(all.length)]!
  const part = (depth: number): unknown => {
    const parts = (): unknown[] => Array.from({ length: random.integer(4) }, () => part(depth + 1))
    const kind = depth > 3 ? 4 : random.integer(5 + 2 * depth)
    if (kind === 0) return random.integer(4) === 0 ? [...parts(), undefined] : parts()
    if (kind === 1)
      return Object.fromEntries(
        parts().map((each, at) => [NAMES[2 * at + random.integer(2)], each]),
      )
    if (kind === 2) return new Set(parts())
    if (kind === 3)
      return new Map(parts().map((each, at) => [at === 0 ? part(depth + 1) : at + 1, each]))
    if (depth === 0 || random.integer(12) > 0) return pick(LEAVES)
    isStorable = false
    return pick(UNSTORABLE)
  }
  const value = part(0)
  return { value, isStorable }
}
