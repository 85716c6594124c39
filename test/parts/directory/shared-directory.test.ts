/** A directory is identified by its inode, not by its path. */
import { closeSync, mkdirSync, mkdtempSync, openSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { claimDirectory } from '../../../lib/shell/directory/claim.js'
import { SharedSlots } from '../../../lib/shell/directory/slots.js'
import { onLinux } from '../../systems.js'

function directory(t: ExecutionContext): string {
  const base = mkdtempSync(join(tmpdir(), 'vivarium-directory-'))
  t.teardown(() => rmSync(base, { recursive: true, force: true }))
  mkdirSync(join(base, 'data'))
  return join(base, 'data')
}

onLinux('a directory is claimed once in a process, by any of its paths', (t) => {
  const dir = directory(t)
  const descriptor = openSync(dir, 'r')
  const other = `/proc/self/fd/${descriptor}`
  for (const [first, second] of [
    [dir, other],
    [other, dir],
  ] as const) {
    const release = claimDirectory(first)
    t.throws(() => claimDirectory(second), { code: 'SLOT_TAKEN', message: /in this process/ })
    t.throws(() => claimDirectory(first), { code: 'SLOT_TAKEN' })
    release()
    const next = claimDirectory(second)
    // The claim belongs to another replica by now.
    release()
    t.throws(() => claimDirectory(first), { code: 'SLOT_TAKEN' })
    next()
  }
  closeSync(descriptor)
})

onLinux('the files of a slot are still found after the directory is moved', (t) => {
  const dir = directory(t)
  const slots = new SharedSlots(dir, 1)
  const slot = slots.slot(1)
  renameSync(dir, `${dir}.moved`)
  t.is(slots.dir, `${dir}.moved`)
  t.deepEqual([slot.path, slot.lockPath], [`${dir}.moved/1.db`, `${dir}.moved/1.lock`])
  slots.close()
})
