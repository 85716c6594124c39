/**
 * The sessions on which the rows of the context table run. `VIVARIUM_BUILD` names another built
 * checkout to take them from.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ExecutionContext } from 'ava'
import type { Foreign } from '../../lib/adapters/peer.js'
import type * as Vivarium from '../../lib/index.js'
import type { Coordinator, Session, Shared } from '../../lib/index.js'
import type { Ensemble } from '../../lib/testing/index.js'
import { pause, rootPath, temporaryDirectory } from '../support.js'

export const BUILD: string = process.env.VIVARIUM_BUILD ?? rootPath()
export const tenant: AsyncLocalStorage<string> = new AsyncLocalStorage()

/** Loads a module of that build. Its types may differ from today's. */
export function load(path: string): Promise<Foreign> {
  return import(pathToFileURL(join(BUILD, 'dist', `${path}.js`)).href)
}

export const vivarium: typeof Vivarium = await load('lib/index')
const { connectFrom, simulated } = await load('test/parts/client/simulated')

export type Kind = 'replica' | 'client'

export interface Scene {
  readonly t: ExecutionContext
  /** The session under test. It resumes. */
  readonly zk: Coordinator
  readonly shared: Shared
  readonly pass: (ms: number) => Promise<void>
}

export interface VirtualScene extends Scene {
  readonly world: Ensemble
  /** Another process. */
  readonly other: Shared<Session>
  /** Opens a further session in the process of `zk`. */
  readonly openSession: () => Promise<Coordinator>
  /** Cuts that process off until its sessions have expired. */
  readonly expire: () => Promise<void>
}

export interface RealScene extends Scene {
  readonly replica: Session
  readonly dir: string
}

const onError = (): void => undefined

export async function virtualScene(t: ExecutionContext, kind: Kind): Promise<VirtualScene> {
  const { world, gateways, machine, other } = await simulated(t)
  const connect = (resume: boolean) => connectFrom(machine, gateways.connectString, { resume })
  const zk = await (kind === 'client' ? connect(true) : world.join(2, { resume: true }))
  const expire = async (): Promise<void> => {
    await (kind === 'client' ? machine.isolate() : world.partition([2], [1, 3]))
    await world.advance(3 * zk.timeout)
    await (kind === 'client' ? machine.heal() : world.heal())
    await world.advance(zk.timeout)
  }
  return {
    t,
    world,
    zk,
    shared: await vivarium.open({ session: zk as Coordinator, onError }),
    other: await vivarium.open({
      session: (await other.replica.openSession({ resume: true })) as Session,
      onError,
    }),
    openSession: () => (kind === 'client' ? connect(false) : zk.replica.openSession()),
    expire,
    pass: (ms) => world.advance(ms),
  }
}

export async function realScene(t: ExecutionContext, kind: Kind): Promise<RealScene> {
  const dir = temporaryDirectory(t)
  const replica = await vivarium.join({ dir: join(dir, 'data'), resume: true })
  t.teardown(() => replica.close())
  let zk: Coordinator = replica
  if (kind === 'client') {
    const { serve } = await load('lib/gateway/index')
    const gateway = await serve(replica.replica, { host: '127.0.0.1', port: 0 })
    t.teardown(() => gateway.close())
    zk = await (
      await load('lib/client/index')
    ).connect(`127.0.0.1:${gateway.port}`, { resume: true })
    t.teardown(() => zk.close())
  }
  const shared = await vivarium.open({ session: zk, onError })
  return { t, zk, shared, replica, dir, pass: (ms) => pause(ms / 10) }
}
