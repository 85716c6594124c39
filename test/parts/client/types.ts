/** Only compiled: recipes hand a program the kind of session that it gave them. */
import type { Client } from '../../../lib/client/index.js'
import type { AnySessionId, Coordinator, Session } from '../../../lib/index.js'
import {
  Cache,
  Config,
  GroupMembership,
  Lock,
  Queue,
  singleton,
} from '../../../lib/recipes/index.js'
import type { LockHandle } from '../../../lib/recipes/index.js'
import { schema } from '../../schema.js'

export async function withReplica(zk: Session): Promise<number[]> {
  const lock: Lock<Session> = new Lock(zk, '/lock')
  const handle: LockHandle<Session> = await lock.acquire()
  new Config<string>(zk, '/c', { validate: schema(String) }).on('resume', (next) =>
    next.existsSync('/'),
  )
  await new Queue(zk, '/q').consume((_data, item) => void item.session.replica)
  return [
    zk.id,
    handle.session.getDataSync('/').stat.ephemeralOwner,
    new Cache(zk, '/').get('/')!.stat.ephemeralOwner,
    new GroupMembership(zk, '/g').members.get('a')!.session,
    await singleton(zk, 'one', (_signal, run) => run.session.id satisfies number),
  ]
}

export async function withClient(zk: Client): Promise<AnySessionId> {
  const any: Coordinator = zk
  const { session } = await new Lock(zk, '/lock').acquire()
  // @ts-expect-error A client has no Sync methods.
  session.getDataSync('/')
  // @ts-expect-error The id may be a bigint.
  session.id satisfies number
  new Config<string>(zk, '/c', { validate: schema(String) }).close()
  return singleton(zk, 'one', () => any.id)
}
