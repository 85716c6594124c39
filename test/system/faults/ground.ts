/**
 * The storage for the rounds: a small file system if this system allows one, otherwise a temporary
 * directory.
 */
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { canRunAs } from '../../other-user.js'
import { compileShim } from './shim.js'
import { USERS } from './rounds.js'
import type { Ground } from './rounds.js'

const DISK_BYTES = '160m'

/** Names the directory that `enterGround` has made, for the process that it starts. */
const ENTERED = 'VIVARIUM_FAULTS_GROUND'

/**
 * Runs this program again in a mount namespace of its own, with a small tmpfs in it, and ends with
 * its exit code. The namespace, and the file system with it, are gone when the last process in it
 * ends.
 */
export function enterGround(): Ground {
  const entered = process.env[ENTERED]
  if (entered !== undefined) return groundIn(entered, true)
  const directory = mkdtempSync(join(tmpdir(), 'vivarium-faults-'))
  chmodSync(directory, 0o755)
  mkdirSync(join(directory, 'disk'))
  const isRoot = process.getuid?.() === 0
  const mount = `mount -t tmpfs -o size=${DISK_BYTES},mode=755 tmpfs "$0" || exit 77; exec "$@"`
  const { status } = spawnSync(
    'unshare',
    [
      isRoot ? '-m' : '-Urm',
      '--propagation',
      'private',
      'sh',
      '-c',
      mount,
      join(directory, 'disk'),
    ].concat(process.execPath, process.argv.slice(1)),
    { stdio: 'inherit', env: { ...process.env, [ENTERED]: directory } },
  )
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }))
  if (status !== null && status !== 77) process.exit(status)
  console.log('no file system of its own here: the disk is never full')
  return groundIn(directory, false)
}

function groundIn(directory: string, mayFill: boolean): Ground {
  const shim = compileShim(directory)
  if (shim === undefined) console.log('no C compiler here: the disk has no hiccups')
  const mayChangeUser = canRunAs(USERS.first, USERS.group)
  if (!mayChangeUser) console.log('no other user can run these programs: the user id never changes')
  return { disk: join(directory, 'disk'), notes: directory, shim, mayFill, mayChangeUser }
}
