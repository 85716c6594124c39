/** Plans a whole import. Everything that can be known to fail is refused here, before the first write. */
import { ACL_BYTES_MAX, ACL_ENTRIES_MAX, MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import { OPEN_ACL, PERMS } from '../../core/protocol/acl.js'
import { parentOf, validatePath } from '../../core/protocol/path.js'
import { aclTexts } from '../acl-text.js'
import { bytesOf } from './import-requests.js'
import { inOrder, refusalAt } from './import-survey.js'
import type { Placed, Survey } from './import-survey.js'
import type { Target } from './import-target.js'
import { forbidden, planZnode } from './import-znode.js'
import type { Planning, Step, ZnodeSteps } from './import-znode.js'
import { QUOTA_PATH, isSameQuota, quotaOperations, readQuotas } from './quota-znodes.js'
import type { QuotaZnodes } from './quota-znodes.js'
import { chunksOf, unlessGone } from '../commands/read.js'
import { cut } from './tree-lines.js'
import type { ZnodeReader } from '../source/znode-reader.js'

/** Every server takes a request with an ACL of this many characters, if only to refuse it. */
const ACL_UNITS_MAX = 16 * ACL_BYTES_MAX

/**
 * Returns the steps in their order. A subtree is finished before the next one begins, so that no container or znode with
 * a time to live stays empty for long. Quotas come last, so that they do not refuse the import itself.
 *
 * @throws Failure with the place of a line that the target would refuse.
 */
export async function planImport(
  planning: Planning,
  reader: ZnodeReader,
  survey: Survey,
): Promise<readonly Step[]> {
  const { target } = planning
  const all = [...survey.all.values()]
  // All ACLs are checked first, because a later step may add an identity, which `auth` would then stand for.
  for (const some of chunksOf(all)) await inOrder(some.map((znode) => checkAcl(target, znode)))
  for (const some of chunksOf(survey.tops))
    await inOrder(some.map((znode) => checkTop(target, znode)))
  const planned = new Map<Placed, ZnodeSteps>()
  for (const some of chunksOf(all)) {
    const plans = some.map(async (znode) => {
      planned.set(znode, await planZnode(planning, znode, anchorOf(survey, znode)))
    })
    await inOrder(plans)
  }
  const steps: Step[] = []
  const add = (znode: Placed): void => {
    const { before = [], after = [] } = planned.get(znode) ?? {}
    steps.push(...before)
    for (const child of znode.children) add(child)
    steps.push(...after)
  }
  for (const top of survey.tops) add(top)
  for (const step of await quotaSteps(planning, reader, all)) steps.push(step)
  await checkLargest(target, steps)
  return steps
}

async function checkAcl(target: Target, { wanted, found }: Placed): Promise<void> {
  const { acl } = wanted
  if (acl === OPEN_ACL) return
  const text = aclTexts(acl).join()
  if (found !== undefined && text === aclTexts(found.acl).join()) return
  if (text.length <= ACL_UNITS_MAX && (await target.takesAcl(acl))) return
  for (const entry of text.length <= ACL_UNITS_MAX ? acl : []) {
    if (await target.takesAcl([entry])) continue
    const reason =
      entry.scheme === 'auth' ? 'needs --auth' : 'has an unknown scheme or an invalid id'
    const shown = JSON.stringify(cut(aclTexts([entry]).join()))
    throw refusalAt(wanted, 'INVALID_ACL', `the ACL entry ${shown} ${reason}`)
  }
  const message = `the ACL has ${acl.length} entries and ${text.length} characters; the limits are ${ACL_ENTRIES_MAX} entries and ${ACL_BYTES_MAX} bytes`
  throw refusalAt(wanted, 'INVALID_ACL', message)
}

/** Checks the permission at a parent that is not in the file. */
async function checkTop(target: Target, znode: Placed): Promise<void> {
  if (znode.found !== undefined || (await target.mayAt(parentOf(znode.path), [], PERMS.CREATE)))
    return
  throw forbidden(znode, 'create')
}

function anchorOf({ all }: Survey, { path }: Placed): string {
  let anchor = parentOf(path)
  while (all.has(anchor) && all.get(anchor)?.found === undefined) anchor = parentOf(anchor)
  return anchor
}

async function quotaSteps(
  planning: Planning,
  reader: ZnodeReader,
  all: readonly Placed[],
): Promise<readonly Step[]> {
  const limited = all.filter(({ wanted }) => wanted.quota !== undefined)
  if (limited.length === 0) return []
  const there = await unlessGone(readQuotas(reader), () => undefined)
  const paths = new Set(there?.paths)
  const steps: Step[] = []
  for (const znode of limited) {
    const { quota = {} } = znode.wanted
    if (isSameQuota(quota, there?.quotas.get(znode.path))) continue
    const obstacle = await quotaObstacle(planning.target, znode.path, there)
    if (obstacle !== undefined) {
      planning.lose(znode, `its quota, because ${obstacle}`)
      continue
    }
    const operations = quotaOperations(znode.path, quota, paths)
    steps.push({ action: 'quota', znode, requests: () => [{ kind: 'multi', operations }] })
  }
  return steps
}

async function quotaObstacle(
  target: Target,
  path: string,
  there: QuotaZnodes | undefined,
): Promise<string | undefined> {
  if (path === '/') return 'the root cannot have one'
  const isLong = validatePath(`${QUOTA_PATH}${path}/zookeeper_limits`) !== undefined
  if (isLong || path.split('/').length + 1 > MULTI_OPERATIONS_MAX) return 'its path is too long'
  if (there === undefined || !(await target.mayAt(QUOTA_PATH, [], PERMS.CREATE))) {
    return `this user may not change ${QUOTA_PATH}`
  }
  if (there.quotas.has(path)) return undefined
  const nested = [...there.quotas.keys()].find(
    (other) => other.startsWith(`${path}/`) || path.startsWith(`${other}/`),
  )
  return nested === undefined ? undefined : `it would be nested with that of ${cut(nested)}`
}

async function checkLargest(target: Target, steps: readonly Step[]): Promise<void> {
  let [largest, bytes]: [Step | undefined, number] = [undefined, 0]
  for (const step of steps) {
    const [first] = step.requests()
    const size = first === undefined ? 0 : bytesOf(first)
    if (size > bytes) [largest, bytes] = [step, size]
  }
  if (largest === undefined || (await target.takesRequestOf(bytes))) return
  const message = `the server closes the connection at a request of ${bytes} bytes, which ${cut(largest.znode.path)} needs: raise its jute.maxbuffer, or use --dir`
  throw refusalAt(largest.znode.wanted, 'DATA_TOO_LARGE', message)
}
