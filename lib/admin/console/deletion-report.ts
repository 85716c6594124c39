/**
 * `/api/deletion`: the preview of a bulk deletion from a queue. It lists the errors of the items
 * that would be deleted, with a short hash (digest) of each error. The page sends the digests back
 * with the deletion, which then skips items with any other error.
 */
import { createHash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Session } from '../../app/session/session.js'
import { fetchByState } from '../../recipes/old-queue/index/item-scan.js'
import { fetchDetails } from '../../recipes/old-queue/management/item-details.js'
import { scanCompleted } from '../../recipes/old-queue/outcomes/completed-jobs.js'
import { errorLinesOf } from '../error-pattern.js'
import type { ErrorLine } from '../error-pattern.js'
import { inSlices } from '../slices.js'
import { errorOf, groupPredicate } from './error-groups.js'
import type { Query } from './query.js'
import { bodyOf } from './znode-writes.js'

export const DELETION_PARAMETERS: readonly string[] = ['path', 'state', 'group', 'until']

const DIGEST_LENGTH = 10
/**
 * The size limit of the request body. It is enough for the digests of three million different
 * errors.
 */
const DIGESTS_BYTES_MAX = 32 * 1024 * 1024

export interface DeletionReport {
  /** The number of items, including those without an error. */
  readonly count: number
  readonly errors: readonly ErrorLine[]
  /**
   * The concatenated digests of all different errors, to be sent as the body of the deletion
   * request. The zxid limit `until` is not enough: an item with another error can enter the chosen
   * state without being written, when its retry becomes due or its worker dies.
   */
  readonly digests: string
}

/** @throws TypeError (`BAD_ARGUMENTS`) for an invalid parameter. */
export async function deletionReport(session: Session, query: Query): Promise<DeletionReport> {
  const [path, group] = [query.required('path'), query.text('group')]
  const state = query.choice('state', ['waiting', 'delayed', 'dead', 'completed'])
  const until = query.integer('until', Infinity, 0, Number.MAX_SAFE_INTEGER)
  if (state === 'completed') {
    const jobs = await scanCompleted(session, path)
    return { count: jobs.filter(({ czxid }) => czxid <= until).length, errors: [], digests: '' }
  }
  const isInGroup = await groupPredicate(session, path, group, until)
  const counts = new Map<string, number>()
  const digests: string[] = []
  let count = 0
  await inSlices(await fetchByState(session, path, state), async (found) => {
    const stat = session.existsSync(found.path)
    if (stat === null || stat.mzxid > until) return
    let error = state === 'dead' ? errorOf(session, found) : undefined
    // Each failure increments the version of the item's znode, so an item with version 0 has no
    // error.
    if (state !== 'dead' && stat.version > 0)
      error = (await fetchDetails(session, path, found))?.error
    if (!isInGroup(error)) return
    count += 1
    if (typeof error !== 'string') return
    if (!counts.has(error)) digests.push(digestOf(error))
    counts.set(error, (counts.get(error) ?? 0) + 1)
  })
  return { count, errors: await errorLinesOf(counts, inSlices), digests: digests.join('') }
}

/**
 * Reads a report's `digests` from the request body. Returns a predicate that accepts the errors of
 * that report, and a missing error.
 */
export async function shownErrorsOf(
  request: IncomingMessage,
): Promise<(error: unknown) => boolean> {
  const text = Buffer.from(await bodyOf(request, 'the digests', DIGESTS_BYTES_MAX)).toString()
  const digests = new Set<string>()
  for (let at = 0; at < text.length; at += DIGEST_LENGTH)
    digests.add(text.slice(at, at + DIGEST_LENGTH))
  return (error) => typeof error !== 'string' || digests.has(digestOf(error))
}

function digestOf(error: string): string {
  return createHash('sha256').update(error).digest('base64url').slice(0, DIGEST_LENGTH)
}
