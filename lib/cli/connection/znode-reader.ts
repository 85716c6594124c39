/**
 * The interface through which commands read znodes, from either a server (`--connect`) or a
 * directory of replicas (`--dir`).
 */
import type { WireAcl, WireStat } from '../../shell/jute/records.js'

/** Reads znodes. The promises reject with ZooKeeperError `NO_NODE`, `NO_AUTH` … */
export interface ZnodeReader {
  stat(path: string): Promise<WireStat>
  data(path: string): Promise<{ readonly data: Uint8Array | undefined; readonly stat: WireStat }>
  children(path: string): Promise<{ readonly children: readonly string[]; readonly stat: WireStat }>
  settings(path: string): Promise<ZnodeSettings>
  /**
   * Throws ZooKeeperError `STORAGE` if the replica is empty. A server needs no such check, because
   * it accepts a command's session only while it has a leader.
   */
  checkHasState?(): void
  /**
   * Waits until a running replica has all acknowledged writes. A server has them once it has opened
   * the command's session.
   */
  sync?(): Promise<void>
  close(): Promise<void>
}

export interface ZnodeSettings {
  readonly acl: readonly WireAcl[]
  /**
   * 0 for an ordinary znode, −1 for a container, otherwise the time to live in ms. Absent if the
   * znode is read from a server, because ZooKeeper's protocol does not report this value.
   */
  readonly retention?: number
}
