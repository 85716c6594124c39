/** The times that are derived from other times. Members and clients rely on each other's. */
import test from 'ava'
import { grantedTimeoutMs } from '../../../lib/app/api/lease.js'
import * as budget from '../../../lib/core/base/time-budget.js'
import { clockZxid } from '../../../lib/core/protocol/zxid.js'
import { pingPauseMs } from '../../../lib/core/replica/leader/leases.js'
import { quietTickMs } from '../../../lib/core/zab/options.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import { Retries } from '../../../lib/shell/host/retries.js'

test('an election timeout gives fixed pings, ticks and waits', (t) => {
  for (const [timeoutMs, pingMs, tickMs, recoveryMs, lateMs, shortestSessionMs] of [
    [1200, 200, 250, 2000, 1500, 2400],
    [3000, 500, 500, 2000, 1500, 6000],
    [3003, 500.5, 500.5, 2002, 1502, 6006],
    [60_000, 10_000, 10_000, 40_000, 30_000, 120_000],
  ] as const) {
    t.is(budget.pingIntervalMs(timeoutMs), pingMs)
    t.is(quietTickMs({ tickMs: 250, silenceMs: timeoutMs }), tickMs)
    t.like(budget.timeBudgetOf(timeoutMs), { recoveryMs, lateMs, shortestSessionMs })
  }
})

test('a session timeout gives fixed heartbeats and margins', (t) => {
  for (const [timeoutMs, heartbeatMs, marginMs, overdueMs, pauseMs] of [
    [90, 30, 45, 1000, 9],
    [240, 50, 50, 1000, 24],
    [600, 100, 60, 1000, 60],
    [2400, 400, 240, 1200, 240],
    [6000, 1000, 600, 2500, 600],
    [12_000, 2000, 1000, 3500, 1200],
    [50_000, 2000, 1000, 3500, 5000],
    [50_050, 2000, 1001, 3500, 5005],
  ] as const)
    t.deepEqual(
      [
        budget.heartbeatIntervalMs(timeoutMs),
        budget.leaseMarginMs(timeoutMs),
        budget.leaseOverdueMs(budget.DEFAULT_TIME_BUDGET, timeoutMs),
        pingPauseMs(timeoutMs),
      ],
      [heartbeatMs, marginMs, overdueMs, pauseMs],
    )
})

test('a granted session timeout is whole, and between half a second and a day', (t) => {
  t.deepEqual(
    [499, 500, 500.1, 86_400_000, 86_400_001].map(grantedTimeoutMs),
    [500, 500, 501, 86_400_000, 86_400_000],
  )
})

test("a gateway's range of session timeouts follows from its tick and the election timeout", (t) => {
  for (const [options, electionTimeoutMs, timeoutMsMin, timeoutMsMax] of [
    [{}, 3000, 4000, 40_000],
    [{}, 12_000, 4000, 40_000],
    [{}, 12_003, 4000, 40_010],
    [{ tickTime: 100 }, 3000, 500, 2000],
    [{ tickTime: 100 }, 3003, 500, 10_010],
    [{ minSessionTimeout: 40_001 }, 3000, 40_001, 40_001],
  ] as const)
    t.like(checkOptions(options, electionTimeoutMs), { timeoutMsMin, timeoutMsMax })
})

test('a failed replica is loaded again six times, after fixed delays', (t) => {
  const retries = new Retries()
  t.deepEqual(
    Array.from({ length: 7 }, () => retries.next(0)?.delayMs),
    [100, 200, 400, 800, 1600, 3200, undefined],
  )
})

test('the clock gives a new ensemble a fixed first zxid', (t) => {
  for (const [time, epoch, counter] of [
    ['2025-01-01T00:00:00Z', 0, 0],
    ['2026-01-01T00:04:59Z', 0, 0],
    ['2026-01-01T00:05:00Z', 1, 0],
    ['2026-08-16T13:17:30Z', 65_535, 0],
    ['2026-08-16T13:22:30Z', 65_536, 250],
    ['2035-12-20T21:15:00Z', 1_048_575, 0],
    ['2035-12-20T21:50:00Z', 1_048_576, 250],
    ['2035-12-20T22:20:00Z', 1_048_577, 0],
    ['2200-01-01T00:00:00Z', 1_966_080, 0],
  ] as const)
    t.is(clockZxid(Date.parse(time), 1000), epoch * 2 ** 32 + counter, time)
})
