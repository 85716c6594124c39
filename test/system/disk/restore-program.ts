/**
 * Restores a backup into small file systems.
 * `node restore-program.js <backup> <mount point> <KiB> …` prints for each size the error's code
 * and the files that are left but for locks and `.gitignore`, as one line of JSON. It needs a mount
 * namespace of its own.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join as path } from 'node:path'
import { restore } from 'vivarium/admin'
import { join } from 'vivarium'

export interface Restoring {
  readonly kib: number
  /** `undefined`: the restored ensemble has been opened. */
  readonly code: string | undefined
  readonly znodes: number | undefined
  readonly left: readonly string[]
}

async function restoreInto(file: string, dir: string, kib: number): Promise<Restoring> {
  let znodes: number | undefined
  let code: string | undefined
  try {
    await restore(file, dir, { afterToken: 'none' })
    const zk = await join({ dir })
    znodes = await zk.getAllChildrenNumber('/')
    await zk.close()
  } catch (error) {
    code = String((error as { code?: unknown }).code)
  }
  const names = existsSync(dir) ? readdirSync(dir) : []
  return { kib, code, znodes, left: names.filter((name) => !/\.(lock|gitignore)$/.test(name)) }
}

const [file = '', mount = '', ...sizes] = process.argv.slice(2)
const told: Restoring[] = []
for (const kib of sizes.map(Number)) {
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${kib}k`, 'tmpfs', mount])
  told.push(await restoreInto(file, path(mount, 'data'), kib))
  execFileSync('umount', ['--lazy', mount])
}
console.log(JSON.stringify(told))
