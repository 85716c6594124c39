/** The arithmetic of leases. */
import test from 'ava'
import { HeartbeatLog, Lease } from '../../../lib/app/api/lease.js'
import { heartbeatIntervalMs, leaseMarginMs } from '../../../lib/core/base/time-budget.js'

test('the margin is a tenth of the timeout within 50 … 1000 ms, at least a fiftieth and at most half', (t) => {
  t.is(leaseMarginMs(100), 50)
  t.is(leaseMarginMs(300), 50)
  t.is(leaseMarginMs(4000), 400)
  t.is(leaseMarginMs(40_000), 1000)
  t.is(leaseMarginMs(100_000), 2000)
})

test('a lease of any length ends before the session, also if one clock runs 1 % slow and the other 1 % fast', (t) => {
  for (const timeoutMs of [500, 10_000, 60_000, 3_600_000, 86_400_000]) {
    const lease = new Lease(timeoutMs)
    lease.confirm({ mono: 0, wall: 0 })
    const expiredAt = timeoutMs / 1.01
    t.false(lease.alive(expiredAt * 0.99, expiredAt * 0.99), `${timeoutMs} ms`)
  }
})

test('several heartbeats fit into every lease', (t) => {
  for (const timeoutMs of [100, 300, 1000, 10_000, 86_400_000]) {
    const leaseMs = timeoutMs - leaseMarginMs(timeoutMs)
    t.true(heartbeatIntervalMs(timeoutMs) < leaseMs, `${timeoutMs}`)
    t.true(heartbeatIntervalMs(timeoutMs) <= 2000)
  }
})

test('a lease that was never confirmed is not alive', (t) => {
  t.false(new Lease(10_000).alive(0, 0))
})

test('heartbeats that cannot extend a lease are dropped', (t) => {
  const log = new HeartbeatLog()
  const first = log.send({ mono: 0, wall: 0 }, 1000)
  const second = log.send({ mono: 900, wall: 900 }, 1000)
  log.send({ mono: 1000, wall: 1000 }, 1000)
  t.is(log.sentAt(first), undefined)
  t.is(log.sentAt(second)?.mono, 900)
})
