/** Selects seeds by the options that they draw. */
import type { FaultKind } from './faults/kinds.js'
import { drawOptions } from './options.js'
import type { SimOptions } from './options.js'

type Feature =
  | 'loseMajority'
  | 'voterChanges'
  | 'slots'
  | 'reader'
  | 'publishing'
  | 'alone'
  | 'keptEpochs'
  | 'directLinks'

const FEATURES: Readonly<Record<Feature, (options: SimOptions) => boolean>> = {
  loseMajority: ({ losesMajority }) => losesMajority,
  voterChanges: ({ voterChanges }) => voterChanges > 0,
  slots: ({ canVotersChange }) => !canVotersChange,
  reader: ({ syncEveryMs }) => syncEveryMs > 0,
  publishing: ({ size, publishes }) => size === 1 && publishes,
  alone: ({ size }) => size === 1,
  keptEpochs: ({ bounds }) => bounds.startsWithNewEpoch === 0,
  directLinks: ({ hasDirectLinks }) => hasDirectLinks === true,
}

export type Need = FaultKind | Feature

export interface Selection {
  readonly needs: readonly Need[]
  /** Selects only short runs of small ensembles with several kinds of faults. */
  readonly isBrisk: boolean
}

/** Returns the first selected seed from `from` on. */
export function nextWantedSeed(from: number, selection: Selection): number {
  let seed = from
  while (!isWanted(drawOptions(seed), selection)) seed += 1
  return seed
}

function isWanted(options: SimOptions, { needs, isBrisk }: Selection): boolean {
  if (!needs.every((need) => has(options, need))) return false
  if (!isBrisk) return true
  const { faults, faultMs, size, throughWire } = options
  const kinds = Object.values(faults).filter((meanMs) => meanMs !== Infinity).length
  const mayBeAlone = needs.includes('publishing') || needs.includes('alone')
  return kinds > 3 && faultMs <= 8000 && size <= 5 && !throughWire && (size > 1 || mayBeAlone)
}

function has(options: SimOptions, need: Need): boolean {
  if (need in FEATURES) return FEATURES[need as Feature](options)
  return (options.faults[need as FaultKind] ?? Infinity) !== Infinity
}
