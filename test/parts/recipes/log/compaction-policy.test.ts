// When the log of a store is compacted.
import test from 'ava'
import {
  isDueInBackground,
  planWrite,
  tightLogShareOf,
} from '../../../../lib/recipes/log/compaction-policy.js'
import type {
  Contents,
  LogState,
  WritePlan,
} from '../../../../lib/recipes/log/compaction-policy.js'

const MIB = 2 ** 20

test('a write starts a compaction of a long log, and waits for an overdue one', (t) => {
  const usual = {
    tableBytes: 0,
    isCompactingHere: false,
    isLocked: false,
    isOutrun: false,
    hasJustFailed: false,
  }
  const rows: [Partial<LogState>, atOneMib: WritePlan, aboveTwoMib: WritePlan][] = [
    [{}, 'compact', 'compactFirst'],
    [{ tableBytes: 2 * MIB }, 'write', 'compact'],
    [{ isLocked: true }, 'postpone', 'breakHold'],
    [{ isLocked: true, isCompactingHere: true }, 'compact', 'compactFirst'],
    [{ hasJustFailed: true }, 'postpone', 'postpone'],
    [{ isOutrun: true, isLocked: true }, 'leaveToOthers', 'leaveToOthers'],
  ]
  for (const [state, ...plans] of rows) {
    const planAt = (logBytes: number): WritePlan => planWrite({ ...usual, ...state, logBytes })
    t.deepEqual([MIB - 1, MIB, 2 * MIB + 1].map(planAt), ['write', ...plans], JSON.stringify(state))
  }
})

test('a short log is compacted when it is old, or when no key is left', (t) => {
  const usual: Contents = {
    znodes: 'log',
    tableBytes: 100,
    keys: 2,
    expiredKeys: 0,
    needsReplies: false,
  }
  const rows: [Partial<Contents>, isQuiet: boolean, ageMs: number, isDue: boolean][] = [
    [{}, true, 4999, false],
    [{}, false, 5000, true],
    [{ tableBytes: 1e6 }, true, 49_999, false],
    [{ tableBytes: 1e6 }, true, 50_000, true],
    [{ expiredKeys: 2 }, true, 0, true],
    [{ expiredKeys: 2 }, false, 0, false],
    [{ znodes: 'checkpoint', expiredKeys: 1 }, true, 5000, false],
    [{ znodes: 'checkpoint', expiredKeys: 2 }, true, 0, true],
    [{ znodes: 'checkpoint', keys: 0 }, true, 0, true],
    [{ znodes: 'checkpoint', keys: 0, needsReplies: true }, true, 5000, false],
    [{ znodes: 'none', keys: 0 }, true, 5000, false],
  ]
  for (const [index, [contents, isQuiet, ageMs, isDue]] of rows.entries())
    t.is(isDueInBackground({ ...usual, ...contents }, isQuiet, ageMs), isDue, `row ${index}`)
})

test('in a tight state a log may take a quarter of a checkpoint, or 128 KiB', (t) => {
  t.deepEqual([tightLogShareOf(MIB, 4 * MIB), tightLogShareOf(MIB / 8, 0)], [1, 1])
})
