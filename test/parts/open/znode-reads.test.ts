/** A znode's read reaches its caller before a later change fires a watch on its path. */
import test from 'ava'
import { op } from '../../../lib/index.js'
import type { Coordinator } from '../../../lib/index.js'
import { inBoth } from './support.js'

/** Passes a result on through many microtasks, as the layers of a framework do. */
async function throughLayers<T>(call: Promise<T>): Promise<T> {
  for (let layer = 0; layer < 50; layer++) await call
  return call
}

const EARLIER: Record<string, (zk: Coordinator) => Promise<unknown>> = {
  'a write': (zk) => zk.setData('/a', '1'),
  'a patient write': (zk) => zk.patient.setData('/a', '1'),
  'a sync': (zk) => zk.sync(),
}

for (const [name, earlier] of Object.entries(EARLIER)) {
  inBoth(
    test,
    `a znode's read behind ${name} arrives before its watch`,
    async (t, { one: { zk } }) => {
      await zk.patient.create('/a', '1')
      for (let left = 10; left > 0; left--) {
        const seen: string[] = []
        await Promise.all([
          earlier(zk),
          throughLayers(zk.getData('/a', { watch: () => seen.push('event') })).then(() =>
            seen.push('read'),
          ),
          zk.setData('/a', '2').then(() => seen.push('written')),
        ])
        t.deepEqual(seen, ['read', 'event', 'written'])
      }
    },
  )
}

inBoth(
  test,
  'no read below a recursive watch arrives outdated',
  async (t, { world, one: { zk } }) => {
    await zk.createPath('/a/b')
    let events = 0
    const lags: number[] = []
    const read = async (): Promise<void> => {
      const { stat } = await throughLayers(zk.getData('/a/b'))
      lags.push(events - stat.version)
    }
    const multiRead = async (): Promise<void> => {
      const [result] = await throughLayers(zk.multiRead([op.getData('/a/b')]))
      if (result.kind === 'getData') lags.push(events - result.stat.version)
    }
    await zk.addWatch('/a', 'persistentRecursive', () => (events += 1))
    for (const each of [read, multiRead, read, multiRead])
      void Promise.all([each(), zk.setData('/a/b', '')])
    await world.until(() => lags.length === 4)
    t.deepEqual(lags, [0, 0, 0, 0])
  },
)

inBoth(
  test,
  "no read in a watch's listener or its next tick arrives outdated",
  async (t, { world, one, zk }) => {
    await one.zk.create('/a')
    let events = 0
    const lags: number[] = []
    const read = (): void =>
      void throughLayers(one.zk.getData('/a')).then(({ stat }) => lags.push(events - stat.version))
    await one.zk.addWatch('/a', 'persistent', () => {
      events += 1
      read()
      queueMicrotask(() => process.nextTick(read))
    })
    for (let left = 5; left > 0; left--) void zk.setData('/a', '')
    await world.until(() => lags.length === 10)
    t.deepEqual(new Set(lags), new Set([0]))
  },
)

inBoth(test, "a read accepts an older polyfill's signal", async (t, { one: { zk } }) => {
  const signal = Object.assign(new EventTarget(), { aborted: false }) as AbortSignal
  t.is(await zk.exists('/none', { signal }), null)
  await t.throwsAsync(zk.getChildren('/none', { signal }), { code: 'NO_NODE' })
})
