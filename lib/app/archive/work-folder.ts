/**
 * The temporary folders in which a slot's backups are made. A last save goes on after its slot is
 * free. The slot's next replica then takes another folder, because its newer backup must not wait
 * for an older upload.
 */
import { existsSync } from 'node:fs'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { retryWhileBusyAsync } from '../../shell/platform/files.js'
import { SlotLock } from '../../shell/storage/slot-lock.js'
import { ignoring } from '../api/ignored-errors.js'

/**
 * Calls `use` with the empty folder `name` in `dir`, or with `name-2` and so on if that is in use,
 * or was left by a killed process of another user.
 */
export async function inWorkFolder(
  dir: string,
  name: string,
  use: (folder: string) => Promise<void>,
): Promise<void> {
  await removeAbandoned(dir, name).catch(ignoring('remove the folder of a killed save'))
  for (let number = 1; ; number += 1) {
    const folder = join(dir, number === 1 ? name : `${name}-${number}`)
    const lock = tryLock(folder)
    if (lock === undefined) continue
    if (await isForeign(folder)) {
      lock.release()
      continue
    }
    try {
      await remove(folder)
      await mkdir(folder, { mode: 0o700 })
      return await use(folder)
    } finally {
      await remove(folder).finally(() => lock.release())
    }
  }
}

async function removeAbandoned(dir: string, name: string): Promise<void> {
  for (const entry of await readdir(dir)) {
    if (entry.replace(/-\d+$/, '') !== name) continue
    const lock = tryLock(join(dir, entry))
    if (lock !== undefined) await remove(join(dir, entry)).finally(() => lock.release())
  }
}

/** True if the folder exists, and this process may not read it. */
function isForeign(folder: string): Promise<boolean> {
  return readdir(folder).then(
    () => false,
    (error: unknown) => codeOf(error) === 'EACCES' && existsSync(folder),
  )
}

function tryLock(folder: string): SlotLock | undefined {
  const lock = new SlotLock(`${folder}-folder.lock`)
  return lock.tryAcquire() ? lock : undefined
}

function remove(folder: string): Promise<void> {
  return retryWhileBusyAsync(() => rm(folder, { recursive: true, force: true }))
}
