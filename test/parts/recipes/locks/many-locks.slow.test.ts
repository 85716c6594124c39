// Locks with a key in their path: the calls of one tick share their writes, and each keeps the
// guarantees of `Lock`.
import test from 'ava'
import { acl, op } from '../../../../lib/index.js'
import { Lock } from '../../../../lib/recipes/index.js'
import { codeOf, namesIn, scene } from '../support.js'

const PATHS = Array.from({ length: 20 }, (_, key) => `/locks/${key}`)

test('new locks of one tick share their txns, and the next holder of each has a greater token', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  await one.create('/locks')
  const { lastZxid } = one.replica.status()
  const tokens = await Promise.all(
    PATHS.map((path) => new Lock(one, path).with(({ token, held }) => (held ? token : Infinity))),
  )
  t.true(one.replica.status().lastZxid - lastZxid <= 6)
  for (const [index, path] of PATHS.entries())
    t.true(await new Lock(two, path).with(({ token }) => token > tokens[index]!))
  await world.until(() => namesIn(one, '/locks').length === 0)
})

test('calls for a new lock keep their order, also if another process creates that lock first', async (t) => {
  const { sessions } = await scene(t)
  const [one, two] = sessions
  await one.create('/locks')
  const order: string[] = []
  const rival = new Lock(two, '/locks/7').acquire()
  // This process has not seen the other contender's znode when it sends its own.
  const blocking = one.create('/locks/7', '', { container: true }).catch(() => undefined)
  const calls = ['first', 'second'].flatMap((call) =>
    PATHS.map((path) =>
      new Lock(one, path).with(({ token }) => {
        if (path === '/locks/7') order.push(call)
        return `${path} ${token}`
      }),
    ),
  )
  await blocking
  await (await rival).release()
  t.is(new Set(await Promise.all(calls)).size, calls.length)
  t.deepEqual(order, ['first', 'second'])
})

test('a call that is refused or aborted does not affect those that share its write', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await one.create('/locks')
  await one.create('/closed', '', { acl: acl.readOnly })
  const abort = new AbortController()
  const others = PATHS.map((path) => new Lock(one, path).acquire())
  const refused = codeOf(new Lock(one, '/closed/a').acquire())
  const aborted = codeOf(new Lock(one, '/locks/a').acquire({ signal: abort.signal }))
  abort.abort('enough')
  t.deepEqual([await refused, await aborted], ['NO_AUTH', 'enough'])
  t.true((await Promise.all(others)).every(({ held }) => held))
  await world.advance(100)
  t.deepEqual(namesIn(one, '/locks/a'), [])
})

test('locks are released although the znode of another one in the same write is gone', async (t) => {
  const { sessions } = await scene(t)
  const [one] = sessions
  await one.create('/locks')
  let open = (): void => undefined
  const gate = new Promise<void>((resolve) => (open = resolve))
  const calls = PATHS.map((path) => new Lock(one, path).with(() => gate))
  await one.sync()
  await one.sync()
  const deleting = one.delete(`/locks/3/${namesIn(one, '/locks/3')[0]}`)
  open()
  await Promise.all([deleting, ...calls])
  t.deepEqual(
    PATHS.flatMap((path) => namesIn(one, path)),
    [],
  )
})

test('a release whose shared write failed does not delete a new znode of the same name', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  await one.create('/locks')
  let open = (): void => undefined
  const gate = new Promise<void>((resolve) => (open = resolve))
  const calls = PATHS.map((path) => new Lock(one, path).with(() => gate))
  await world.advance(100)
  const names = namesIn(one, '/locks/3')
  const replacing = one.multi([
    op.delete(`/locks/3/${names[0]}`),
    op.delete('/locks/3'),
    op.create('/locks/3'),
  ])
  open()
  // The releases are sent within these microtasks.
  for (let step = 0; step < 20; step += 1) await Promise.resolve()
  const next = new Lock(one, '/locks/3').acquire()
  await Promise.all([replacing, ...calls])
  await world.advance(100)
  t.deepEqual([(await next).held, namesIn(one, '/locks/3')], [true, names])
})
