// Changed files of ZooKeeper give a backup that can be restored, or a short error with a code.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { convert } from '../../../lib/app/convert/convert.js'
import { unpackSnappy } from '../../../lib/app/convert/snappy.js'
import { JuteError } from '../../../lib/shell/jute/jute-error.js'
import { checkBackup } from '../../../lib/app/tools/backup.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { mutated } from '../../mutation.js'
import { temporaryDirectory } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { bytesOf, encodeTxn, logOfBytes, sealed } from './files.js'
import { History } from './history.js'

const ROUNDS = IS_THOROUGH ? 30_000 : 200
const SEAL_BYTES = 13

test('changed snapshots and logs give a valid backup or a coded error', async (t) => {
  t.timeout(600_000)
  const [dir, random] = [temporaryDirectory(t), new Random(1)]
  const history = new History(random)
  history.write(32)
  const snapshot = history.fuzzySnapshot()
  const txns = history.txns.slice(32).map(encodeTxn)
  const log = logOfBytes(txns)
  const change = (bytes: Buffer): Buffer => mutated(random, bytes)
  // Only the first three kinds of change leave a wrong checksum.
  const kinds: readonly (() => readonly [Buffer, Buffer])[] = [
    () => [change(snapshot), log],
    () => [change(gzipSync(snapshot)), log],
    () => [snapshot, change(log)],
    () => [sealed(change(snapshot.subarray(0, -SEAL_BYTES))), log],
    () => [snapshot, logOfBytes(txns.map((txn) => (random.chance(0.03) ? change(txn) : txn)))],
  ]
  const outcomes = new Set<string>()
  for (let round = 0; round < ROUNDS; round++) {
    const [first, second] = random.pick(kinds)()
    writeFileSync(join(dir, 'snapshot.20'), first)
    writeFileSync(join(dir, 'log.21'), second)
    rmSync(join(dir, 'backup'), { force: true })
    try {
      await checkBackup(convert({ dir }, join(dir, 'backup'), () => undefined).path)
      outcomes.add('converted')
    } catch (error) {
      if (!(error instanceof StorageError) || error.cause !== undefined) throw error
      t.regex(error.message, /^\P{Cc}{1,4000}$/u)
      outcomes.add(error.code)
    }
  }
  t.true(outcomes.has('converted') && outcomes.has('DAMAGED'))
})

test('Snappy’s elements of all kinds are unpacked, and changed ones give bytes or a coded error', (t) => {
  // A literal, copies with offsets of 1, 2 and 4 bytes, and a literal with a separate length.
  const block = Buffer.of(14, 4, 97, 98, 5, 2, 6, 1, 0, 11, 9, 0, 0, 0, 240, 1, 121, 122)
  const header = Buffer.from('\x82SNAPPY\0\0\0\0\x01\0\0\0\x01', 'latin1')
  const stream = bytesOf((to) => [to.bytes(header), to.buffer(block), to.buffer(block)])
  t.is(unpackSnappy(stream, 28).toString(), 'abababaaaabayz'.repeat(2))
  t.throws(() => unpackSnappy(stream, 27), { message: /more than 27 bytes/ })
  const random = new Random(2)
  for (let round = 0; round < ROUNDS * 5; round++) {
    try {
      unpackSnappy(mutated(random, stream), 1000)
    } catch (error) {
      if (!(error instanceof JuteError)) throw error
    }
  }
})
