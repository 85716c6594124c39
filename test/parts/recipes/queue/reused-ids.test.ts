// The id of a job that was removed does not stand for an earlier job.
import { inBoth } from './support.js'

for (const way of ['cancel', 'cancel while it runs', 'clear']) {
  inBoth(`a job has no earlier job's result after ${way}`, async (t, { world, queue, worker }) => {
    const results = queue.withResults()
    const stopping = new AbortController()
    const consuming = worker
      .withResults()
      .consume(() => 'old', { keepCompleted: { count: 10 }, signal: stopping.signal })
      .catch(() => undefined)
    for (const id of ['a', 'a', 'b']) {
      await queue.put('first', { id })
      t.is(await results.result(id), 'old')
    }
    stopping.abort()
    await consuming
    await queue.put('second', { id: 'a' })
    if (way === 'cancel while it runs') await worker.takeLocked()
    await world.advance(100)
    if (way === 'clear') await queue.clear('waiting')
    else t.true(await queue.cancel('a', { running: true }))
    await t.throwsAsync(results.result('a'), { code: 'NO_RESULT' })
    t.is(await results.result('b'), 'old')
  })
}
