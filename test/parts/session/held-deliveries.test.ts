/** `HeldDeliveries` alone: the order of its steps, and the end of its holds. */
import { setImmediate } from 'node:timers/promises'
import test from 'ava'
import { HeldDeliveries } from '../../../lib/app/session/state/held-deliveries.js'

const clock = { afterTurn: (run: () => void) => void setImmediate().then(run) }

function scene() {
  const deliveries = new HeldDeliveries()
  const seen: string[] = []
  deliveries.onError = (error) => seen.push((error as Error).message)
  const see = (name: string) => () => void seen.push(name)
  /** As a store holds the event of a write. */
  const holdEvent = (name: string, zxid: number): void => {
    const release = deliveries.hold()
    deliveries.add(clock, zxid, () => (seen.push(name), release()))
  }
  /** As a client settles a request. */
  const answer = (name: string, zxid: number, isOwnStep = false): void => {
    if (!deliveries.mustWait(zxid, isOwnStep)) seen.push(name)
    else deliveries.add(clock, zxid, () => answer(name, zxid, true))
  }
  return { deliveries, seen, see, holdEvent, answer }
}

test('the events of two stores, answers and messages keep the order of their zxids', async (t) => {
  const { deliveries, seen, see, holdEvent, answer } = scene()
  deliveries.refreshSoon(() => [2, 6].forEach((zxid) => holdEvent(`prices ${zxid}`, zxid)))
  deliveries.refreshSoon(() => holdEvent('stock 4', 4))
  answer('answer 4', 4)
  deliveries.deliverSoon(clock, Infinity, see('barrier'))
  await Promise.resolve()
  for (const zxid of [1, 3, 5]) deliveries.deliver(clock, zxid, see(`message ${zxid}`))
  t.deepEqual(seen, ['message 1'])
  await setImmediate()
  t.is(seen.join(), 'message 1,prices 2,message 3,stock 4,answer 4,message 5,prices 6,barrier')
  t.false(deliveries.holdsEvents)
})

test('a step runs when the results of the previous one have passed all their awaits', async (t) => {
  const { deliveries, seen, see } = scene()
  const slowCaller = async (): Promise<void> => {
    for (let hop = 0; hop < 100; hop += 1) await Promise.resolve()
    seen.push('read')
  }
  deliveries.add(clock, 1, () => void slowCaller())
  deliveries.add(clock, 1, see('event'))
  await setImmediate()
  t.deepEqual(seen, ['read', 'event'])
})

test('without a hold, nothing waits', (t) => {
  const { deliveries, seen, see, answer } = scene()
  deliveries.add(clock, 1, () => undefined)
  answer('answer', 2)
  deliveries.deliver(clock, 2, see('message'))
  t.deepEqual(seen, ['answer', 'message'])
})

test('a step that throws or forgets its release stalls nothing, and is reported', async (t) => {
  const { deliveries, seen, see } = scene()
  deliveries.hold()
  deliveries.add(clock, 1, () => {
    throw new Error('broken')
  })
  deliveries.deliver(clock, 2, see('later'))
  await setImmediate()
  t.regex(seen.join(), /^broken,later,.*each hold must end/)
  t.false(deliveries.holdsEvents)
  const release = deliveries.hold()
  release()
  t.throws(release, { message: /only once/ })
})
