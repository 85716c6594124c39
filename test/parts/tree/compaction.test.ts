/** When a tree copies its data out of buffers that it hardly uses, and where it puts the copies. */
import test from 'ava'
import { Leader, create, remove } from './leader.js'

const MIB = 2 ** 20

function scene() {
  const leader = new Leader()
  const session = leader.openSession()
  /** Creates `${prefix}0`, `${prefix}1` … with values of these lengths, all in one new buffer. */
  const fill = (prefix: string, bufferBytes: number, ...lengths: number[]): void => {
    const buffer = new ArrayBuffer(bufferBytes)
    let offset = 0
    for (const [index, length] of lengths.entries()) {
      const data = new Uint8Array(buffer, offset, length).fill(index + 1)
      leader.submit(session, create(prefix + index, { data }))
      offset += length
    }
    leader.commit()
  }
  const drop = (path: string): void => {
    leader.submit(session, remove(path))
    leader.commit()
  }
  /** The offset of a znode's data, and the size of its buffer. */
  const placeOf = (path: string): string => {
    const { byteOffset, buffer } = leader.tree.get(path)!.data!
    return `${byteOffset} of ${buffer.byteLength}`
  }
  return { tree: leader.tree, fill, drop, placeOf }
}

test('beyond 2 MiB of sparse buffers, the values of the oldest are copied into buffers of 8 KiB', (t) => {
  const { tree, fill, drop, placeOf } = scene()
  fill('/a', MIB, 2048, 2049, 2048, 2048, 2048, 1, 7)
  drop('/a6')
  for (const prefix of ['/b', '/c']) fill(prefix, MIB, 1)
  t.is(placeOf('/a0'), `0 of ${MIB}`)
  fill('/d', MIB, 1)
  t.deepEqual(['/a0', '/a1', '/a2', '/a4', '/a5', '/b0'].map(placeOf), [
    '0 of 8192',
    '0 of 2049',
    '2048 of 8192',
    '6144 of 8192',
    '0 of 8192',
    `0 of ${MIB}`,
  ])
  // The first buffer of copies becomes sparse in its turn.
  for (const path of ['/a0', '/a2', '/a3']) drop(path)
  t.is(placeOf('/b0'), '1 of 8192')
  tree.check()
})

test('a buffer is sparse while it is used, but by less than half', (t) => {
  const { fill, drop, placeOf } = scene()
  fill('/a', MIB, 1)
  fill('/emptied', MIB, 1, 1)
  fill('/half', 100, 25, 25)
  for (const path of ['/emptied0', '/emptied1']) drop(path)
  fill('/b', MIB, 1)
  fill('/brief', 100, 1)
  drop('/brief0')
  fill('/c', 100, 1)
  fill('/alone', 100, 50)
  t.is(placeOf('/a0'), `0 of ${MIB}`)
  drop('/half0')
  t.is(placeOf('/a0'), '0 of 8192')
})
