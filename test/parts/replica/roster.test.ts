/** Whom an instance probes, and when it is sure of its neighbours. */
import test from 'ava'
import { Roster } from '../../../lib/core/replica/instance/roster.js'

const PACE = { lookUpMs: 5000, roundMs: 1000, probes: 1 }

function scene() {
  const effects: string[] = []
  const roster = new Roster('s', (effect) =>
    effects.push('address' in effect ? String(effect.address) : effect.kind),
  )
  const answer = (now: number, address: string, changes: object = {}): void => {
    const descriptor = { service: 's', id: address, address, hasData: true, known: [], ...changes }
    roster.onDescriptor(now, address, descriptor as never, undefined)
  }
  const step = (now: number) => [roster.advance(now, PACE, []), ...effects.splice(0)]
  return { roster, answer, step }
}

test('a roster names the answers that it lacks, and then waits for a steady list', (t) => {
  const { roster, answer } = scene()
  const lacks = (now = 2999) => roster.uncertainty(now, 2000)
  t.is(lacks(), 'the list of instances (it has not answered yet)')
  roster.onListed(0, [], 'ENOTFOUND')
  t.is(lacks(), 'the list of instances (ENOTFOUND)')
  roster.onListed(1000, ['d', 'c', 'b', 'a'], undefined)
  roster.onDescriptor(1000, 'c', undefined, 'refused')
  t.is(lacks(), 'an answer from a, b (no answer yet), c (refused) and 1 more')
  answer(1000, 'a')
  roster.onDescriptor(1000, 'b', undefined, undefined)
  t.is(lacks(), 'an answer from b (no answer), c (refused), d (no answer yet)')
  for (const address of ['b', 'c', 'd']) answer(1000, address)
  roster.onListed(2000, ['a', 'b', 'c', 'd'], undefined)
  t.deepEqual([lacks(), lacks(3000)], ['the list of instances to stay the same', undefined])
  roster.onListed(3000, ['a', 'b', 'c', 'e'], undefined)
  t.true(roster.hasNewcomer)
  answer(3000, 'e')
  t.deepEqual([roster.hasNewcomer, lacks(3000)], [false, 'the list of instances to stay the same'])
})

test('new addresses are probed at once, and known ones in turn', (t) => {
  const { roster, answer, step } = scene()
  t.deepEqual(step(0), [1000, 'lookUp'])
  roster.onListed(1, ['a', 'b'], undefined)
  t.deepEqual(step(1), [1000, 'a', 'b'])
  answer(2, 'a', { known: ['c'], voter: false })
  answer(2, 'b', { service: 'other', known: ['x'] })
  t.deepEqual([step(2), roster.isSurveyed], [[1000, 'c'], false])
  answer(3, 'c', { voter: true, incarnationKey: 1 })
  t.deepEqual([roster.isSurveyed, roster.known], [true, ['c', 'a']])
  t.like(roster.otherServices, [{ address: 'b' }])
  roster.onProbed(4, 'c', 1)
  t.deepEqual([999, 1000, 2000].map(step), [[1000], [2000, 'a'], [3000, 'b']])
  roster.onProbed(2001, 'c', 2)
  t.deepEqual([2001, 4999, 5000].map(step), [[3000, 'c'], [5000], [5999, 'lookUp']])
})

test('at most 32 probes are under way', (t) => {
  const { roster, answer, step } = scene()
  step(0)
  roster.onListed(
    0,
    Array.from({ length: 40 }, (_, index) => `h${index}`),
    undefined,
  )
  t.is(step(1).length - 1, 32)
  answer(2, 'h0')
  t.deepEqual(step(2), [1000, 'h32'])
})

test('an instance is missed after a new probe has not found it, or has taken 300 ms', (t) => {
  const { roster, answer, step } = scene()
  const misses = (now: number, id = 7) => roster.misses(id, 'a', 100, now)
  roster.onListed(0, ['a'], undefined)
  step(0)
  answer(1, 'a', { id: 7 })
  t.deepEqual([misses(100), step(100)], [false, [1000, 'a']])
  t.deepEqual([misses(399), misses(400)], [false, true])
  answer(401, 'a', { id: 7 })
  t.deepEqual([step(401), misses(401), misses(401, 8)], [[1000], false, true])
})

test('a refresh looks up at once, and probes only the empty instances again', (t) => {
  const { roster, answer, step } = scene()
  step(0)
  roster.onListed(0, ['a', 'b'], undefined)
  step(0)
  answer(1, 'a')
  answer(2, 'b', { hasData: false })
  const since = (time: number) => roster.descriptorsSince(time).map(({ address }) => address)
  t.deepEqual([since(1), since(2), since(3)], [['a', 'b'], ['b'], []])
  roster.refresh()
  t.deepEqual(step(3), [1000, 'lookUp', 'b'])
  roster.onListed(4, ['a', 'b'], undefined)
  t.deepEqual(step(4), [1000])
})

test('an unlisted address is probed for thirty seconds after its last answer', (t) => {
  const { roster, answer, step } = scene()
  roster.onProbed(0, 'a', 1)
  step(0)
  answer(1000, 'a')
  const isProbed = (now: number): boolean => {
    const effects = step(now)
    roster.onDescriptor(now, 'a', undefined, 'refused')
    return effects.includes('a')
  }
  t.deepEqual([2000, 30_000, 31_000].map(isProbed), [true, true, false])
})
