/** Shows a program a machine with less memory. It needs Linux and user namespaces. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Returns the start of a command line that runs the rest in its own mount namespace, where
 * /proc/meminfo has this total. Node.js then chooses its heap, and Vivarium its limit, as in a
 * container of that size. Nothing enforces the size.
 *
 * @param folder Receives the file `meminfo`.
 */
export function onSmallMachine(totalMib: number, folder: string): [string, ...string[]] {
  const path = join(folder, 'meminfo')
  writeFileSync(path, readFileSync('/proc/meminfo', 'utf8').replace(/\d+/, String(totalMib * 1024)))
  const script = 'mount --bind "$0" /proc/meminfo && exec "$@"'
  return ['unshare', '--map-root-user', '--mount', 'sh', '-c', script, path]
}
