/**
 * Plans all writes of `vivarium import`. The input is the scan (import-scan.ts), which pairs each
 * line of the file (`wanted`) with the existing znode (`found`). The output is an ordered list of
 * steps; import-znode.ts plans those of a single znode. Every failure that can be predicted is
 * thrown here, before the first write.
 */
import { ACL_BYTES_MAX, ACL_ENTRIES_MAX, MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import { OPEN_ACL, PERMS } from '../../core/protocol/acl.js'
import { parentOf, validatePath } from '../../core/protocol/path.js'
import { aclTexts } from '../acl-text.js'
import { bytesOf } from './import-requests.js'
import { allInOrder, refusalAt } from './import-scan.js'
import type { ImportZnode, Scan } from './import-scan.js'
import type { ImportTarget } from './import-target.js'
import { forbidden, planZnode } from './import-znode.js'
import type { PlanContext, Step, ZnodeSteps } from './import-znode.js'
import { QUOTA_PATH, isSameQuota, quotaOperations, readQuotas } from './quota-znodes.js'
import type { QuotaZnodes } from './quota-znodes.js'
import { chunksOf, ignoreMissing } from '../commands/read.js'
import { truncate } from './export-format.js'
import type { ZnodeReader } from '../connection/znode-reader.js'

/**
 * A longer ACL is rejected without asking the server. Up to this length, the request that probes it
 * fits every server's size limit.
 */
const ACL_LENGTH_MAX = 16 * ACL_BYTES_MAX

/**
 * Returns the steps in the order of execution. A subtree is finished before the next one begins, so
 * that no container or TTL znode stays empty long enough to be deleted. Quotas come last, so that
 * they do not reject the import's own writes.
 *
 * @throws Failure with the file name and number of a line that the target would reject.
 */
export async function planImport(
  context: PlanContext,
  reader: ZnodeReader,
  scan: Scan,
): Promise<readonly Step[]> {
  const { target } = context
  const all = [...scan.all.values()]
  // All ACLs are checked first, because planning may add a temporary identity to the session. An
  // entry with the scheme `auth` would then be accepted, and would stand for that identity.
  for (const batch of chunksOf(all)) await allInOrder(batch.map((znode) => checkAcl(target, znode)))
  for (const batch of chunksOf(scan.roots))
    await allInOrder(batch.map((znode) => checkRoot(target, znode)))
  const planned = new Map<ImportZnode, ZnodeSteps>()
  for (const batch of chunksOf(all)) {
    const plans = batch.map(async (znode) => {
      planned.set(znode, await planZnode(context, znode, existingAncestorOf(scan, znode)))
    })
    await allInOrder(plans)
  }
  const steps = stepsInOrder(scan, planned)
  for (const step of await quotaSteps(context, reader, all)) steps.push(step)
  await checkLargest(target, steps)
  return steps
}

function stepsInOrder(scan: Scan, planned: ReadonlyMap<ImportZnode, ZnodeSteps>): Step[] {
  const steps: Step[] = []
  const add = (znode: ImportZnode): void => {
    const { before, after } = planned.get(znode)!
    steps.push(...before)
    for (const child of znode.children) add(child)
    steps.push(...after)
  }
  for (const root of scan.roots) add(root)
  return steps
}

async function checkAcl(target: ImportTarget, { wanted, found }: ImportZnode): Promise<void> {
  const { acl } = wanted
  if (acl === OPEN_ACL) return
  const text = aclTexts(acl).join()
  if (found !== undefined && text === aclTexts(found.acl).join()) return
  if (text.length <= ACL_LENGTH_MAX && (await target.acceptsAcl(acl))) return
  for (const entry of text.length <= ACL_LENGTH_MAX ? acl : []) {
    if (await target.acceptsAcl([entry])) continue
    const reason =
      entry.scheme === 'auth' ? 'needs VIVARIUM_AUTH' : 'has an unknown scheme or an invalid id'
    const shown = JSON.stringify(truncate(aclTexts([entry]).join()))
    throw refusalAt(wanted, 'INVALID_ACL', `the ACL entry ${shown} ${reason}`)
  }
  const message = `the ACL has ${acl.length} entries and ${text.length} characters; the limits are ${ACL_ENTRIES_MAX} entries and ${ACL_BYTES_MAX} bytes`
  throw refusalAt(wanted, 'INVALID_ACL', message)
}

/** Checks that the user may create a znode whose parent is not in the file. */
async function checkRoot(target: ImportTarget, znode: ImportZnode): Promise<void> {
  if (
    znode.found !== undefined ||
    (await target.isAllowedAt(parentOf(znode.path), [], PERMS.CREATE))
  )
    return
  throw forbidden(znode, 'create')
}

function existingAncestorOf({ all }: Scan, { path }: ImportZnode): string {
  let ancestor = parentOf(path)
  while (all.has(ancestor) && all.get(ancestor)?.found === undefined) ancestor = parentOf(ancestor)
  return ancestor
}

async function quotaSteps(
  context: PlanContext,
  reader: ZnodeReader,
  all: readonly ImportZnode[],
): Promise<readonly Step[]> {
  const limited = all.filter(({ wanted }) => wanted.quota !== undefined)
  if (limited.length === 0) return []
  const existing = await ignoreMissing(readQuotas(reader), () => undefined)
  const paths = new Set(existing?.paths)
  const steps: Step[] = []
  for (const znode of limited) {
    const { quota = {} } = znode.wanted
    if (isSameQuota(quota, existing?.quotas.get(znode.path))) continue
    const obstacle = await quotaObstacle(context.target, znode.path, existing)
    if (obstacle !== undefined) {
      context.lose(znode, `its quota, because ${obstacle}`)
      continue
    }
    const operations = quotaOperations(znode.path, quota, paths)
    steps.push({ action: 'quota', znode, requests: () => [{ kind: 'multi', operations }] })
  }
  return steps
}

/** Returns why no quota can be set for `path`; `undefined` if one can. */
async function quotaObstacle(
  target: ImportTarget,
  path: string,
  existing: QuotaZnodes | undefined,
): Promise<string | undefined> {
  if (path === '/') return 'the root cannot have one'
  const isLong = validatePath(`${QUOTA_PATH}${path}/zookeeper_limits`) !== undefined
  if (isLong || path.split('/').length + 1 > MULTI_OPERATIONS_MAX) return 'its path is too long'
  if (existing === undefined || !(await target.isAllowedAt(QUOTA_PATH, [], PERMS.CREATE))) {
    return `this user may not change ${QUOTA_PATH}`
  }
  if (existing.quotas.has(path)) return undefined
  const nested = [...existing.quotas.keys()].find(
    (other) => other.startsWith(`${path}/`) || path.startsWith(`${other}/`),
  )
  return nested === undefined ? undefined : `it would be nested with that of ${truncate(nested)}`
}

/** Checks that the target accepts the largest request of the plan. */
async function checkLargest(target: ImportTarget, steps: readonly Step[]): Promise<void> {
  let [largest, bytes]: [Step | undefined, number] = [undefined, 0]
  for (const step of steps) {
    const [first] = step.requests()
    const size = first === undefined ? 0 : bytesOf(first)
    if (size > bytes) [largest, bytes] = [step, size]
  }
  if (largest === undefined || (await target.acceptsRequestSize(bytes))) return
  const message = `the server closes the connection at a request of ${bytes} bytes, which ${truncate(largest.znode.path)} needs: raise its jute.maxbuffer, or use --dir`
  throw refusalAt(largest.znode.wanted, 'DATA_TOO_LARGE', message)
}
