// Listeners that close the object that has called them.
import test from 'ava'
import type { Session } from '../../../../lib/index.js'
import {
  Cache,
  Config,
  ConfigSet,
  GroupMembership,
  LeaderElection,
  Lock,
  PersistentEphemeral,
  Queue,
} from '../../../../lib/recipes/index.js'
import { namesIn, scene, watchesOf } from '../support.js'
import { schema } from '../../../schema.js'

/** Each function registers a listener that calls `call` after a change of `/app` or `/lock`. */
const LISTENERS: Record<string, (session: Session, call: () => void) => void> = {
  cache: (session, call) => void new Cache(session, '/app').on('change', call),
  config: (session, call) =>
    void new Config(session, '/app/a', { validate: schema(String) }).on('change', call),
  configSet: (session, call) => void new ConfigSet(session, '/app').on('change', call),
  group: (session, call) => void new GroupMembership(session, '/app').on('join', call),
  lost: (session, call) => {
    void new Lock(session, '/lock')
      .acquire()
      .then(({ lost }) => lost.addEventListener('abort', call))
  },
  leadership: (session, call) => {
    const campaign = new LeaderElection(session, '/lock').campaign()
    void campaign.then(({ signal }) => signal.addEventListener('abort', call))
  },
  persistent: (session, call) => {
    void new PersistentEphemeral(session.replica, '/app/p', 'x').on('created', call)
  },
}

for (const [name, listen] of Object.entries(LISTENERS)) {
  test(`${name}: a listener that closes the session leaves nothing behind`, async (t) => {
    const { world, sessions } = await scene(t)
    const [owning, two] = sessions
    // A second session, because closing the first one would close the replica.
    const one = await owning.replica.openSession()
    await two.create('/app')
    await one.sync()
    let calls = 0
    listen(one, () => {
      calls += 1
      void one.close()
    })
    const waiting = [new Lock(one, '/other').acquire(), new Queue(one, '/queue').take()]
    for (const promise of waiting) promise.catch(() => undefined)
    await world.advance(500)
    await two.create('/app/a', '"x"', { ephemeral: true })
    for (const child of namesIn(two, '/lock')) await two.delete(`/lock/${child}`)
    await world.until(() => one.state === 'closed')
    t.is(calls, 1)
    await world.advance(500)
    // The PersistentEphemeral has its own session, whose watch stays.
    t.is(watchesOf(one), name === 'persistent' ? 1 : 0)
  })
}
