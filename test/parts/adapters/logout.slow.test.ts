/**
 * express-session's store while requests run at the same time. The objects of requests are the
 * library's own.
 */
import { promisify } from 'node:util'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import session from 'express-session'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import type { Foreign } from '../../../lib/adapters/peer.js'
import type { Session } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { simulated } from '../client/simulated.js'

interface Scene {
  readonly world: Ensemble
  readonly zk: Session
  /** At the leader. */
  readonly near: SessionStore
  readonly far: SessionStore
}

const HOUR_MS = 3_600_000

async function start(t: ExecutionContext): Promise<Scene> {
  const world = await ensemble({ size: 1, observers: 1, seed: 1 })
  t.teardown(() => world.close())
  const [zk, other] = [await world.join(1), await world.join(2, { resume: true })]
  const [near, far] = [new SessionStore(zk, '/logins'), new SessionStore(other, '/logins')]
  return { world, zk, near, far }
}

function call(object: Foreign, method: string, ...args: unknown[]): Promise<Foreign> {
  return promisify(object[method]).apply(object, args)
}

/** Returns the object of a request that has come without a cookie. */
function newLogin(store: SessionStore): Foreign {
  session({ store, secret: 's', resave: true, saveUninitialized: true, genid: () => 'id' })
  const request: Foreign = { sessionStore: store, headers: {} }
  ;(store as Foreign).generate(request)
  return request.session
}

function save(login: Foreign, value: unknown): Promise<void> {
  return call(Object.assign(login, { value }), 'save')
}

async function valueIn(store: SessionStore): Promise<unknown> {
  return (await call(store, 'get', 'id'))?.value
}

for (const method of ['destroy', 'clear']) {
  test(`after ${method}, no object of a request brings its login back`, async (t) => {
    const { near, far } = await start(t)
    const created = newLogin(far)
    await save(created, 'first')
    const loaded = await call(far, 'load', 'id')
    await call(loaded, 'reload')
    const plain = await call(far, 'get', 'id')
    await call(near, method, ...(method === 'destroy' ? ['id'] : []))
    for (const login of [created, loaded, loaded.req.session, plain]) {
      await call(far, 'set', 'id', login)
      t.is(await call(near, 'get', 'id'), null)
    }
  })
}

test('a process that lags behind a logout does not undo it, and one that lags behind a save can save', async (t) => {
  const { world, near, far } = await start(t)
  const [quick, results] = [newLogin(near), [] as unknown[]]
  await save(quick, 'first')
  const slow = await call(far, 'load', 'id')
  for (const meanwhile of [() => save(quick, 'quick'), () => call(quick, 'destroy')]) {
    await world.partition([1], [2])
    await meanwhile()
    await Promise.all([save(slow, 'slow'), world.heal()])
    results.push(await valueIn(near))
  }
  t.deepEqual(results, ['slow', undefined])
})

test('the calls of one request keep their order without await', async (t) => {
  const { near, far } = await start(t)
  const login = newLogin(far)
  for (const values of [
    [1, 2, 3],
    [4, 5, 6],
  ]) {
    const saves = values.map((value) => save(login, value))
    t.is(await valueIn(far), values[2])
    await Promise.all(saves)
    t.is(await valueIn(near), values[2])
  }
  await Promise.all([save(login, 7), save(login, 8), call(login, 'destroy')])
  t.is(await valueIn(near), undefined)
})

test('a save costs one write, and many at once cost two', async (t) => {
  const { zk, near } = await start(t)
  const login = newLogin(near)
  await save(login, 0)
  const nextZxid = async (): Promise<number> => (await zk.setData('/', '')).mzxid
  const costs: number[] = []
  for (const length of [1, 50]) {
    const before = await nextZxid()
    await Promise.all(Array.from({ length }, (_, index) => save(login, index)))
    costs.push((await nextZxid()) - before - 1)
  }
  t.deepEqual(costs, [1, 2])
})

