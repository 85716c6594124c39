// Each stored version of a queue's log (write-queue-log.ts) opens whole, at any date.
import test from 'ava'
import { readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { restore } from '../../../lib/admin/index.js'
import { join } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { valuesIn } from '../../parts/recipes/queue/support.js'
import { rootPath, temporaryDirectory } from '../../support.js'

const FOLDER = rootPath('test/system/releases/queue-log')

for (const name of readdirSync(FOLDER)) {
  test(`${name}: the checkpoint and the batches of a queue open whole`, async (t) => {
    const dir = temporaryDirectory(t)
    await restore(pathOf(FOLDER, name), dir, { afterToken: 'none' })
    await using zk = await join({ dir })
    for (const path of ['/checkpoint', '/batches']) {
      const queue = new Queue(zk, path)
      t.true(await queue.isPaused())
      t.deepEqual(await valuesIn(queue, 'dead'), ['adopted', 'dead'])
      t.like(await queue.get('failed'), { key: 'ann', attempts: 1, error: 'no answer' })
      t.deepEqual(await queue.result('short'), new Date(5))
      t.is(await queue.result('long'), 'long'.repeat(500))
      t.is(await queue.get('cancelled'), undefined)
      await Promise.all([queue.runNow('failed'), queue.runNow('later'), queue.resume()])
      const taken = []
      while (taken.length < 5) taken.push(String(await queue.take()))
      // The running job is free only once its crash is logged.
      t.deepEqual(
        taken.filter((value) => value !== 'running'),
        ['failed', 'behind', '', 'later'],
      )
      t.deepEqual(await queue.counts(), { waiting: 0, running: 0, delayed: 0, dead: 2 })
    }
  })
}
