/** The simulated ensemble for tests, in virtual time unless a test asks for real time. */
import { ensemble as start } from '../lib/testing/index.js'
import type { Ensemble, EnsembleOptions } from '../lib/testing/index.js'

export function ensemble(options?: EnsembleOptions): Promise<Ensemble> {
  return start({ ...options, time: options?.time ?? 'virtual' })
}
