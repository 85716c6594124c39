// No answer shows a path that an ACL hides, however far above the znode that ACL is.
import test from 'ava'
import { serve } from '../../../lib/gateway/index.js'
import { open } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { say } from '../gateway/support.js'
import { connect } from '../../../lib/client/index.js'
import { ask, unlocked } from './support.js'

const OWN = [{ perms: 31, scheme: 'auth', id: '' }]
const ROUTES = [
  '/api/sessions',
  '/api/search?text=miller',
  '/api/recipes?all=1',
  '/api/overview',
  '/metrics',
]

test('the console and the metrics show only what their session can list', async (t) => {
  const dir = temporaryDirectory(t)
  await using clinic = await open({ dir })
  await using shop = await open({ dir })
  const [own, other] = [unlocked(clinic), unlocked(shop)]
  for (const handler of [own, other]) t.teardown(() => handler.close())
  await clinic.zk.addAuth('digest', 'clinic:password')
  await new Lock(clinic.zk, '/locks/ward/miller').acquire()
  await clinic.store('miller').set('key', 1)
  clinic.schedule('miller', '0 0 1 1 *', () => undefined)
  const queue = clinic.queue('miller')
  queue.work(() => undefined)
  await queue.put(1)
  await eventually('the job is counted, and the schedule is stored', async () =>
    /miller",outcome="finished"\} 1[^]*schedule="/.test((await ask(own, '/metrics')).body),
  )
  for (const path of ['/locks', '/stores', '/queues', '/schedules'])
    await clinic.zk.setACL(path, OWN)
  await eventually('the worker has withdrawn its public znode', () =>
    shop.zk.getChildren('/zookeeper/workers').then(({ children }) => children.length === 0),
  )
  for (const route of ROUTES) {
    t.regex((await ask(own, route)).body, /miller/, route)
    const { status, body } = await ask(other, route)
    t.is(status, 200)
    t.notRegex(body, /miller/, route)
  }
  t.regex((await ask(other, '/metrics')).body, /^vivarium_jobs_total\{outcome="finished"\} 1$/m)
})

test('four-letter words show only the paths that everybody may read', async (t) => {
  await using shared = await open({ dir: temporaryDirectory(t) })
  await using gateway = await serve(shared, { port: 0, whitelist: ['*'] })
  await using zk = await connect(`127.0.0.1:${gateway.port}`)
  await zk.addAuth('digest', 'clinic:password')
  await zk.create('/clinic', '', { acl: OWN })
  await zk.create('/clinic/ward')
  for (const path of ['/clinic/ward/miller', '/public']) {
    await zk.create(path, '', { ephemeral: true })
    await zk.getData(path, { watch: () => undefined })
  }
  for (const word of ['dump', 'wchc', 'wchp']) {
    const answer = await say(gateway.port, word)
    t.regex(answer, /\/public/, word)
    t.notRegex(answer, /miller/, word)
  }
})
