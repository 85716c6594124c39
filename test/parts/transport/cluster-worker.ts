/**
 * A worker of node:cluster for cluster.test.ts. It listens on the given address, and reports the
 * result.
 */
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { TransportError } from '../../../lib/shell/transport/transport-error.js'
import { Recorder, memberOf } from './support.js'

const transport = new SocketTransport({
  identity: () => memberOf(1),
  accept: () => undefined,
  listen: process.argv[2] ?? '',
  peers: new Map(),
  insecure: true,
})
try {
  await transport.start(new Recorder())
  process.send?.('started')
} catch (error) {
  process.send?.(error instanceof TransportError ? error.code : String(error))
}
