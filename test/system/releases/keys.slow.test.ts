/**
 * `Store` and `consume` need nothing of a leader that 0.1.0 lacks, and keep within the limits of a
 * member of 0.3.0.
 */
import type * as Library from '../../../lib/index.js'
import { RateLimiter, Store } from '../../../lib/recipes/index.js'
import type * as Recipes from '../../../lib/recipes/index.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { V0_1_0, V0_3_0, test } from './test.js'

test('a store and the keys of a rate limiter work while 0.1.0 leads', async (t) => {
  const base = temporaryDirectory(t)
  const peers = { 1: `unix:${base}/1.sock` }
  const start = async (build: Build, id: number): Promise<Library.Session> => {
    const { join } = (await import(`${build.library}index.js`)) as typeof Library
    const place = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock`, peers }
    const zk = await join({ ...place, observer: id !== 1, sessionTimeout: 60_000 })
    t.teardown(() => zk.close())
    return zk
  }
  await start(V0_1_0, 1)
  const zk = await start(TODAY, 2)
  const store = new Store(zk, '/store')
  const limiter = new RateLimiter(zk, '/limits', { limit: 1, interval: 60_000 })
  t.deepEqual(await Promise.all([store.add('n'), store.add('n')]), [1, 2])
  t.like(await Promise.all([limiter.consume('k'), limiter.consume('k')]), [
    { allowed: true },
    { allowed: false },
  ])
  await Promise.all([store.clear(), limiter.reset('k')])
  const isEmpty = (path: string): boolean => zk.existsSync(path)?.numChildren === 0
  await eventually('no znode is left', () => isEmpty('/store') && isEmpty('/limits'))
})

test('beside an observer of 0.3.0, another observer stores as many keys as that release', async (t) => {
  const base = temporaryDirectory(t)
  const peers = { 1: `unix:${base}/1.sock` }
  const start = async (build: Build, id: number): Promise<Library.Session> => {
    const { join } = (await import(`${build.library}index.js`)) as typeof Library
    const place = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock`, peers }
    const zk = await join({ ...place, observer: id !== 1, sessionTimeout: 60_000 })
    t.teardown(() => zk.close())
    zk.scope.core.localState.heapBytes = 2 ** 21
    return zk
  }
  await start(TODAY, 1)
  const [old, zk] = [await start(V0_3_0, 2), await start(TODAY, 3)]
  const { Store: OldStore } = (await import(`${V0_3_0.library}recipes/index.js`)) as typeof Recipes
  const fill = async (store: Store): Promise<[size: number, refusal: string]> => {
    for (let keys = 1000; ; keys += 50) {
      const writes = Array.from({ length: 50 }, (_, n) => store.set(`${keys + n}`, 'value'))
      const refusal = (await Promise.allSettled(writes)).find((one) => one.status === 'rejected')
      if (refusal !== undefined) return [store.size, String(refusal.reason)]
    }
  }
  const own = new OldStore(old, '/old', { ttl: 3_600_000 })
  const [oldSize] = await fill(own)
  await own.clear()
  const [size, refusal] = await fill(new Store(zk, '/new', { ttl: 3_600_000 }))
  t.true(Math.abs(size - oldSize) <= 100, `${size} keys, and ${oldSize} with 0.3.0`)
  t.regex(refusal, /while a member runs Vivarium 0\.3\.0/)
  await old.sync()
  t.is((await new OldStore(old, '/new').ready()).size, size)
  t.true(await own.set('login', 'ann'))
})
