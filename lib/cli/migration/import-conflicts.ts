/** Keeps `vivarium import` from destroying the keys and jobs that its target already has. */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { DELIVERIES, itemOf, parseItemName } from '../../recipes/old-queue/znodes/queue-format.js'
import { ignoreMissing } from '../commands/read.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import { truncate } from './export-format.js'
import type { WantedZnode } from './export-format.js'
import { refusalAt } from './import-scan.js'
import type { ImportZnode, Scan } from './import-scan.js'
import { hasKeys, isOrderedByCreation, itemAt } from './recipe-times.js'

/**
 * Refuses to overwrite a job, and to mix the znodes of two stores or rate limiters, of which only
 * the newest checkpoint would count. What an import of the same file has left is no conflict.
 *
 * @throws Failure NOT_EMPTY.
 */
export async function checkConflicts(reader: ZnodeReader, { all }: Scan): Promise<void> {
  const stores = new Map<string, WantedZnode>()
  for (const znode of all.values()) {
    const { path, wanted } = znode
    if (hasKeys(nameOf(path))) stores.set(parentOf(path), wanted)
    else if (isOverwritten(znode) && (itemAt(path) !== undefined || isOrderedByCreation(path))) {
      const message = `${truncate(path)} belongs to another job: import the queue under a new name`
      throw refusalAt(wanted, 'NOT_EMPTY', message)
    }
  }
  for (const [store, wanted] of stores) {
    const listing = await ignoreMissing(reader.children(store))
    for (const name of listing?.children.filter(hasKeys) ?? []) {
      if (all.get(joinPath(store, name))?.found?.hasSameData === true) continue
      const message = `the store or limit ${truncate(store)} has data already, which the import would erase: import it under a new name`
      throw refusalAt(wanted, 'NOT_EMPTY', message)
    }
  }
}

/** An interrupted import can leave a znode whose data was not written yet. */
function isOverwritten({ found }: ImportZnode): boolean {
  return found !== undefined && !found.hasSameData && found.stat.dataLength > 0
}

/**
 * A delivery record counts a crash, and is named `<item>@<session id>`. A session of the target may
 * get the same id, and would take the record for its own. So the id gets a leading zero.
 */
export function withForeignSession(line: WantedZnode): WantedZnode {
  const { path } = line
  if (!path.endsWith(`/${DELIVERIES}`, path.lastIndexOf('/'))) return line
  const name = nameOf(path)
  if (parseItemName(itemOf(name)) === undefined) return line
  return { ...line, path: joinPath(parentOf(path), name.replace('@', '@0')) }
}
