// Expressions and zones that a call refuses, and that a stored schedule may still have.
import test from 'ava'
import { Queue, schedule } from '../../../../lib/recipes/index.js'
import { oneVoter } from '../one-voter.js'

test('both kinds of schedule check the length of an expression before its content', async (t) => {
  const { zk } = await oneVoter(t)
  const queue = new Queue(zk, '/q')
  const long = '2099-06-03 09:00 '.padEnd(1025, '(')
  const refusal = { code: 'BAD_ARGUMENTS', message: /at most 1024 characters, not 1025$/ }
  await t.throwsAsync(queue.schedule('a', long, ''), refusal)
  await t.throwsAsync(
    schedule(zk, 'a', long, () => undefined),
    refusal,
  )
  t.true(await queue.schedule('a', '0 9 * * *'.padEnd(1024), ''))
})
