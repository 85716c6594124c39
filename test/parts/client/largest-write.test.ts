/** Whether a write fits into a server's buffer does not depend on the writes before it. */
import test from 'ava'
import { simulated } from './simulated.js'

test('the largest write of a recipe is also accepted behind an unanswered one', async (t) => {
  const { client } = await simulated(t, { maxRequestBytes: 16_384 })
  await client.create('/a')
  const write = (length: number) => client.patient.setData('/a', 'x'.repeat(length))
  let length = 16_384
  while (!(await write(length).then(Boolean, () => false))) length -= 1
  const lengths = [1, length, length + 1, 2]
  const results = await Promise.allSettled(lengths.map(write))
  t.deepEqual(
    results.map((each) => (each.status === 'fulfilled' ? each.value.version : each.reason.code)),
    [2, 3, 'DATA_TOO_LARGE', 4],
  )
})
