/** `npm test` runs only the samples of a long file (ava.config.js). In all other runs they are ordinary tests. */
import test from 'ava'
import type { OnlyFn } from 'ava'

const IS_SHORT = process.env['VIVARIUM_SHORT'] === '1'

export const sample: OnlyFn = IS_SHORT ? test.only : test
export const serialSample: OnlyFn = IS_SHORT ? test.serial.only : test.serial
