/// <reference types="node" preserve="true" />
/** The entry point of `vivarium/cluster`: several processes on one machine. */
export type { OpenWorkersOptions, WorkersOptions } from './options.js'
export { ready } from './ready.js'
export type { Death, WorkerState, WorkerStatus } from './worker-status.js'
export type { RestartOptions, ScaleOptions, Workers, WorkersEvents } from './workers.js'
export { startWorkers } from './workers.js'
