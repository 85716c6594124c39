/**
 * Plans the steps of `vivarium import` that make one znode (`found`) match its line in the file
 * (`wanted`). Two things complicate that:
 *
 * - No request sets a version, an ACL version or a sequence counter. Each of these counters is
 *   *raised* by repeating a write that increments it (import-requests.ts).
 * - The old or the new ACL may forbid those writes, or the creation of children. So the steps are
 *   put in an order that the ACLs allow, and a new znode gets a temporary, more permissive ACL if
 *   necessary.
 */
import { ACL_ENTRIES_MAX } from '../../core/base/limits.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { PERMS } from '../../core/protocol/acl.js'
import { nameOf, validatePath } from '../../core/protocol/path.js'
import { KEPT, isCreatedAsImplicitParent } from '../../core/protocol/retention.js'
import { aclTexts } from '../acl-text.js'
import {
  LARGE_BYTES,
  aclRequests,
  createRequest,
  temporaryChildOf,
  sequenceRequests,
  versionRequests,
} from './import-requests.js'
import type { Requests } from './import-requests.js'
import { refusalAt } from './import-scan.js'
import type { FoundZnode, ImportZnode } from './import-scan.js'
import { isForEverybody } from './import-target.js'
import type { ImportTarget } from './import-target.js'
import { sequenceOf } from './subtree.js'
import { truncate, sequenceAfter } from './export-format.js'

export interface Step {
  readonly action: 'create' | 'set' | 'acl' | 'version' | 'sequence' | 'quota'
  readonly znode: ImportZnode
  readonly requests: Requests
  /** The number of writes that the step makes only to raise a counter. */
  readonly raises?: number
  /** True if the step creates the znode with a temporary ACL. */
  readonly usesTemporaryAcl?: boolean
  /** True if the step replaces the ACL. The new ACL may forbid retrying an earlier step. */
  readonly replacesAcl?: boolean
}

export interface ZnodeSteps {
  /** The steps before and after those of the children. */
  readonly before: readonly Step[]
  readonly after: readonly Step[]
}

export interface PlanContext {
  readonly target: ImportTarget
  /** `--raise-max`: the largest amount by which a counter is raised. */
  readonly raiseMax: number
  /** `--raise-existing`: true if the counters of existing znodes are raised too. */
  readonly raisesExisting: boolean
  /**
   * Reports something in the file that the import cannot preserve. `what` completes the sentence
   * "PATH does not keep …".
   */
  lose(znode: ImportZnode, what: string): void
}

/** By how much each counter must be raised. */
interface Raises {
  readonly version: number
  readonly aclVersion: number
  readonly sequence: number
}

/**
 * The largest raise of a sequence counter that is only inferred. A name may end in digits without
 * being sequential.
 */
const INFERRED_RAISE_MAX = 1_000_000
/**
 * Each increment of a large znode's version rewrites all its data. This limits the total bytes for
 * one znode.
 */
const REWRITTEN_BYTES_MAX = 2 ** 30
const { READ, WRITE, CREATE, DELETE, ADMIN } = PERMS

/**
 * @param ancestor The nearest ancestor of the znode that already exists.
 * @throws Failure with the file name and line number, if the user may not make the changes.
 */
export function planZnode(
  context: PlanContext,
  znode: ImportZnode,
  ancestor: string,
): Promise<ZnodeSteps> {
  const { found } = znode
  return found === undefined
    ? planNew(context, znode, ancestor)
    : planExisting(context, znode, found, ancestor)
}

async function planNew(
  context: PlanContext,
  znode: ImportZnode,
  ancestor: string,
): Promise<ZnodeSteps> {
  const { target } = context
  const { path, wanted, children } = znode
  const raises = raisesOf(context, znode, { version: 0, aclVersion: 0, sequence: children.length })
  const needs = [
    ...childPerms(children.length, raises.sequence),
    ...(raises.version > 0 ? [WRITE] : []),
    ...(raises.aclVersion > 0 ? [ADMIN] : []),
  ]
  const usesTemporaryAcl = !(await every(needs, (perm) =>
    target.isAllowedByAcl(wanted.acl, perm, ancestor),
  ))
  const own = usesTemporaryAcl ? [await target.ownEntry(isForEverybody(wanted.acl, READ))] : []
  const acl = usesTemporaryAcl ? [...own, ...wanted.acl].slice(0, ACL_ENTRIES_MAX) : wanted.acl
  const retention = await retentionFor(context, znode)
  // Large data is written once, by the last raise of its version.
  const isLate = raises.version > 0 && (wanted.data?.length ?? 0) > LARGE_BYTES
  const create =
    wanted.request ?? createRequest(path, isLate ? undefined : wanted.data, acl, retention)
  return {
    before: [
      { action: 'create', znode, requests: () => [create], usesTemporaryAcl },
      ...dataSteps(znode, 0, raises.version - Number(isLate), isLate, true),
    ],
    after: [
      ...sequenceSteps(znode, raises.sequence),
      ...aclSteps(znode, acl, 0, Math.max(raises.aclVersion, Number(usesTemporaryAcl))),
    ],
  }
}

