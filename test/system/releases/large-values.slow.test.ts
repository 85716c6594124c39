// Each stored format of large values (write-large-values.ts) opens whole.
import test from 'ava'
import { readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { restore } from '../../../lib/admin/index.js'
import { open } from '../../../lib/index.js'
import { rootPath, temporaryDirectory } from '../../support.js'

const FOLDER = rootPath('test/system/releases/large-values')

for (const file of readdirSync(FOLDER)) {
  test(`${file}: the chunks of checkpoints and of batches open whole`, async (t) => {
    const dir = temporaryDirectory(t)
    await restore(pathOf(FOLDER, file), dir, { afterToken: 'none' })
    await using shared = await open({ dir, timeout: 60_000 })
    for (const name of ['checkpoint', 'batches']) {
      const [store, queue] = [shared.store(name), shared.queue(name)]
      t.is(await store.get('text'), '€'.repeat(1500))
      t.deepEqual(await store.get('bytes'), Buffer.alloc(3000, 7))
      t.like(await queue.get('large'), { value: '€'.repeat(1500) })
      t.like(await queue.get('job 99'), { value: 99 })
      t.like(await queue.counts(), { waiting: 101 })
    }
  })
}
