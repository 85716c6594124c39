/**
 * Turns the znodes of a store or rate limiter into one checkpoint, for `vivarium export`. A TTL in
 * a batch counts from the creation of the batch's znode, so it would begin again with an import. A
 * checkpoint has the time at which each key expires. recipes/log/log-znodes.ts has the format.
 */
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { decodeCommands } from '../../recipes/store/key-commands.js'
import type { StoredCommands } from '../../recipes/store/key-commands.js'
import { KeyTable, versionOf } from '../../recipes/store/key-table.js'
import type { KeyFields } from '../../recipes/store/key-table.js'
import {
  ZXID_POSITIONS,
  asLogData,
  checkpointPath,
  checkpointText,
  isUnnumbered,
  parseLogData,
  parseZnodeName,
} from '../../recipes/log/log-znodes.js'
import type {
  CheckpointHead,
  CommandBatch,
  LogKind,
  ParsedName,
} from '../../recipes/log/log-znodes.js'
import type { WireStat } from '../../shell/jute/records.js'

/** The UTF-16 code units of a part, unless it has one key. It then fits every server's requests. */
const PART_UNITS_MAX = 256 * 1024

export interface KeysZnode {
  readonly path: string
  readonly data: string
}

type Stored = KeysZnode & { readonly stat: WireStat }

/**
 * Returns the parts of the checkpoint, and then its head. A set without keys needs no znodes.
 *
 * @param znodes All batches and checkpoints of one kind below one parent; at least one.
 * @throws ZooKeeperError BAD_DATA if a znode has another format.
 */
export function checkpointOf(kind: LogKind, znodes: readonly Stored[]): KeysZnode[] {
  const keySet = { kind, path: parentOf(znodes[0]!.path) }
  const { table, position } = replay(znodes)
  const { rows, time, shiftMs } = table
  const parts: string[][] = []
  let units = Infinity
  for (const { key, value, version, expiresAt } of rows.values()) {
    const text = JSON.stringify([key, value, version, expiresAt])
    if (units + text.length > PART_UNITS_MAX) {
      parts.push([])
      units = 0
    }
    parts.at(-1)!.push(text)
    units += text.length + 1
  }
  const head = { time, shiftMs, parts: parts.length - 1, keys: rows.size }
  return parts.map((items, index) => {
    const isHead = index === head.parts
    const path = checkpointPath(keySet, position, isHead ? undefined : index)
    return { path, data: checkpointText(position, isHead ? head : {}, items) }
  })
}

/** Loads the newest checkpoint and applies the later batches, as each process of a service does. */
function replay(znodes: readonly Stored[]): { table: KeyTable; position: number } {
  const all = znodes
    .map((znode) => ({ ...znode, ...parseZnodeName(nameOf(znode.path))! }))
    .sort((a, b) => a.position - b.position)
  const table = new KeyTable()
  const head = all.findLast(({ role }) => role === 'head')
  const base = head?.position ?? -1
  const parts = all.filter(({ role, position }) => role === 'part' && position === base)
  parts.sort((a, b) => a.name.length - b.name.length || (a.name < b.name ? -1 : 1))
  if (head !== undefined) for (const znode of [...parts, head]) load(table, znode)
  const batches = all.filter(({ role, position }) => role === 'batch' && position >= 0)
  if (base >= ZXID_POSITIONS || batches.some(({ name }) => isUnnumbered(name)))
    batches.sort((a, b) => Number(a.stat.czxid) - Number(b.stat.czxid))
  let position = base
  for (const { path, name, data, stat, position: number } of batches) {
    const isByZxid = position >= ZXID_POSITIONS || isUnnumbered(name)
    const at = isByZxid ? ZXID_POSITIONS + Number(stat.czxid) : number
    if (at <= base) continue
    asLogData(path, () => {
      const batch = parseLogData(data) as CommandBatch<StoredCommands>
      table.apply(decodeCommands(batch.commands), Number(stat.ctime), versionOf(at, batch.seen))
    })
    position = at
  }
  return { table, position }
}

/** Loads the keys of a part or a head. The replies to writers are left out with their sessions. */
function load(table: KeyTable, { path, data, role }: Stored & ParsedName): void {
  asLogData(path, () => {
    const { items, time, shiftMs } = parseLogData(data) as CheckpointHead<KeyFields>
    if (role === 'head') [table.time, table.shiftMs] = [time, shiftMs]
    for (const item of items)
      if (!('results' in item)) table.load(item[0], item[1], item[3] ?? Infinity, item[2])
  })
}
