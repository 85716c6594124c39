import test from 'ava'
import { makeZxid } from '../../../../../lib/core/protocol/zxid.js'
import type { Txn } from '../../../../../lib/core/tree/txn.js'
import type { Entry } from '../../../../../lib/core/zab/entry.js'
import type { Observation } from '../../observation.js'
import { entry, opens } from '../history.js'
import { Integrity } from './integrity.js'
import { applied, decided, isGreen, isRed } from '../verdict.js'

const make = (): Integrity => new Integrity()
const [first, second] = [opens(makeZxid(1, 1)), opens(makeZxid(1, 2))]
const logs = (replica: number, ...entries: Entry<Txn>[]): Observation => {
  return { kind: 'appended', replica, incarnationKey: replica, entries }
}
const leads: Observation = {
  kind: 'established',
  replica: 1,
  epoch: 1,
  incarnationKey: 1,
  holdsAllDecided: true,
}

test('the checker accepts txns that are delivered as the leader proposed them', (t) => {
  isGreen(t, make, logs(1, first, second), leads, logs(2, first, second))
  isGreen(t, make, leads, logs(1, first), logs(2, first), applied(2, 0, first), decided(first))
})

test('the checker rejects a txn that has no proposal or differs from it', (t) => {
  const other = entry(first.zxid, { kind: 'sync' })
  isRed(t, make, applied(2, 0, first))
  isRed(t, make, logs(1, first), logs(2, other))
  isRed(t, make, logs(1, first), applied(2, 0, other))
})

test('only the leader of an epoch may propose its txns', (t) => {
  isRed(t, make, logs(1, first), logs(2, second))
  isRed(t, make, logs(2, first), leads, decided(first))
})

test('a replica may deliver a txn again only after a reload', (t) => {
  const loads: Observation = { kind: 'loaded', replica: 2, position: 0 }
  isRed(t, make, logs(1, first), applied(2, 0, first), applied(2, 0, first))
  isGreen(t, make, logs(1, first), applied(2, 0, first), loads, applied(2, 0, first))
})

test('a leader that keeps its epoch may propose a zxid again only if nobody else has seen its txn', (t) => {
  const other = entry(second.zxid, { kind: 'sync' })
  const keeps = {
    kind: 'epochKept',
    replica: 1,
    incarnationKey: 1,
    epoch: 1,
    lastZxid: first.zxid,
  } as const
  isGreen(t, make, logs(1, first, second), logs(2, first), keeps, logs(1, other))
  isRed(t, make, logs(1, first, second), logs(2, first, second), keeps)
  isRed(
    t,
    make,
    logs(1, first, second),
    applied(1, 0, first),
    applied(1, first.zxid, second),
    keeps,
  )
})
