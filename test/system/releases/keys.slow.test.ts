/** `Store` and `consume` need nothing of a leader that 0.1.0 lacks. */
import type * as Library from '../../../lib/index.js'
import { RateLimiter, Store } from '../../../lib/recipes/index.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { SECOND, test } from './test.js'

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
  await start(SECOND, 1)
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