async function planExisting(
  context: PlanContext,
  znode: ImportZnode,
  found: FoundZnode,
  ancestor: string,
): Promise<ZnodeSteps> {
  const { target } = context
  const { path, wanted, children } = znode
  const { stat, acl, hasSameData } = found
  const creates = children.filter((child) => child.found === undefined).length
  const changesAcl = aclKey(acl) !== aclKey(wanted.acl)
  const raises = raisesOf(context, znode, {
    version: stat.version + Number(!hasSameData),
    aclVersion: stat.aversion + Number(changesAcl),
    sequence: sequenceOf(stat) + creates,
  })
  checkKind(context, znode, found)
  const isAllowedNow = (perm: number): Promise<boolean> => target.isAllowedAt(path, acl, perm)
  const isAllowedLater = async (perm: number): Promise<boolean> => {
    if (!changesAcl) return isAllowedNow(perm)
    return (
      (await target.isAllowedByAcl(wanted.acl, perm, ancestor)) ||
      target.isAllowedByAcl(wanted.acl, perm, path)
    )
  }
  // The ACL is set before the children are written if the new ACL allows those writes, and
  // afterwards otherwise. The data is written first if the old ACL allows that, and last otherwise.
  const isAclEarly = await every(childPerms(creates, raises.sequence), isAllowedLater)
  const writes = !hasSameData || raises.version > 0
  const isDataEarly = !writes || (await isAllowedNow(WRITE))
  const mayWrite = isDataEarly || (await isAllowedLater(WRITE))
  const mayAdminister = (!changesAcl && raises.aclVersion === 0) || (await isAllowedNow(ADMIN))
  if (changesAcl && !mayAdminister) throw forbidden(znode, 'change the ACL of')
  if (!hasSameData && !mayWrite) throw forbidden(znode, 'set the data of')
  if (creates > 0 && !isAclEarly && !(await isAllowedNow(CREATE)))
    throw forbidden(znode, 'create children of')
  const mayRaiseSequence = isAclEarly || (await every(childPerms(0, raises.sequence), isAllowedNow))
  const allowed = (count: number, isAllowed: boolean, name: string): number => {
    if (count > 0 && !isAllowed)
      context.lose(znode, `its ${name}, because its ACL forbids raising it`)
    return isAllowed ? count : 0
  }
  const versions = allowed(
    limitRewrites(context, znode, stat.dataLength, raises.version),
    mayWrite,
    'version',
  )
  const data = dataSteps(znode, stat.version, versions, !hasSameData, stat.dataLength === 0)
  const aclCount = allowed(raises.aclVersion, mayAdminister, 'ACL version') + Number(changesAcl)
  const access = aclSteps(znode, acl, stat.aversion, aclCount)
  return {
    before: [...(isDataEarly ? data : []), ...(isAclEarly ? access : [])],
    after: [
      ...sequenceSteps(znode, allowed(raises.sequence, mayRaiseSequence, 'sequence counter')),
      ...(isAclEarly ? [] : access),
      ...(isDataEarly ? [] : data),
    ],
  }
}

/**
 * Returns by how much each counter is raised. A counter that cannot be restored gets 0, and is
 * reported as a loss.
 *
 * @param reached The values that the counters reach without any raise.
 */
function raisesOf(context: PlanContext, znode: ImportZnode, reached: Raises): Raises {
  const { path, wanted, found, children } = znode
  const { raiseMax, raisesExisting } = context
  // An application may use an existing znode, and its watches would fire for each raise.
  const isInUse = found !== undefined && !raisesExisting
  const defaultObstacle = (count: number): string | undefined => {
    if (count > raiseMax) return `it would have to grow by more than ${raiseMax} (see --raise-max)`
    return isInUse ? 'the znode exists already (see --raise-existing)' : undefined
  }
  const raise = (
    name: string,
    goal: number | undefined,
    from: number,
    obstacleTo = defaultObstacle,
  ): number => {
    if (goal === undefined || goal === from) return 0
    // A version that has overflowed is negative.
    const count = unsigned(goal) - unsigned(from)
    const obstacle = count < 0 ? 'it cannot go back' : obstacleTo(count)
    if (obstacle === undefined) return count
    context.lose(znode, `its ${name} ${goal}, because ${obstacle}: it will be ${from}`)
    return 0
  }
  const inferred = sequenceAfter(children.map((child) => nameOf(child.path)))
  const isBehind = inferred > reached.sequence
  const given = wanted.sequence ?? (isBehind ? inferred : undefined)
  // The root exists in every target. Its counter is raised anyway, and may stay greater.
  const isRoot = path === '/'
  const sequence = isRoot ? Math.max(given ?? 0, reached.sequence) : given
  const ofSequence = (count: number): string | undefined => {
    if (validatePath(temporaryChildOf(path)) !== undefined) return 'its path is too long'
    if (wanted.sequence === undefined && count > INFERRED_RAISE_MAX) {
      return `only the names of its children suggest that number (add "sequence":${inferred} to its line)`
    }
    // A counter below the names of the children would make later creates fail.
    return (isBehind || isRoot) && count <= raiseMax ? undefined : defaultObstacle(count)
  }
  return {
    version: raise('version', wanted.version, reached.version),
    aclVersion: raise('ACL version', wanted.aclVersion, reached.aclVersion),
    sequence: raise('sequence counter', sequence, reached.sequence, ofSequence),
  }
}

