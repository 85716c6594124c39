/** A new process gets a voting slot back from the process that has adopted it. */
import test from 'ava'
import { lentPathOf, openVotingSlot } from '../../../lib/shell/directory/lent-slots.js'
import { SharedSlots } from '../../../lib/shell/directory/slots.js'
import { isLocked, SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { temporaryDirectory } from '../../support.js'

test('a slot whose return ends during an attempt to open it is tried again', async (t) => {
  const slots = new SharedSlots(temporaryDirectory(t), 3, false)
  t.teardown(() => slots.close())
  const lent = new SlotLock(lentPathOf(slots.dir, 1))
  lent.acquire()
  let attempts = 0
  const opened = await openVotingSlot(slots, async () => {
    if (++attempts === 2) lent.release()
    return attempts > 2 ? 'opened' : undefined
  })
  t.is(opened, 'opened')
  t.false(isLocked(slots.wantedPath), 'another slot would be handed back for nobody')
})

test('without a lent slot, the voting slots are tried once', async (t) => {
  const slots = new SharedSlots(temporaryDirectory(t), 3, false)
  t.teardown(() => slots.close())
  const attempts: unknown[] = []
  t.is(await openVotingSlot(slots, async (ids) => void attempts.push(ids)), undefined)
  t.deepEqual(attempts, [[1, 2, 3]])
})
