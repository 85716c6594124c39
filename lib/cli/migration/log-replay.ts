/** Builds the table of a log from its znodes, without a session (recipes/log/log-znodes.ts). */
import { nameOf } from '../../core/protocol/path.js'
import { ZXID_POSITIONS, asLogData, isUnnumbered } from '../../recipes/log/log-znodes.js'
import { parseLogData, parseZnodeName } from '../../recipes/log/log-znodes.js'
import type { CheckpointHead, CommandBatch, RowFields } from '../../recipes/log/log-znodes.js'
import type { WireStat } from '../../shell/jute/records.js'

export interface LogZnode {
  readonly path: string
  readonly data: string
  readonly stat: Pick<WireStat, 'czxid' | 'ctime'>
}

export interface Replayer<Row extends RowFields, Commands> {
  onHead(head: CheckpointHead<Row>): void
  onRow(row: Row): void
  onBatch(batch: CommandBatch<Commands>, wall: number, position: number): void
}

/**
 * Loads the newest checkpoint and applies the later batches, as each process of a service does. The
 * replies to writers are left out with their sessions.
 *
 * @param znodes All batches and checkpoints of one kind below one parent.
 * @returns The position of the last batch.
 * @throws ZooKeeperError BAD_DATA if a znode has another format.
 */
export function replay<Row extends RowFields, Commands>(
  znodes: readonly LogZnode[],
  replayer: Replayer<Row, Commands>,
): number {
  const all = znodes
    .map((znode) => ({ ...znode, ...parseZnodeName(nameOf(znode.path))! }))
    .sort((a, b) => a.position - b.position)
  const head = all.findLast(({ role }) => role === 'head')
  const base = head?.position ?? -1
  const parts = all.filter(({ role, position }) => role === 'part' && position === base)
  parts.sort((a, b) => a.name.length - b.name.length || (a.name < b.name ? -1 : 1))
  if (head !== undefined) {
    asLogData(head.path, () => replayer.onHead(parseLogData(head.data) as CheckpointHead<Row>))
    for (const { path, data } of [...parts, head])
      asLogData(path, () => {
        const { items } = parseLogData(data) as CheckpointHead<Row>
        for (const item of items) if (!('results' in item)) replayer.onRow(item)
      })
  }
  const batches = all.filter(({ role, position }) => role === 'batch' && position >= 0)
  if (base >= ZXID_POSITIONS || batches.some(({ name }) => isUnnumbered(name)))
    batches.sort((a, b) => Number(a.stat.czxid) - Number(b.stat.czxid))
  let position = base
  for (const { path, name, data, stat, position: number } of batches) {
    const isByZxid = position >= ZXID_POSITIONS || isUnnumbered(name)
    const at = isByZxid ? ZXID_POSITIONS + Number(stat.czxid) : number
    if (at <= base) continue
    asLogData(path, () =>
      replayer.onBatch(parseLogData(data) as CommandBatch<Commands>, Number(stat.ctime), at),
    )
    position = at
  }
  return position
}
