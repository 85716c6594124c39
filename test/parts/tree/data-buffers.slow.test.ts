/**
 * The buffers that a tree keeps in memory are in proportion to its data, in any order of writes.
 */
import test from 'ava'
import { SPARSE_BYTES_MAX } from '../../../lib/core/base/limits.js'
import type { RequestBody } from '../../../lib/core/protocol/request.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { passwordOf } from '../../../lib/shell/wire/field.js'
import { SLAB_BYTES } from '../../../lib/shell/wire/slab.js'
import { packZnodes, unpackZnodes } from '../../../lib/shell/wire/snapshot.js'
import { decodePart, storeTxn } from '../../../lib/shell/wire/txn.js'
import { Leader, create, remove, setData } from './leader.js'

const MARKS = 600
const FILLER = 'f'.repeat(1990)

/**
 * Writes to the tree of a replica and to that of a View, which get their data in different buffers.
 */
class Trees {
  readonly replica = new Tree()
  readonly view = new Tree()
  readonly leader = new Leader()
  readonly #session = this.leader.openSession()

  write(body: RequestBody): void {
    const { leader } = this
    leader.submit(this.#session, body)
    for (const { zxid, txn } of leader.log.slice(leader.committed)) {
      const stored = storeTxn(txn)
      this.replica.apply({ zxid, txn: stored }, 'strict')
      this.view.apply({ zxid, txn: decodePart(stored.bytes, 0, stored.bytes.length) }, 'strict')
    }
    leader.commit()
  }
}

/**
 * The bytes of the tree's buffers beyond twice its data. Also checks the data against its hashes.
 */
function excessOf(tree: Tree): number {
  tree.check()
  const values = [...tree.znodes.values()].flatMap(({ data }) => data ?? [])
  let bytes = 0
  for (const buffer of new Set(values.map((data) => data.buffer))) bytes += buffer.byteLength
  return values.reduce((rest, data) => rest - 2 * data.length, bytes)
}

const EXCESS_MAX = SPARSE_BYTES_MAX + 2 * SLAB_BYTES

for (const mark of ['', 'a small value']) {
  test(`long-lived values of ${mark.length} bytes do not keep the replaced values between them in memory`, (t) => {
    const trees = new Trees()
    trees.write(create('/status'))
    for (let index = 0; index < MARKS; index++) {
      trees.write(create(`/${index}`, { data: Buffer.from(mark) }))
      for (let count = 0; count < 4; count++) trees.write(setData('/status', FILLER))
    }
    for (const tree of [trees.replica, trees.view]) t.true(excessOf(tree) <= EXCESS_MAX)
  })
}

test('deletions free the buffers of a tree, also of one that was loaded from a snapshot', (t) => {
  const trees = new Trees()
  const fillers: string[] = []
  for (let index = 0; index < MARKS; index++) {
    trees.write(create(`/${index}`, { data: Buffer.from(`${index}`) }))
    for (const name of 'abcd') fillers.push(`/${index}${name}`)
    for (const path of fillers.slice(-4)) trees.write(create(path, { data: Buffer.from(FILLER) }))
  }
  const { replica, view, leader } = trees
  const loaded = new Tree()
  loaded.load(unpackZnodes(packZnodes(replica.walk(replica.lastZxid).next(Infinity))))
  loaded.loadTail(replica.tail(replica.lastZxid))
  for (const path of fillers) trees.write(remove(path))
  for (const entry of leader.log.slice(-fillers.length)) loaded.apply(entry, 'strict')
  for (const tree of [replica, view, loaded]) t.true(excessOf(tree) <= EXCESS_MAX)
})

test('the password of a session shares no buffer', (t) => {
  t.is(passwordOf(Buffer.from('sixteen letters.')).buffer.byteLength, 16)
})
