/** The real client at a server whose answers the test chooses. */
import type { Client, ConnectOptions } from '../../../lib/client/index.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { encodeLease, NO_STAT } from '../../../lib/shell/jute/extensions.js'
import type { WireStat } from '../../../lib/shell/jute/records.js'
import { ScriptedServer } from '../link/scripted-server.js'

const FAILOVER = { electionTimeoutMs: 3000, spansMachines: false }
/** The answer of a gateway with a limit of 5,000 bytes. */
export const LEASE: Uint8Array = encodeLease(0, 5000, FAILOVER, 'ab'.repeat(16))

export function connectTo(
  server: ScriptedServer,
  options?: ConnectOptions,
  servers = 'a',
): Promise<Client> {
  return connectIn({ clock: server, network: server, random: { next: () => 0 } }, servers, options)
}

/** Without `lease`, the server is Apache ZooKeeper. */
export async function scripted(
  options?: ConnectOptions,
  lease?: Uint8Array,
): Promise<{ server: ScriptedServer; client: Client }> {
  const server = Object.assign(new ScriptedServer(), { lease })
  const connecting = connectTo(server, options)
  await server.requests()
  return { server, client: await connecting }
}

/** Returns a list that always shows the state of each call: `pending`, `OK` or its error. */
export function outcomes(...calls: Promise<unknown>[]): string[] {
  const states = calls.map(() => 'pending')
  for (const [at, call] of calls.entries())
    void call.then(
      () => (states[at] = 'OK'),
      (error: Error) => (states[at] = `${codeOf(error)}: ${error.message}`),
    )
  return states
}

export function statWith(fields: Partial<WireStat> = {}): { stat: WireStat } {
  return { stat: { ...NO_STAT, ...fields } }
}
