/** The znodes that the recipes store. Their names must never change. */
import test from 'ava'
import type { Session } from '../../../lib/index.js'
import { KAZOO_LABEL, LABEL, MESSAGES } from '../../../lib/recipes/common/znode-names.js'
import * as recipes from '../../../lib/recipes/index.js'
import { pathsOf } from '../../../lib/recipes/limits/permit-znodes.js'
import { timerPath } from '../../../lib/recipes/queue/schedules/schedule-format.js'
import { jobIdOf } from '../../../lib/recipes/queue/schedules/schedule-options.js'
import { checkpointPath, lockPath } from '../../../lib/recipes/log/log-znodes.js'
import { keptPath, subscribersPath } from '../../../lib/recipes/topic/topic-messages.js'
import { scene } from './support.js'

/** Lists the paths of the leaves at or below a znode. */
function leavesOf(zk: Session, path: string): string[] {
  const { children } = zk.getChildrenSync(path)
  if (children.length === 0) return [path]
  return children.toSorted().flatMap((name) => leavesOf(zk, `${path}/${name}`))
}

test('the id of a scheduled job has its time', (t) => {
  t.is(jobIdOf('日/x', 1_800_000_000_001), '日/x@2027-01-15T08:00:00.001Z')
})

test("the timer of a queue's schedule has its id, which is hashed above 64 bytes", (t) => {
  for (const [id, name] of [
    ['a/b@c', 'a%2Fb@c'],
    [`${'日'.repeat(21)}x`, `${'日'.repeat(21)}x`],
    [`${'日'.repeat(21)}é`, '%huLNjcE7DVViXKrsWVjNaiY4qKptmQunr41V-cpGyZDM'],
  ] as const) {
    const schedule = { definition: { id }, nextAt: 12, revision: '3-4' }
    t.is(timerPath('/q', schedule as never), `/q/timers/${name}@12,3-4`)
  }
})

test('stores, topics and rate limiters have fixed paths', (t) => {
  const store = { path: '/s', kind: 'store' } as never
  const limits = { path: '/', kind: 'limits' } as never
  const session = { scope: { toTreePath: (path: string) => `/app${path}` } } as never
  const { log, priority } = pathsOf(session, { path: '/日%2F' } as never)
  for (const [path, stored] of [
    [lockPath(store), '/s/store-compacting'],
    [lockPath(limits), '/limits-compacting'],
    [checkpointPath(store, 12), '/s/store-keys-12'],
    [checkpointPath(limits, 2 ** 48, 0), '/limits-keys-281474976710656-0'],
    [subscribersPath('/t'), '/t/subscribers'],
    [keptPath('/t'), '/t/kept-'],
    [keptPath('/t', 0), '/t/kept-0000000000'],
    [keptPath('/t', 2 ** 31), '/t/kept-2147483648'],
    [MESSAGES, 'topic-messages'],
    [log, '/zookeeper/permits/%2Fapp%2F日%252F'],
    [priority, '/zookeeper/permits-first-%2Fapp%2F日%252F'],
  ] as const)
    t.is(path, stored)
})

test('the contenders of each recipe have a fixed label', (t) => {
  t.deepEqual(LABEL, {
    lock: 'lock-',
    reader: '__READ__',
    writer: '__WRIT__',
    candidate: 'latch-',
    permit: 'permit-',
    member: 'member-',
    addition: 'add-',
  })
  t.deepEqual(KAZOO_LABEL, { lock: '__lock__', reader: '__rlock__' })
})

test('locks and barriers leave the znodes that other releases expect', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const [zk] = sessions
  await new recipes.Lock(zk, '/r/lock').acquire()
  void new recipes.Locks(zk, '/r/locks')
    .request('日/x', () => new Promise(() => undefined))
    .catch(() => undefined)
  await new recipes.ReadWriteLock(zk, '/r/read').read.acquire()
  await new recipes.ReadWriteLock(zk, '/r/write').write.acquire()
  await new recipes.Semaphore(zk, '/r/semaphore', 2).acquire()
  await new recipes.SimpleLock(zk, '/r/simple').acquire()
  await new recipes.Barrier(zk, '/r/barrier').close()
  await new recipes.DoubleBarrier(zk, '/r/double', 1).enter()
  await world.advance(100)
  t.deepEqual(leavesOf(zk, '/r'), [
    '/r/barrier',
    `/r/double/${zk.id}-1-member-0000000000`,
    '/r/double/ready',
    `/r/lock/${zk.id}-lock-0000000000`,
    `/r/locks/日%2Fx/${zk.id}-__WRIT__0000000000`,
    `/r/read/${zk.id}-__READ__0000000000`,
    `/r/semaphore/${zk.id}-permit-0000000000`,
    '/r/simple',
    `/r/write/${zk.id}-__WRIT__0000000000`,
  ])
})
