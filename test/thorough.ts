/** The thorough run has more seeds and rounds than CI, and the few tests that take long. */
export const IS_THOROUGH: boolean = process.env['VIVARIUM_THOROUGH'] === '1'

/**
 * True in the short set of `npm test` and `npm run quick`, but not if the command line names files
 * or titles (.build/test.js).
 */
export const IS_SHORT: boolean = process.env['VIVARIUM_SHORT'] === '1'

/** Returns these further cases of a test in the thorough run, and none in other runs. */
export function ifThorough<const Cases extends readonly unknown[]>(
  ...cases: Cases
): readonly Cases[number][] {
  return IS_THOROUGH ? cases : []
}
