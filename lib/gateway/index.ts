/// <reference types="node" preserve="true" />
/**
 * The entry point of `vivarium/gateway`: ZooKeeper's client protocol, for existing clients and
 * tools.
 */
export type { Gateway } from './gateway.js'
export { serve } from './gateway.js'
export type { GatewayOptions } from './options.js'
export type { ConnectionReport } from './report.js'
