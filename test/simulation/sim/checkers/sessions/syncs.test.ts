import test from 'ava'
import type { Observation } from '../../observation.js'
import { Run, entry, opens } from '../history.js'
import { Violation } from '../../observation.js'
import { Syncs } from './syncs.js'

const write = (zxid: number, cxid: number) => entry(zxid, { kind: 'sync' }, { session: 1, cxid })
const syncing = (afterCxid: number): Observation => {
  return { kind: 'syncing', at: 0, request: 9, view: 1, session: 7, afterCxid }
}
const synced = (position: number): Observation => ({ kind: 'synced', request: 9, position })
const violation = { instanceOf: Violation }

function started(): Run {
  const run = new Run()
  run.checker = new Syncs(run.decided)
  return run.decide(opens(1), opens(2)).see({ kind: 'opened', number: 7, session: 1 })
}

test('a sync shows every txn that was committed before its call', (t) => {
  started().see(syncing(0)).decide(opens(3)).see(synced(2))
  t.throws(() => started().see(syncing(0), synced(1)), violation)
})

test('a sync keeps its place among the requests of its session', (t) => {
  const between = () => started().see(syncing(1)).decide(write(3, 1), write(4, 2))
  between().see(synced(3))
  between().see({ kind: 'jumping', view: 1, from: 2, to: 4 }, synced(4))
  t.throws(() => between().see(synced(2)), violation)
  t.throws(() => between().see(synced(4)), violation)
})

test('the sync of a living session is settled once', (t) => {
  const quiet = { kind: 'quiet', liveSessions: [] } as const
  started().see(syncing(0), { kind: 'abandoned', session: 7 }, quiet)
  t.throws(() => started().see(syncing(0), quiet), violation)
  t.throws(() => started().see(syncing(0), synced(2), synced(2)), violation)
})
