/** Finds out whether a test can run the programs of this checkout under another user id. */
import { spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'

/**
 * It reads what such programs read: the checkout, its packages, and the folder of temporary files.
 */
const PROBE = `
const [program, temporary] = process.argv.slice(1)
require('node:module').createRequire(program)('debug')
require('node:fs').accessSync(program, require('node:fs').constants.R_OK)
require('node:fs').accessSync(temporary, require('node:fs').constants.X_OK)`

/**
 * Being root is not enough. The root of a user namespace may have no other ids. And Node or the
 * checkout may be in a folder that other users cannot enter, such as root's home.
 */
export function canRunAs(uid: number, gid: number): boolean {
  if (process.getuid?.() !== 0) return false
  const args = ['-e', PROBE, fileURLToPath(import.meta.url), tmpdir()]
  return spawnSync(process.execPath, args, { uid, gid, stdio: 'ignore' }).status === 0
}
