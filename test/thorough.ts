/**
 * Raises amounts: the numbers of seeds and rounds, and sizes. It never decides whether a test or a
 * case runs, which only the name of a file does.
 */
export const IS_THOROUGH: boolean = process.env['VIVARIUM_THOROUGH'] === '1'
