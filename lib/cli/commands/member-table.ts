/**
 * Builds the table of an ensemble's members for `vivarium status --dir` and `vivarium top`. The
 * data comes from a `LiveState`: connections to the replicas that are running in a directory. A
 * replica is *silent* if its process exists but does not answer.
 */
import { openLiveState } from '../../app/tools/live-state.js'
import type { LiveState, LiveStatus } from '../../app/tools/live-state.js'
import { EXIT, Failure } from '../failure.js'
import { table } from '../table.js'
import type { WaitOptions } from '../timeouts.js'
import { hexText } from '../znode-text.js'
import { exists } from '../../shell/platform/presence.js'

export interface MemberState {
  /** The id of the member, or the address of a server. */
  readonly member: string
  /**
   * `leader`, `follower`, `observer`, `looking` … A member that does not run in this directory has
   * `elsewhere` if it is connected, and `no link` otherwise. One that runs here but is silent has
   * `no answer`.
   */
  readonly mode: string
  /** The newest txn of the member. */
  readonly zxid?: number | undefined
  readonly znodes?: number | undefined
  readonly sessions?: number | undefined
  /** The number of txns by which the member is behind the leader. */
  readonly lag?: number | undefined
  readonly pid?: number | undefined
  /** What the member needs before it can serve, as text for the user. */
  readonly waitingFor?: string | undefined
}

const MODES = {
  leading: 'leader',
  following: 'follower',
  observing: 'observer',
  looking: 'looking',
} as const

/**
 * Connects to the replicas that are running in a directory.
 *
 * @throws An error with the code `CONNECTION_LOSS` if no replica of the directory runs, or none
 *   answers in time.
 */
export async function connectToReplicas(dir: string, wait: WaitOptions): Promise<LiveState> {
  const live = exists(dir) ? await openLiveState(dir, undefined, wait) : undefined
  if (live !== undefined) return live
  const message = `no replica runs in ${dir} (vivarium inspect reads the files of stopped ones)`
  throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
}

/**
 * Returns the replicas that run in this directory, and the other members that they know, ordered by
 * id.
 */
export function membersOf(
  statuses: readonly LiveStatus[],
  silent: ReturnType<LiveState['silent']>,
): readonly MemberState[] {
  const [best] = [...statuses].sort((a, b) => rankOf(b) - rankOf(a))
  const peers = new Map((best?.peers ?? []).map((peer) => [peer.id, peer]))
  const here = new Map(statuses.map((status) => [status.id, status]))
  const pids = new Map(silent.map(({ id, pid }) => [id, pid]))
  const ids = [...new Set([...here.keys(), ...peers.keys(), ...pids.keys()])].sort((a, b) => a - b)
  return ids.map((id): MemberState => {
    const peer = peers.get(id)
    const status = here.get(id)
    const member = String(id)
    const lag = peer?.lagTxns
    if (pids.has(id))
      return { member, mode: 'no answer', zxid: peer?.acked, lag, pid: pids.get(id) }
    if (status === undefined) {
      const mode = peer?.connected === true ? 'elsewhere' : 'no link'
      return { member, mode, zxid: peer?.acked, lag }
    }
    const { role, state, pid, waitingFor } = status
    const { zxid, znodes, sessions } = state ?? {}
    return { member, mode: MODES[role], zxid, znodes, sessions, lag, pid, waitingFor }
  })
}

/**
 * Ranks a replica's status by how much it knows about the other members. The leader's status ranks
 * highest.
 */
function rankOf({ role, established }: LiveStatus): number {
  return role === 'leading' ? 2 : established ? 1 : 0
}

export function memberTable(members: readonly MemberState[]): string {
  const titles = ['MEMBER', 'MODE', 'ZXID', 'ZNODES', 'SESSIONS', 'LAG', 'PID']
  const rows = members.map(({ member, mode, zxid, znodes, sessions, lag, pid }) => [
    member,
    mode,
    zxid === undefined ? '-' : hexText(zxid),
    znodes ?? '-',
    sessions ?? '-',
    lag ?? '-',
    pid ?? '-',
  ])
  const waiting = members.find(({ waitingFor }) => waitingFor !== undefined)
  const reason = waiting === undefined ? '' : `\nit waits for ${waiting.waitingFor}\n`
  return table(titles, rows) + reason
}