test('the save of a distant client ends while a replica saves the same login without a pause', async (t) => {
  const { machine, client, other } = await simulated(t)
  const [near, far] = [new SessionStore(other, '/logins'), new SessionStore(client, '/logins')]
  const busy = newLogin(near)
  await save(busy, 0)
  const slow = await call(far, 'load', 'id')
  machine.delayMs = { up: 20, down: 20 }
  let [isSaved, rounds] = [false, 0]
  const saving = save(slow, 'slow').then(() => (isSaved = true))
  while (!isSaved && rounds < 1000) await save(busy, (rounds += 1))
  await saving
  t.true(rounds < 1000)
})

test('a login can be saved again after its first save has failed', async (t) => {
  const { near } = await start(t)
  const login = newLogin(near)
  await t.throwsAsync(save(login, 'x'.repeat(2 ** 23)), { code: 'DATA_TOO_LARGE' })
  await save(login, 'small')
  t.is(await valueIn(near), 'small')
})

test('a program can create a login from its own object, and copy one to another id or store', async (t) => {
  const { zk, near } = await start(t)
  const own = { value: 'own', cookie: {} }
  await call(near, 'set', 'id', own)
  await call(near, 'destroy', 'id')
  await call(near, 'set', 'id', own)
  const [read, other] = [await call(near, 'get', 'id'), new SessionStore(zk, '/other')]
  await call(near, 'set', 'copy', read)
  await call(other, 'set', 'id', read)
  await call(near.createSession({ sessionID: 'made', sessionStore: near }, own), 'save')
  t.deepEqual(
    (await near.all()).map(({ id }) => id),
    ['id', 'copy', 'made'],
  )
  t.is(await valueIn(other), 'own')
})

test('a login whose cookie has an invalid date lives for the option ttl', async (t) => {
  const { world, zk } = await start(t)
  const store = new SessionStore(zk, '/brief', { ttl: 60_000 })
  await call(store, 'set', 'date', { cookie: { expires: new Date(NaN) } })
  await call(store, 'set', 'text', { cookie: { expires: 'next week' } })
  await call(store, 'set', 'touched', { cookie: { expires: new Date(Date.now() + HOUR_MS) } })
  await call(store, 'touch', 'touched', { cookie: { expires: new Date(NaN) } })
  await world.advance(50_000)
  t.is(await call(store, 'length'), 3)
  await world.advance(11_000)
  t.is(await call(store, 'length'), 0)
})

test('a logout that times out takes effect after the outage', async (t) => {
  const { world, near, far } = await start(t)
  await save(newLogin(near), 1)
  await world.partition([1], [2])
  await world.advance(20_000)
  await t.throwsAsync(call(far, 'destroy', 'id'), { name: 'TimeoutError', any: true })
  await world.heal()
  await world.advance(10_000)
  t.is(await valueIn(near), undefined)
})

test('the objects from `all` restore their logins after `clear`', async (t) => {
  const { near } = await start(t)
  await save(newLogin(near), 1)
  const [login] = await near.all()
  await call(near, 'clear')
  await call(near, 'set', 'id', login)
  t.is(await valueIn(near), 1)
})

test('in a full store, both of two first saves fail', async (t) => {
  const { zk, near } = await start(t)
  await call(near, 'set', 'other', {})
  const login = newLogin(new SessionStore(zk, '/logins', { maxKeys: 1 }))
  const saves = await Promise.allSettled([save(login, 1), save(login, 2)])
  t.like(saves, [{ status: 'rejected' }, { status: 'rejected' }])
})

test('a repeated logout spares a login that this process has created since', async (t) => {
  const { world, near, far } = await start(t)
  await save(newLogin(near), 1)
  await world.partition([1], [2])
  await world.advance(20_000)
  const logout = t.throwsAsync(call(far, 'destroy', 'id'), { name: 'TimeoutError', any: true })
  await world.advance(9000)
  const saving = save(newLogin(far), 2)
  await logout
  await world.heal()
  await saving
  await world.advance(10_000)
  t.is(await valueIn(near), 2)
})
