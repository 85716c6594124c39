/** The heap that znodes take. The limit on the state counts `ZNODE_BYTES` for each. */
import test from 'ava'
import { ZNODE_BYTES } from '../../../lib/core/tree/size.js'
import { SYSTEM_RECORDS } from '../../../lib/core/tree/system-nodes.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { OWN_HEAP } from '../../../lib/shell/thread/idle-collection.js'
import { copyOf } from '../../../lib/shell/wire/slab.js'

const COUNT = 15_000
const ZXID = 2 ** 32
const TIME = 1_700_000_000_000

async function heapBytes(): Promise<number> {
  await OWN_HEAP.collectAtOnce()
  return OWN_HEAP.usedBytes()
}

test('a znode takes far less heap than the limit counts, also after a snapshot has read it', async (t) => {
  const tree = new Tree()
  tree.load(SYSTEM_RECORDS)
  const before = await heapBytes()
  const times = { czxid: ZXID, mzxid: ZXID, pzxid: ZXID, ctime: TIME, mtime: TIME }
  for (let index = 0; index < COUNT; index++) {
    const data = copyOf(new Uint8Array(100))
    tree.load([{ path: `/${index}`, data, ...times, version: 0, created: 0, owner: 0 }])
  }
  for (const [path, znode] of tree.znodes) {
    znode.prove(path, 0)
    znode.toRecord(path)
  }
  const bytes = ((await heapBytes()) - before) / COUNT
  t.true(bytes < ZNODE_BYTES / 3, `${bytes} bytes for each of ${tree.size} znodes`)
})
