/** A View gives credit back for all messages that it has handled, also if it sends nothing else. */
import test from 'ava'
import { Story } from './story.js'

test('a View without a session gets all txns, even if others write a lot', async (t) => {
  const story = await Story.begin(3, { bounds: { viewCreditBytes: 2000 } })
  const [silent = 0, other = 0] = story.followers
  const session = await story.open(other)
  // One write at a time, because txns that are decided together come in one message of any size.
  for (let write = 0; write < 100; write += 1) {
    await story.settled(session.setData('/', 'x'.repeat(100)))
  }
  await story.run(100)
  const [view] = story.process(silent).views
  t.is(view?.view.sessionCount, 0)
  t.is(view?.view.localState.tree.lastZxid, story.tree(silent).lastZxid)
})
