/**
 * The samples of a file are the tests that also run on macOS and Windows, with `npm test --
 * --samples`. In all other runs they are ordinary tests.
 */
import test from 'ava'
import type { ExecutionContext, OnlyFn } from 'ava'
import { IS_SHORT, IS_THOROUGH } from './thorough.js'

export const sample: OnlyFn = IS_SHORT ? test.only : test
export const serialSample: OnlyFn = IS_SHORT ? test.serial.only : test.serial

/** Declares a serial test that only the thorough run executes. CI expects it to be skipped. */
export function thorough(title: string, run: (t: ExecutionContext) => void | Promise<void>): void {
  if (IS_THOROUGH) test.serial(title, run)
  else test.skip(`${title} (only in the thorough run)`, run)
}
