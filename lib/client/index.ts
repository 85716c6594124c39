/// <reference types="node" preserve="true" />
/**
 * The entry point of `vivarium/client`: a session over ZooKeeper's protocol, in a process that is
 * no replica.
 */
export { connect } from './session/connect.js'
export type { ConnectOptions } from './session/connect.js'
export type { Client } from './session/client.js'
export type { Credential } from './link/credentials.js'
export type { ClientTlsOptions } from './link/network.js'
export type { Coordinator } from '../app/session/coordinator.js'
export { op } from '../app/api/op.js'
export { acl } from '../app/api/acl.js'
export { decodeName, encodeName } from '../app/api/names.js'
export { OPEN_ACL, PERMS } from '../core/protocol/acl.js'
export { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
export type { AnySessionId, Stat } from '../core/protocol/stat.js'
export type { WatchEvent } from '../core/protocol/watch-event.js'
