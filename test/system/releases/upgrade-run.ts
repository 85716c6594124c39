/**
 * An upgrade under load: each process of an ensemble is replaced by one on today's code, the leader
 * last, and then by one on the last release again, while all of them write. Used by a test for one
 * round, and by the command for as many as wanted.
 */
import type { Scope } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { Ensemble } from './ensemble.js'
import type { Shape } from './ensemble.js'
import type { Tally } from './ledger.js'

export interface UpgradeOptions extends Shape {
  readonly last: Build
  /** The minimum number of rounds. Each is an upgrade and a downgrade. */
  readonly rounds: number
  /** Further rounds start until this time has passed. */
  readonly forMs?: number
  readonly tell?: (line: string) => void
}

export async function upgrade(scope: Scope, options: UpgradeOptions): Promise<Tally> {
  const { last, rounds, forMs = 0, tell } = options
  const ensemble = await Ensemble.create(scope, { pauseMs: 60, ...options })
  for (const place of ensemble.places) ensemble.start(place, last)
  await ensemble.written()
  const end = performance.now() + forMs
  for (let round = 1; round <= rounds || performance.now() < end; round += 1) {
    await ensemble.replaceAll(TODAY)
    await ensemble.replaceAll(last)
    tell?.(`round ${round}: all were on today's code, and are on ${last.name} again`)
  }
  return ensemble.tally()
}
