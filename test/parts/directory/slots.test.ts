/** The ids and addresses of the slots of a listed member and of an instance. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { InstanceSlots, ListedSlots } from '../../../lib/shell/directory/slots.js'
import type { Slot } from '../../../lib/shell/directory/slots.js'
import { temporaryDirectory } from '../../support.js'

const BLOCK = 2 ** 24

/** True if the slot listens on the wildcard, and announces `host`, with one dynamic port. */
function isBeside({ listen, announced, isListenGiven }: Slot, host: string): boolean {
  const port = Number(/^tcp:\/\/\[::\]:(\d+)$/.exec(listen)?.[1])
  return port >= 49_152 && port <= 65_535 && announced === `tcp://${host}:${port}` && !isListenGiven
}

test('a listed member has one voting slot, while it is among the voters', (t) => {
  const peers = [10, 2].map((id) => [id, `tcp://m${id}:7`] as const)
  const ensemble = { kind: 'listed', id: 2, listen: 'tcp://[::]:7', peers } as const
  const slots = new ListedSlots(temporaryDirectory(t), ensemble)
  t.teardown(() => slots.close())
  const ids = () => [slots.voterIds, slots.localVoterIds, slots.observerIds.slice(0, 2)]
  t.deepEqual(ids(), [[2, 10], [2], [65_538, 131_074]])
  const slot = slots.slot(2)
  t.like(slot, { announced: 'tcp://m2:7', isListenGiven: true, haveVotersChanged: false })
  t.true(isBeside(slots.slot(65_538), 'm2'))
  slot.onVoters([{ id: 10, address: '' }], 1)
  t.deepEqual(ids(), [[10], [], [2, 65_538]])
})

test('an instance has the configured address in its main slot, and 255 further slots', (t) => {
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, `${BLOCK}.db`), '')
  const slots = new InstanceSlots(dir, { listen: 'tcp://[::]:7', address: 'tcp://a:8' } as never)
  t.teardown(() => slots.close())
  const { voterIds, localVoterIds, observerIds } = slots
  t.deepEqual([voterIds, localVoterIds], [[BLOCK], [BLOCK]])
  t.deepEqual([observerIds[0], observerIds.at(-1)], [BLOCK + 1, BLOCK + 255])
  const [main, other] = [slots.slot(BLOCK), slots.slot(BLOCK + 1)]
  t.like(main, { listen: 'tcp://[::]:7', announced: 'tcp://a:8', isListenGiven: true })
  t.true(isBeside(other, 'a'))
  t.deepEqual([other.mainId, other.voterIds, other.haveVotersChanged], [BLOCK, [], true])
  t.is(main.guests({ address: 'tcp://b:9' } as never), 'tcp://b:9')
})