function unsigned(version: number): number {
  return version < 0 ? version + 2 ** 32 : version
}

/**
 * Returns `count`, or 0 and reports a loss if that many increments of the version would rewrite too
 * much data.
 */
function limitRewrites(
  context: PlanContext,
  znode: ImportZnode,
  existingBytes: number,
  count: number,
): number {
  const bytes = znode.wanted.data?.length ?? 0
  if (bytes <= LARGE_BYTES || existingBytes === 0 || count * bytes <= REWRITTEN_BYTES_MAX)
    return count
  context.lose(znode, `its version, because its ${bytes} bytes would be written ${count} times`)
  return 0
}

/**
 * Returns the retention (persistent, container or TTL) to create the znode with. An implicit parent
 * of a recipe is stored as a special TTL, so on a server without TTLs it becomes persistent.
 */
async function retentionFor(context: PlanContext, znode: ImportZnode): Promise<number> {
  const { retention } = znode.wanted
  if (retention <= KEPT || (await context.target.acceptsTtl())) return retention
  if (isCreatedAsImplicitParent(retention)) {
    context.lose(
      znode,
      'its kind, because the server has no times to live: it stays when it is empty',
    )
    return KEPT
  }
  const message =
    'the server has no times to live: set extendedTypesEnabled=true in its zoo.cfg, or remove "ttl" from the line'
  throw refusalAt(znode.wanted, 'UNIMPLEMENTED', message)
}

/**
 * Reports a loss if the existing znode is ephemeral or has another retention than its line, because
 * neither can be changed.
 */
function checkKind(
  context: PlanContext,
  znode: ImportZnode,
  { retention, stat }: FoundZnode,
): void {
  const wanted = znode.wanted.retention
  if (stat.ephemeralOwner !== 0)
    return context.lose(znode, 'its kind, because it exists as an ephemeral')
  if (retention === undefined || retention === wanted) return
  const isModifiedImplicitParent =
    isCreatedAsImplicitParent(retention) && (stat.version !== 0 || stat.aversion !== 0)
  if (!isModifiedImplicitParent || wanted !== KEPT)
    context.lose(znode, 'its kind, because it exists with another one')
}

/**
 * @param raises The number of writes besides the one that changes the data.
 * @param isEmpty True if the znode has no data before these steps.
 */
function dataSteps(
  znode: ImportZnode,
  from: number,
  raises: number,
  changes: boolean,
  isEmpty: boolean,
): Step[] {
  const { path, wanted } = znode
  const set = (at: number): Step[] => {
    return changes
      ? [{ action: 'set', znode, requests: versionRequests(path, wanted.data, at, 1) }]
      : []
  }
  const raise = (data: Uint8Array | undefined, at: number): Step[] => {
    const requests = versionRequests(path, data, at, raises)
    return raises > 0 ? [{ action: 'version', znode, requests, raises }] : []
  }
  if (changes && isEmpty) return [...raise(undefined, from), ...set(from + raises)]
  return [...set(from), ...raise(wanted.data, from + Number(changes))]
}

function sequenceSteps(znode: ImportZnode, count: number): Step[] {
  const requests = sequenceRequests(znode.path, count)
  return count > 0 ? [{ action: 'sequence', znode, requests, raises: 2 * count }] : []
}

function aclSteps(
  znode: ImportZnode,
  before: readonly WireAcl[],
  from: number,
  count: number,
): Step[] {
  const requests = aclRequests(znode.path, before, znode.wanted.acl, from, count)
  const replacesAcl = before !== znode.wanted.acl
  return count > 0 ? [{ action: 'acl', znode, requests, raises: count - 1, replacesAcl }] : []
}

/**
 * Returns the permissions needed to create `creates` children and to raise the sequence counter by
 * `raise`.
 */
function childPerms(creates: number, raise: number): readonly number[] {
  if (raise > 0) return [CREATE, DELETE]
  return creates > 0 ? [CREATE] : []
}

async function every(
  perms: readonly number[],
  may: (perm: number) => Promise<boolean>,
): Promise<boolean> {
  return (await Promise.all(perms.map(may))).every(Boolean)
}

/** Equal for two ACLs with the same entries. */
function aclKey(acl: readonly WireAcl[]): string {
  return JSON.stringify([...new Set(aclTexts(acl))].sort())
}

export function forbidden({ path, wanted }: ImportZnode, what: string): Error {
  return refusalAt(
    wanted,
    'NO_AUTH',
    `this user may not ${what} ${truncate(path)}: set VIVARIUM_AUTH, or use --dir`,
  )
}
