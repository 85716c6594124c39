/** Values of another realm, which Jest and jsdom create, and of a second copy of this package. */
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { runInNewContext } from 'node:vm'
import test from 'ava'
import { codeOf, isBytes, isError, reasonOf } from '../../../lib/core/base/kind.js'
import { Session, ZooKeeperError } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { ensemble } from '../../virtual-time.js'
import { rootPath } from '../../support.js'

const require = createRequire(import.meta.url)
const copy = {
  ...require(rootPath('dist/commonjs/index.js')),
  ...require(rootPath('dist/commonjs/recipes/index.js')),
}

test('errors and bytes of another realm are recognized', (t) => {
  const error: unknown = runInNewContext("Object.assign(new Error('full'), { code: 'ENOSPC' })")
  t.false(error instanceof Error)
  t.true(isError(error))
  t.is(reasonOf(error), 'full')
  t.is(codeOf(error), 'ENOSPC')
  t.true(isBytes(runInNewContext('new Uint8Array(2)')))
  t.true(isBytes(Buffer.alloc(1)))
  for (const other of [new Uint16Array(1), new DataView(new ArrayBuffer(1)), [1], 'a', null]) {
    t.false(isBytes(other))
  }
})

test('requests accept bytes and signals of another realm', async (t) => {
  const world = await ensemble()
  const zk = await world.join(1)
  // jsdom's signals are no instances of Node's class.
  const { signal: own } = new AbortController()
  const signal = {
    aborted: false,
    throwIfAborted: () => own.throwIfAborted(),
    addEventListener: own.addEventListener.bind(own),
    removeEventListener: own.removeEventListener.bind(own),
  } as unknown as AbortSignal
  await zk.create('/a', runInNewContext('new Uint8Array([1, 2])'), { signal })
  t.deepEqual([...zk.getDataSync('/a').data], [1, 2])
  await world.close()
})

test('a recipe accepts a session of another copy of the package', async (t) => {
  const world = await ensemble()
  const zk = await world.join(1)
  t.is(await new copy.Lock(zk, '/lock').with(async () => 'held'), 'held')
  t.throws(() => new copy.Lock({}, '/lock'), { code: 'BAD_ARGUMENTS' })
  t.throws(() => new Lock(copy, '/lock'), { code: 'BAD_ARGUMENTS' })
  t.true(zk instanceof copy.Session)
  t.true(zk instanceof Session)
  await world.close()
})

test('without a leader, a timeout withdraws the write of a recipe of another copy', async (t) => {
  const world = await ensemble()
  t.teardown(() => world.close())
  const store = new copy.Store(await world.join(1, { sessionTimeout: 60_000 }), '/store')
  await store.set('key', 1)
  for (const id of [2, 3]) await world.kill(id)
  await world.advance(8000)
  const error: Error = await store.set('key', 2, { timeout: 200 }).catch((thrown: Error) => thrown)
  t.is(error.name, 'TimeoutError')
})

test('an error is an instance of the class of each copy, and of no subclass', (t) => {
  const error = new ZooKeeperError('NO_NODE', 'no such znode')
  class Own extends ZooKeeperError {}
  t.true(error instanceof copy.ZooKeeperError)
  t.true(new copy.ZooKeeperError('NO_NODE', 'no such znode') instanceof ZooKeeperError)
  t.false(error instanceof Own)
  t.true(new Own('NO_NODE', 'no such znode') instanceof Own)
  t.false(new Error('other') instanceof ZooKeeperError)
})

test('the published classes of recipes have their own names', async (t) => {
  const modules = await import(pathToFileURL(rootPath('dist/module/recipes.js')).href)
  for (const recipes of [modules, require(rootPath('dist/commonjs/recipes/index.js'))]) {
    const names = Object.keys(recipes).filter((name) => /^[A-Z][a-z]/.test(name))
    t.true(names.includes('Store'))
    for (const name of names) t.is(recipes[name].name, name)
  }
})
