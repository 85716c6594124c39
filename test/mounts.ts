/**
 * Tests that mount file systems. They need a mount namespace of their own, which many containers
 * refuse.
 */
import { spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import ava from 'ava'

const ALONE = ['-Urm', '--propagation', 'private']

const canMount =
  spawnSync('unshare', [...ALONE, 'mount', '-t', 'tmpfs', 'x', tmpdir()]).status === 0

/** Declares a serial test, which is skipped where this user cannot have a mount namespace. */
export const testWithMounts: typeof ava.serial.skip = canMount ? ava.serial : ava.serial.skip

/**
 * Returns the start of a command line that runs the rest after this shell command, in a mount
 * namespace of its own.
 */
export function afterMounts(mounts: string): [string, ...string[]] {
  return ['unshare', ...ALONE, 'sh', '-c', `${mounts} && exec "$0" "$@"`]
}

/**
 * A shell command that hides /proc. The loader then cannot find the libraries of a Node that has
 * its own beside it.
 */
export const HIDE_PROC: string = `mount -t tmpfs none /proc && export LD_LIBRARY_PATH="${join(dirname(process.execPath), '../lib')}"`
