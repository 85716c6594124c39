/** `GET /api/znode`: the stat, ACL and data of one znode, and one page of its children. */
import { codeOf } from '../../core/base/kind.js'
import { CONTAINER, KEPT } from '../../core/protocol/retention.js'
import type { Session } from '../../app/session/session.js'
import { retentionAt, wholeState } from '../../app/view/whole-state.js'
import { READ_REFUSED, ignore } from '../../app/api/ignored-errors.js'
import { queuePartOf } from '../queue-paths.js'
import type { QueuePart } from '../queue-paths.js'
import { Smallest } from './smallest.js'
import { pathMatcher } from './text-match.js'
import type { Query } from './query.js'
import type { SettingsChecks } from './settings-check.js'

export const ZNODE_PARAMETERS: readonly string[] = ['path', 'after', 'filter', 'limit']

/** A report truncates a znode's data to this length. `/api/data` returns the complete data. */
const DATA_BYTES_SHOWN = 64 * 1024
const CHILDREN_DEFAULT = 200
const CHILDREN_MAX = 1000

type Stat = NonNullable<ReturnType<Session['existsSync']>>
type Acl = Awaited<ReturnType<Session['getACL']>>['acl']

export interface DataReport {
  /** The length of the whole data, even if the report truncates it. */
  readonly bytes: number
  readonly isCut: boolean
  /** The data, if it is UTF-8. */
  readonly text?: string
  /** The data, if it is not UTF-8. */
  readonly base64?: string
}

export interface ChildReport {
  readonly name: string
  readonly bytes: number
  readonly children: number
  /** The id of the session that owns an ephemeral znode; 0 for any other znode. */
  readonly session: number
  readonly queuePart?: QueuePart
}

export interface ZnodeReport {
  readonly path: string
  readonly stat: Stat
  /** The time to live in ms, if the znode has one. */
  readonly ttl?: number
  readonly isContainer?: boolean
  /** Set if a queue keeps its jobs in this znode. */
  readonly queuePart?: QueuePart
  /** Set for the znode of `shared.settings`: true if this process has their `validate`. */
  readonly isValidated?: boolean | undefined
  /** Missing while there is no leader. */
  readonly acl?: Acl | undefined
  readonly data: DataReport
  readonly children: readonly ChildReport[]
  /** The number of children that match the filter. */
  readonly matching: number
  /** The value of the parameter `after` for the next page. Missing on the last page. */
  readonly next?: string
}

/**
 * @throws TypeError (`BAD_ARGUMENTS`) for an invalid parameter.
 * @throws ZooKeeperError `NO_NODE` if the znode does not exist.
 * @throws ZooKeeperError `NO_AUTH` if its ACL forbids the read.
 * @throws ZooKeeperError with another code if the session cannot read, for example because it has
 *   ended.
 */
export async function znodeReport(
  session: Session,
  query: Query,
  settings: SettingsChecks,
): Promise<ZnodeReport> {
  const path = query.text('path') ?? '/'
  const limit = query.integer('limit', CHILDREN_DEFAULT, 1, CHILDREN_MAX)
  const acl = await aclOf(session, path)
  // There is no `await` after this line, so all reads show the same moment.
  const { data, stat } = session.getDataSync(path)
  const { names, matching } = select(
    session.getChildrenSync(path).children,
    { after: query.text('after') ?? '', filter: query.text('filter') ?? '' },
    limit + 1,
  )
  const shown = names.slice(0, limit)
  const next = names.length > limit ? shown.at(-1) : undefined
  const retention = retentionAt(session.replica, session.scope.toTreePath(path)) ?? KEPT
  return {
    path,
    stat,
    ...(retention > KEPT && { ttl: retention }),
    ...(retention === CONTAINER && { isContainer: true }),
    ...partField(session, path),
    isValidated: settings.isValidated(path),
    acl,
    data: dataReport(data),
    children: shown.map((name) => childReport(session, path, name)),
    matching,
    ...(next === undefined ? {} : { next }),
  }
}

/** Returns the ACL; `undefined` without a leader, because `getACL` needs one. */
async function aclOf(session: Session, path: string): Promise<Acl | undefined> {
  // With `resume: true`, the read would wait until there is a leader again. The abort has no effect
  // on a read that did not wait.
  const leaderless = new AbortController()
  const abortWithoutLeader = (): void => {
    if (session.state !== 'connected') leaderless.abort()
  }
  const reading = session.getACL(path, { signal: leaderless.signal })
  session.on('state', abortWithoutLeader)
  abortWithoutLeader()
  try {
    return (await reading).acl
  } catch (error) {
    if (leaderless.signal.aborted || codeOf(error) === 'CONNECTION_LOSS') return undefined
    throw error
  } finally {
    session.off('state', abortWithoutLeader)
  }
}

function select(
  children: readonly string[],
  { after, filter }: { readonly after: string; readonly filter: string },
  max: number,
): { readonly names: readonly string[]; readonly matching: number } {
  const first = new Smallest<string>(max, compareText)
  const isWanted = pathMatcher(filter)
  let matching = 0
  for (const name of children) {
    if (!isWanted(name)) continue
    matching += 1
    if (name > after) first.add(name)
  }
  return { names: first.all(), matching }
}

export function compareText(left: string, right: string): number {
  if (left === right) return 0
  return left < right ? -1 : 1
}

function childReport(session: Session, parent: string, name: string): ChildReport {
  try {
    const path = parent === '/' ? `/${name}` : `${parent}/${name}`
    const stat = session.existsSync(path)
    const { dataLength: bytes = 0, numChildren: children = 0, ephemeralOwner = 0 } = stat ?? {}
    return { name, bytes, children, session: ephemeralOwner, ...partField(session, path) }
  } catch (error) {
    // The session may list the children, but may not read this one.
    ignore(error, 'read a child', READ_REFUSED)
    return { name, bytes: 0, children: 0, session: 0 }
  }
}

function partField({ replica }: Session, path: string): { queuePart?: QueuePart } {
  const queuePart = queuePartOf(wholeState(replica).znodes, path)
  return queuePart === undefined ? {} : { queuePart }
}

function dataReport(data: Uint8Array): DataReport {
  const isCut = data.length > DATA_BYTES_SHOWN
  const bytes = data.subarray(0, DATA_BYTES_SHOWN)
  const size = { bytes: data.length, isCut }
  try {
    const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
    // If the data was cut in the middle of a character, the option `stream` prevents an error.
    return { ...size, text: decoder.decode(bytes, { stream: isCut }) }
  } catch (error) {
    ignore(error, 'decode the data of a znode', 'ERR_ENCODING_INVALID_ENCODED_DATA')
    return { ...size, base64: Buffer.from(bytes).toString('base64') }
  }
}
