/** `VIVARIUM_THOROUGH=1 npm test` and CI run more seeds and rounds than `npm test`, and the few tests that take long. */
export const IS_THOROUGH: boolean = process.env['VIVARIUM_THOROUGH'] === '1'
