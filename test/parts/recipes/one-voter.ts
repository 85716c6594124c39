/** The cheapest simulated ensemble: one voter, with sessions of its own and of clients. */
import type { ExecutionContext } from 'ava'
import type { Session } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'

interface OneVoter {
  readonly world: Ensemble
  readonly zk: Session
  readonly other: Session
  readonly machine: ClientMachine
}

export async function oneVoter(t: ExecutionContext): Promise<OneVoter> {
  const world = await ensemble({ size: 1, seed: 7, sessionTimeout: 4000 })
  t.teardown(() => world.close())
  const other = await world.join(1, { resume: true })
  const zk = await other.replica.openSession({ timeout: 4000 })
  return { world, zk, other, machine: new ClientMachine(new Gateways(world), 'one') }
}
