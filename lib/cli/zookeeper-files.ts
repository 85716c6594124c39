/**
 * Detects a directory with the data files of Apache ZooKeeper, so that `vivarium serve` can warn
 * that it does not read them.
 */
import { existsSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'

const FOLDER = 'version-2'

/** Returns a note that names `vivarium convert`, if `dir` has ZooKeeper's data. */
export function notesOnZooKeeperFiles(dir: string): readonly string[] {
  const folder = basename(resolve(dir)) === FOLDER ? dir : join(dir, FOLDER)
  if (!existsSync(folder)) return []
  return [
    `${folder} holds ZooKeeper's own data, which is not read or served. If it has not been moved in yet, stop ZooKeeper, make a backup with vivarium convert ${dir} FILE, and restore that into a new directory (docs/zookeeper/moving.md)`,
  ]
}
