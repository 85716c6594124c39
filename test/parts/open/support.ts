/** The results of `open` for sessions in virtual time. */
import type { ExecutionContext } from 'ava'
import { open } from '../../../lib/index.js'
import type { Coordinator, OpenOptions, Session, Shared } from '../../../lib/index.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { connectFrom, simulated } from '../client/simulated.js'

export interface Services {
  readonly world: Ensemble
  readonly one: Shared
  readonly two: Shared
  /** A replica's session, which only looks. */
  readonly zk: Session
  /** What both have given to `onError`: kind, name, and the code or message. */
  readonly errors: string[]
  readonly expire: (shared: Shared) => Promise<void>
}

export { schema } from '../../schema.js'

type Run = (t: ExecutionContext, services: Services) => Promise<void>

export async function services(
  t: ExecutionContext,
  kind: 'replicas' | 'clients',
  { size = 3, ...options }: OpenOptions & { readonly size?: number } = {},
): Promise<Services> {
  const { world, gateways, other: zk } = await simulated(t, { size })
  const errors: string[] = []
  const onError: OpenOptions['onError'] = (error, context) => {
    const { code, message } = error as { code?: unknown; message: string }
    errors.push(`${context.kind} ${context.name}: ${typeof code === 'string' ? code : message}`)
  }
  const machines = new Map<Coordinator, ClientMachine>()
  const join = (id: number): Promise<Session> =>
    id <= size ? world.join(id, { resume: true }) : zk.replica.openSession({ resume: true })
  const start = async (id: number): Promise<Shared> => {
    const machine = new ClientMachine(gateways, `client ${id}`)
    const session: Coordinator = await (kind === 'replicas'
      ? join(id)
      : connectFrom(machine, gateways.connectString, { resume: true }))
    machines.set(session, machine)
    return open({ session, onError, ...options })
  }
  const expire = async ({ zk: session }: Shared): Promise<void> => {
    const { id } = session
    if (kind === 'replicas') await world.expire(session as Session)
    else {
      machines.get(session)!.isolate()
      await world.advance(2 * session.timeout)
      machines.get(session)!.heal()
    }
    await world.until(() => session.alive && session.id !== id)
  }
  return { world, one: await start(2), two: await start(3), zk, errors, expire }
}

/** Defines the test for replicas and for clients. */
export function inBoth(
  test: (title: string, run: (t: ExecutionContext) => Promise<void>) => void,
  title: string,
  run: Run,
  size = 3,
): void {
  for (const kind of ['replicas', 'clients'] as const)
    test(`${title} (${kind})`, async (t) => run(t, await services(t, kind, { size })))
}

/** Returns `inBoth` for an ensemble with that many voters. */
export function withVoters(size: number): typeof inBoth {
  return (test, title, run) => inBoth(test, title, run, size)
}
