/** Starts an ensemble that is closed at the end of its test, and returns errors in a short form. */
import type { ExecutionContext } from 'ava'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble, EnsembleOptions } from '../../../lib/testing/index.js'

export async function world(t: ExecutionContext, options?: EnsembleOptions): Promise<Ensemble> {
  const made = await ensemble({ seed: 7, ...options })
  t.teardown(() => made.close())
  return made
}

/** The error with which a promise rejects. The test fails if it does not reject. */
export async function errorOf(promise: Promise<unknown>): Promise<Error & { code?: string }> {
  try {
    await promise
  } catch (error) {
    if (error instanceof Error) return error
  }
  throw new Error('it did not reject with an error')
}

export async function codeOf(promise: Promise<unknown>): Promise<string | undefined> {
  return (await errorOf(promise)).code
}
