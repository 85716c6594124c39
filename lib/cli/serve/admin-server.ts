/** The HTTP server of `vivarium serve --admin-port`. It serves health, metrics and status. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { admin } from '../../admin/admin.js'
import type { AdminOptions } from '../../admin/admin.js'
import { warnOfLoopbackServer } from '../../app/join/loopback-warning.js'
import type { Session } from '../../app/session/session.js'
import { HOST_FAULTS, ignoring } from '../../app/api/ignored-errors.js'
import { Variables } from '../../open/variables.js'

export interface AdminPlan extends Pick<AdminOptions, 'token' | 'write'> {
  readonly port: number
  readonly host: string
}

export interface AdminServer {
  readonly port: number
  close(): void
}

/** @throws The error of `listen`: the port is in use, or not allowed. */
export async function openAdmin(session: Session, plan: AdminPlan): Promise<AdminServer> {
  const { port, host, token = new Variables(process.env).token(), write } = plan
  const handler = admin(session, { token, write })
  const server = createServer(handler)
  server.listen(port, host)
  try {
    await once(server, 'listening')
  } catch (error) {
    handler.close()
    throw error
  }
  // Without a listener, a failed accept would end the process.
  server.on('error', ignoring('accept a connection', HOST_FAULTS))
  const bound = server.address() as AddressInfo
  warnOfLoopbackServer('the admin server', host, bound.address)
  return {
    port: bound.port,
    close: () => {
      handler.close()
      server.close()
      server.closeAllConnections()
    },
  }
}
