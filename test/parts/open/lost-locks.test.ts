// The loss of a lock is reported once, and does not end a process that has dropped the promise.
import { once } from 'node:events'
import test from 'ava'
import { Lock } from '../../../lib/recipes/index.js'
import { warningsLike } from '../../support.js'
import { inBoth } from './support.js'

const untilLost = ({ lost }: { readonly lost: AbortSignal }): Promise<unknown> =>
  once(lost, 'abort')

inBoth(test.serial, 'a lost lock causes a warning only if nobody awaits it', async (t, scene) => {
  const { world, one, two, expire } = scene
  const warnings = warningsLike(t, /was lost while its function ran/)
  void one.lock('dropped', untilLost)
  void new Lock(one.zk, '/dropped').with(untilLost)
  void two.lock('closed', untilLost)
  void new Lock(two.zk, '/closed').with(untilLost)
  const awaited = Promise.allSettled([
    one.lock('awaited', untilLost),
    new Lock(one.zk, '/awaited').with(untilLost),
  ])
  await world.advance(1000)
  await two.close()
  await expire(one)
  for (const result of await awaited) t.like(result, { reason: { code: 'LOCK_LOST' } })
  const paths = (await warnings()).map((warning) => warning.split(' ')[2]!)
  t.deepEqual(paths.sort(), ['/dropped', '/locks/dropped'])
})
