/** A deleted database is copied back from its open descriptors. */
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseDescriptors } from '../../../lib/shell/storage/database-descriptors.js'
import { onUnix as test } from '../../systems.js'
import { append, sqliteIn, temporaryDirectory, zxids, zxidsOf } from './support.js'

const NAMES = ['1.db', '1.db-wal', '1.db.witness']
const SUBSETS = Array.from({ length: 7 }, (_, bits) =>
  NAMES.filter((_name, index) => ((bits + 1) & (1 << index)) !== 0),
)

for (const deleted of SUBSETS) {
  test(`the copy has the writes from before and after the deletion of ${deleted.join(', ')}, and is made once`, (t) => {
    const dir = temporaryDirectory(t)
    const path = join(dir, '1.db')
    const descriptors = new DatabaseDescriptors()
    t.teardown(() => descriptors.close())
    const storage = sqliteIn(dir, { descriptors })
    storage.open()
    storage.write([append(1, 1, 3)])
    for (const name of deleted) rmSync(join(dir, name))
    storage.write([append(1, 4, 6)])
    storage.close()

    for (let attempt = 0; attempt < 2; attempt++) descriptors.putBack(path, () => undefined)
    t.deepEqual(descriptors.missing(path), [])
    t.false(readdirSync(dir).some((name) => name.includes('replaced')))
    const next = sqliteIn(dir, { descriptors })
    t.deepEqual(zxidsOf(next.open()), zxids(1, 1, 6))
    next.close()
  })
}

test('a replica that has run never continues with an empty database', (t) => {
  const dir = temporaryDirectory(t)
  const descriptors = new DatabaseDescriptors()
  t.teardown(() => descriptors.close())
  const storage = sqliteIn(dir, { descriptors })
  storage.open()
  storage.close()
  rmSync(join(dir, '1.db'))
  t.throws(() => sqliteIn(dir, { descriptors }).open(), { code: 'STORAGE', message: /was deleted/ })
})
