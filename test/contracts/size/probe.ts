/**
 * Finds the largest text that a row of the size table accepts, and takes it through the later steps
 * in virtual time.
 */
import { codeOf } from '../../../lib/core/base/kind.js'
import type { Coordinator, Shared } from '../../../lib/index.js'
import { finished, onStage } from '../stage.js'
import type { Kind } from '../stage.js'
import type { Place, SizeRow } from './rows.js'

/**
 * A call that accepts this many characters hashes them, shortens them or stores them in chunks,
 * because no request is that large.
 */
const LENGTH_MAX = 1_200_000
/** Most limits of names are below this, and a short text is much quicker to try. */
const LENGTH_SHORT = 4200
const OVERSHOOT = 20
const REFUSALS: readonly unknown[] = ['BAD_ARGUMENTS', 'DATA_TOO_LARGE', 'NO_RESULT']

/**
 * The lengths on both sides of the limits that were found so far. Many rows share a limit, so these
 * are tried first.
 */
const likelyLengths = new Set<number>()

export function placeOf(zk: Coordinator, shared: Shared, number: number): Place {
  const name = `n${String(number).padStart(3, '0')}`
  return { zk, shared, name, path: `/${name}` }
}

export function largestText(row: SizeRow, kind: Kind, character: string): Promise<string> {
  return onStage(kind, async ({ world, zk, shared }) => {
    let attempts = 0
    const accepts = async (length: number): Promise<boolean> => {
      try {
        const place = placeOf(zk, shared, attempts++)
        await finished(world, row.accept(place, character.repeat(length)))
        return true
      } catch (error) {
        if (length > 1 && REFUSALS.includes(codeOf(error))) return false
        throw new Error(`${length} characters are neither accepted nor refused`, { cause: error })
      }
    }
    await accepts(1)
    let [accepted, refused] = (await accepts(LENGTH_SHORT))
      ? [LENGTH_SHORT, LENGTH_MAX]
      : [1, LENGTH_SHORT]
    if (refused === LENGTH_MAX && (await accepts(LENGTH_MAX))) accepted = LENGTH_MAX
    while (refused - accepted > 1) {
      const likely = [...likelyLengths].filter((each) => each > accepted && each < refused)
      const length =
        likely.sort((a, b) => a - b)[likely.length >> 1] ?? Math.floor((accepted + refused) / 2)
      if (await accepts(length)) accepted = length
      else refused = length
    }
    // Such a text passes the call's own checks, but not those of what the call makes of it. It must
    // be refused just as well.
    if (refused < LENGTH_SHORT) await accepts(refused + OVERSHOOT)
    likelyLengths.add(accepted).add(refused)
    return character.repeat(accepted)
  })
}

export async function takeThroughSteps(row: SizeRow, place: Place, text: string): Promise<void> {
  await row.accept(place, text)
  await row.later?.(place, text)
  await row.verify?.(place, text)
}

export function simulateSteps(row: SizeRow, kind: Kind, text: string): Promise<void> {
  return onStage(kind, ({ world, zk, shared }) =>
    finished(world, takeThroughSteps(row, placeOf(zk, shared, 0), text)),
  )
}
