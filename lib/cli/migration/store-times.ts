/**
 * Recognizes the znodes of stores and rate limiters. An expiry in a batch counts from the creation
 * of its znode, which `vivarium import` cannot set, so an export has a checkpoint (export-keys.ts).
 */
import { nameOf } from '../../core/protocol/path.js'
import { decodeCommands } from '../../recipes/store/key-commands.js'
import type { StoredCommands } from '../../recipes/store/key-commands.js'
import { parseUploadName, parseZnodeName } from '../../recipes/log/log-znodes.js'
import type { CommandBatch, Part } from '../../recipes/log/log-znodes.js'
import { ignore } from '../../app/api/ignored-errors.js'
import type { ImportZnode } from './import-scan.js'

/**
 * True for the name of a znode that holds keys of a store or a rate limiter, as opposed to its
 * compaction lock.
 */
export function hasKeys(name: string): boolean {
  const parsed = parseZnodeName(name)
  return parsed !== undefined && parsed.kind !== 'queue' && parsed.role !== 'lock'
}

/** Like `hasKeys`, but also true for a chunk of a large value, and for the record of its upload. */
export function isOfKeys(name: string): boolean {
  const large = parseUploadName(name)
  return hasKeys(name) || (large?.kind === 'store' && large.role !== 'lease')
}

/** Describes what a store loses because the file has its batches. */
export function timesMissingIn({ children }: ImportZnode): string | undefined {
  const hasBatches = children.some(({ path, found }) => {
    const name = nameOf(path)
    return found === undefined && hasKeys(name) && parseZnodeName(name)?.role === 'batch'
  })
  if (!hasBatches || !children.some(hasExpiry)) return undefined
  return 'the times of its latest writes, because the file lacks them: their ttl or interval begins again, so expired keys and values can return'
}

/** True for a batch or a checkpoint of a store or a rate limiter in which something expires. */
function hasExpiry({ path, wanted }: ImportZnode): boolean {
  if (!hasKeys(nameOf(path))) return false
  try {
    const content = JSON.parse(new TextDecoder().decode(wanted.data)) as
      | CommandBatch<StoredCommands>
      | Part
    if ('items' in content)
      return content.items.some((item) => !('results' in item) && item[3] !== null)
    return decodeCommands(content.commands).some(
      (command) =>
        command.kind === 'touch' ||
        command.kind === 'take' ||
        ('ttlMs' in command && command.ttlMs > 0),
    )
  } catch (error) {
    ignore(error, 'parse the keys of a store', 'SyntaxError', 'TypeError', 'BAD_DATA')
    return false
  }
}
