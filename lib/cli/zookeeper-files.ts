/**
 * Refuses a directory with the data files of Apache ZooKeeper. `vivarium serve` cannot read them,
 * and ZooKeeper's clients would take its empty tree for their data.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { exists } from '../shell/platform/presence.js'
import { usageFailure } from './failure.js'

const DATA_FILE = /^(snapshot|log)\.[0-9a-f]+(\.gz|\.snappy)?$/

/** @throws Failure (usage) if `dir` is ZooKeeper's `dataDir`, or the folder `version-2` in it. */
export function checkNoZooKeeperFiles(dir: string): void {
  const folder = [join(dir, 'version-2'), dir].find(
    (each) => exists(each) && readdirSync(each).some((name) => DATA_FILE.test(name)),
  )
  if (folder === undefined) return
  throw usageFailure(
    `${folder} has ZooKeeper's data files, which serve cannot read. Stop ZooKeeper, make a backup with vivarium convert, restore it into a new directory, and serve that one (docs/zookeeper/moving.md). If this directory already has the restored data, move ZooKeeper's files elsewhere`,
  )
}
