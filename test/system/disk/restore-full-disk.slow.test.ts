/** A restore whose disk becomes full at any point says so, and leaves no database. */
import { execFileSync } from 'node:child_process'
import { join as path } from 'node:path'
import { backup } from 'vivarium/admin'
import { join } from 'vivarium'
import { afterMounts, testWithMounts } from '../../mounts.js'
import type { Restoring } from './restore-program.js'
import { programPath, temporaryDirectory } from '../../support.js'

const ZNODES = 60
const ZNODE_BYTES = 20_000
/**
 * Too small for the empty database, for the state, and for moving the state from the write-ahead
 * log to its place.
 */
const TOO_SMALL_KIB = [40, 1000, 1400, 1800, 2200]
const ENOUGH_KIB = 20_000

testWithMounts(
  'a restore reports a full disk and leaves no database, at every point at which the disk can fill up',
  async (t) => {
    const mount = temporaryDirectory(t)
    const dir = temporaryDirectory(t)
    const zk = await join({ dir: path(dir, 'data') })
    const data = 'x'.repeat(ZNODE_BYTES)
    await Promise.all(Array.from({ length: ZNODES }, (_, n) => zk.create(`/${n}`, data)))
    const znodes = await zk.getAllChildrenNumber('/')
    const file = path(dir, 'file')
    await backup(zk, file)
    await zk.close()
    const sizes = [...TOO_SMALL_KIB, ENOUGH_KIB].map(String)
    const command = [
      process.execPath,
      programPath('system/disk/restore-program.js'),
      file,
      mount,
      ...sizes,
    ]
    const [unshare, ...alone] = afterMounts('true')
    const told = execFileSync(unshare, [...alone, ...command], { encoding: 'utf8' })
    const [enough, ...tooSmall] = (JSON.parse(told) as Restoring[]).toReversed()
    t.is(enough?.znodes, znodes)
    for (const { kib, code, left } of tooSmall) t.deepEqual([kib, code, left], [kib, 'STORAGE', []])
  },
)
