/** Import ./support.js instead. This file will be deleted. */
export * from './support.js'
