/**
 * Reads from the replicas that run in a directory, for tools. The reading process is not a member
 * of the ensemble: it has no session and no vote, and writes no files. ACLs are not checked,
 * because access to the directory gives access to all data.
 */
import { realpathSync } from 'node:fs'
import { newestFirst, statusOf } from './write-backup.js'
import { syncReplica } from './sync-replica.js'
import { sizeOf } from '../../shell/directory/ensemble-file.js'
import { LiveDirectory } from './query-client.js'
import type { Patience } from './query-client.js'
import type { StatusAnswer } from '../../shell/directory/query-message.js'
import type { Stat } from '../../core/protocol/stat.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import type { StalledVoter } from '../../core/replica/view-message.js'
import { checkPath } from '../api/arguments.js'
import type { StoredZnode } from './read-state.js'

/** The status of a replica that runs. */
export type LiveStatus = StatusAnswer

export interface LiveState {
  /** Id of the replica that is read. */
  readonly id: number
  /** Its newest txn when the connection was made; `undefined` if it had no readable state. */
  readonly zxid: Zxid | undefined
  /**
   * The number of voters of the shared directory; `undefined` if the directory belongs to a member
   * configured with `peers`.
   */
  size(): number | undefined
  /** The status of each replica that answers, ascending by id. */
  statuses(): Promise<readonly LiveStatus[]>
  /** The replicas that run, but have not answered within the timeout. */
  silent(): readonly StalledVoter[]
  /** See `syncReplica`. */
  sync(): Promise<void>
  znode(path: string): Promise<StoredZnode>
  children(path: string): Promise<{ readonly children: readonly string[]; readonly stat: Stat }>
  close(): void
}

/**
 * Connects to the replica `id`, or without `id` to the replica with the newest state.
 *
 * @returns `undefined` if no replica of the directory runs, or none that can be read.
 * @throws ZooKeeperError `CONNECTION_LOSS` if replicas run, but none answers within the timeout.
 */
export async function openLiveState(
  dir: string,
  id?: number,
  waitOptions?: Patience,
): Promise<LiveState | undefined> {
  const live = await LiveDirectory.open(realpathSync(dir), waitOptions)
  const { replicas } = live
  const silent = (): StalledVoter[] => replicas.flatMap(({ silence }) => silence ?? [])
  const statuses = async (): Promise<readonly LiveStatus[]> => {
    const found = await Promise.all(replicas.map(statusOf))
    return found.filter((status) => status !== undefined)
  }
  const usable = (await statuses()).filter((status) => id === undefined || status.id === id)
  const [best] = usable.sort(newestFirst)
  const client = replicas.find((each) => each.id === best?.id)
  if (client === undefined) {
    live.close()
    const meant = silent().filter((each) => id === undefined || each.id === id)
    if (meant.length === 0) return undefined
    throw new ZooKeeperError('CONNECTION_LOSS', meant.map(({ reason }) => reason).join('; '))
  }
  return {
    id: client.id,
    zxid: best?.state?.zxid,
    size: () => sizeOf(realpathSync(dir)),
    statuses,
    silent,
    sync: () => syncReplica(client, waitOptions),
    znode: async (path) => {
      checkPath(path)
      const answer = await client.ask({ ask: 'znode', path })
      const found = 'znode' in answer ? answer.znode : null
      if (found === null) throw noNode(path)
      return {
        ...found,
        data: found.data === undefined ? undefined : Buffer.from(found.data, 'base64'),
      }
    },
    children: async (path) => {
      checkPath(path)
      const answer = await client.ask({ ask: 'children', path })
      const found = 'children' in answer ? answer.children : null
      if (found === null) throw noNode(path)
      return found
    },
    close: () => live.close(),
  }
}

function noNode(path: string): ZooKeeperError {
  return new ZooKeeperError('NO_NODE', `no znode at ${path}`, { path })
}
