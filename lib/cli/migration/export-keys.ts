/**
 * Turns the znodes of a store or rate limiter into one checkpoint, for `vivarium export`. A TTL in
 * a batch counts from the creation of the batch's znode, so it would begin again with an import. A
 * checkpoint has the time at which each key expires. recipes/log/log-znodes.ts has the format.
 */
import { parentOf } from '../../core/protocol/path.js'
import { decodeCommands } from '../../recipes/store/key-commands.js'
import type { StoredCommands } from '../../recipes/store/key-commands.js'
import { KeyTable, versionOf } from '../../recipes/store/key-table.js'
import type { TableFields } from '../../recipes/store/key-table.js'
import { isLarge } from '../../recipes/log/chunks.js'
import { checkpointPath, checkpointText, formatOf } from '../../recipes/log/log-znodes.js'
import type { LogKind } from '../../recipes/log/log-znodes.js'
import { replay } from './log-replay.js'
import type { LogZnode } from './log-replay.js'

/** The UTF-16 code units of a part, unless it has one key. It then fits every server's requests. */
const PART_UNITS_MAX = 256 * 1024

export interface KeysZnode {
  readonly path: string
  readonly data: string
}

/**
 * Returns the parts of the checkpoint, and then its head. A set without keys needs no znodes. Also
 * returns the ids of the large values, whose chunks the checkpoint needs.
 * Claims are left out, because their loaders do not move with the data.
 *
 * @param znodes All batches and checkpoints of one kind below one parent; at least one.
 * @throws ZooKeeperError BAD_DATA if a znode has another format.
 */
export function checkpointOf(
  kind: LogKind,
  znodes: readonly LogZnode[],
): { readonly parts: KeysZnode[]; readonly largeIds: ReadonlySet<string> } {
  const keySet = { kind, path: parentOf(znodes[0]!.path) }
  const table = new KeyTable()
  const position = replay<TableFields, StoredCommands>(znodes, {
    onHead: ({ time, shiftMs }) => void Object.assign(table, { time, shiftMs }),
    onRow: (row) => table.loadFields(row),
    onBatch: ({ commands, seen }, wall, at) =>
      void table.apply(decodeCommands(commands), wall, versionOf(at, seen)),
  })
  const { rows, time, shiftMs } = table
  const parts: string[][] = []
  let units = Infinity
  const largeIds = new Set<string>()
  for (const { key, value, version, expiresAt } of rows.values()) {
    if (isLarge(value)) largeIds.add(value.id)
    const text = JSON.stringify([key, value, version, expiresAt])
    if (units + text.length > PART_UNITS_MAX) {
      parts.push([])
      units = 0
    }
    parts.at(-1)!.push(text)
    units += text.length + 1
  }
  const head = { time, shiftMs, parts: parts.length - 1, keys: rows.size, ...formatOf(largeIds) }
  const written = parts.map((items, index) => {
    const isHead = index === head.parts
    const path = checkpointPath(keySet, position, isHead ? undefined : index)
    return { path, data: checkpointText(position, isHead ? head : {}, items) }
  })
  return { parts: written, largeIds }
}
