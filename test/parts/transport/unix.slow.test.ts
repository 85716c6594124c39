import { join } from 'node:path'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { LISTED, conformance } from './conformance.js'
import { temporaryDirectory } from './support.js'

conformance('unix', async () => {
  const directory = temporaryDirectory()
  const addressOf = (id: number): string => `unix:${join(directory.path, `${id}.sock`)}`
  const peers = new Map(LISTED.map((id) => [id, addressOf(id)]))
  return {
    create: (options) =>
      new SocketTransport({ ...options, listen: addressOf(options.identity().replicaId), peers }),
    addressOf,
    remove: directory.remove,
  }
})
