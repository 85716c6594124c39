/**
 * Of a file that has samples, the short set runs only those. In all other runs they are ordinary
 * tests.
 */
import test from 'ava'
import type { OnlyFn } from 'ava'
import { IS_SHORT } from './thorough.js'

export const sample: OnlyFn = IS_SHORT ? test.only : test
export const serialSample: OnlyFn = IS_SHORT ? test.serial.only : test.serial
