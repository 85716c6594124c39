/** Keeps `vivarium import` from destroying the keys that its target already has. */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { ignoreMissing } from '../commands/read.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import { truncate } from './export-format.js'
import type { WantedZnode } from './export-format.js'
import { refusalAt } from './import-scan.js'
import type { Scan } from './import-scan.js'
import { hasKeys } from './store-times.js'

/**
 * Refuses to mix the znodes of two stores or rate limiters, of which only
 * the newest checkpoint would count. What an import of the same file has left is no conflict.
 *
 * @throws Failure NOT_EMPTY.
 */
export async function checkConflicts(reader: ZnodeReader, { all }: Scan): Promise<void> {
  const stores = new Map<string, WantedZnode>()
  for (const { path, wanted } of all.values())
    if (hasKeys(nameOf(path))) stores.set(parentOf(path), wanted)
  for (const [store, wanted] of stores) {
    const listing = await ignoreMissing(reader.children(store))
    for (const name of listing?.children.filter(hasKeys) ?? []) {
      if (all.get(joinPath(store, name))?.found?.hasSameData === true) continue
      const message = `the store or limit ${truncate(store)} has data already, which the import would erase: import it under a new name`
      throw refusalAt(wanted, 'NOT_EMPTY', message)
    }
  }
}
