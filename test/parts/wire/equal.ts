/** Compares values that hold many bytes. */
import { isDeepStrictEqual } from 'node:util'
import type { ExecutionContext } from 'ava'

/** AVA's own comparison is slow for bytes, so it runs only to show a difference. */
export function assertEqual(t: ExecutionContext, actual: unknown, expected: unknown): void {
  t.true(isDeepStrictEqual(actual, expected) || t.deepEqual(actual, expected))
}
