// The whole messages with which a session refuses reads and quotas, and explains its expiry.
import test from 'ava'
import { BlockMeter } from '../../../lib/app/session/lifecycle/block-meter.js'
import { warningsOf } from '../recipes/fake-session.js'
import { openScene } from './fake-replica.js'
import { VirtualClock } from './virtual-clock.js'

test('a wrong read or quota is refused with what was expected and what was received', async (t) => {
  const { session } = await openScene()
  await session.create('/q')
  await session.create('/q/r')
  await session.setQuota('/q', { count: 0 })
  const reserved = 'cannot have a quota: quotas are not allowed on the root or in /zookeeper'
  const limit = 'must be a non-negative integer, or −1 for no limit, not'
  const quota =
    (path: string, limits: unknown = { count: 1 }) =>
    () =>
      session.setQuota(path, limits as never)
  const rows: [() => Promise<unknown>, string, string?][] = [
    [() => session.multiRead('/a' as never), 'multiRead needs an array of reads, not "/a"'],
    [
      () => session.multiRead([undefined as never]),
      'each read of a multiRead must be built with op.getData() or op.getChildren(), not undefined',
    ],
    [quota('/'), `/ ${reserved}`],
    [quota('/zookeeper'), `/zookeeper ${reserved}`],
    [quota('/zookeeper/a'), `/zookeeper/a ${reserved}`],
    [quota('/q', null), 'a quota must be an object, not null'],
    [quota('/q', 5), 'a quota must be an object, not 5'],
    [quota('/q', {}), 'a quota needs at least one of count, bytes, hardCount, hardBytes'],
    [quota('/q', { hardBytes: -2 }), `option 'hardBytes' ${limit} -2`],
    [quota('/q', { bytes: 1.5 }), `option 'bytes' ${limit} 1.5`],
    [quota('/q/r'), '/q/r cannot have a quota: it would be nested with that of /q'],
    [quota('/'.padEnd(4064, 'x')), 'a path with a quota may have at most 4063 bytes, not 4064'],
    [quota('/absent'), 'the quota of /absent could not be changed: NO_NODE', 'NO_NODE'],
    [() => session.removeQuota('/q/r'), '/q/r has no quota', 'NO_NODE'],
  ]
  for (const [run, message, code = 'BAD_ARGUMENTS'] of rows)
    await t.throwsAsync(run, { code, message })
  await session.setQuota('/q', { bytes: 5, hardCount: -1 })
  t.deepEqual(await session.getQuota('/q'), { count: 0, bytes: 5, used: { count: 2, bytes: 0 } })
})

test('a blocked thread is blamed once for an expiry, if a timer was half a timeout late near the end of the lease', (t) => {
  const warning =
    "a session has expired, because this thread was blocked or its process was paused for up to 2.1 s. The option 'sessionTimeout' is 4000 ms. Raise it, or move long computations to a worker thread"
  for (const [blockMs, leaseLeftMs, hasEndedLease, warnings] of [
    [2099, 0, false, []],
    [2100, 0, true, [warning]],
    [2100, 1, false, [warning]],
    [2100, 2000, false, [warning]],
    [2100, 2001, false, []],
  ] as const) {
    const clock = new VirtualClock()
    const meter = new BlockMeter(clock)
    meter.setTimer(100, () => undefined)
    clock.block(blockMs)
    const leaseUntil = clock.mono() + leaseLeftMs
    clock.advance(0)
    // A short block afterwards does not hide the long one.
    meter.setTimer(0, () => undefined)
    clock.block(60)
    t.is(meter.hasEndedLease(4000, leaseUntil), hasEndedLease)
    t.deepEqual(
      warningsOf(() => [1, 2].map(() => meter.onExpiry(4000, leaseUntil))),
      [...warnings],
    )
  }
})
