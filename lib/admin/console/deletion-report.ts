/**
 * `/api/deletion`: the preview of a bulk deletion from a queue. It lists the errors of the items
 * that would be deleted, with a short hash (digest) of each error. The page sends the digests back
 * with the deletion, which then skips items with any other error.
 */
import { createHash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Session } from '../../app/session/session.js'
import type { Found, ListedState } from '../../recipes/queue/listing.js'
import type { OpenQueue } from '../../recipes/queue/stored/open-queue.js'
import { ErrorList } from '../error-pattern.js'
import type { ErrorLine } from '../error-pattern.js'
import { changeTimeOf, localTableOf } from '../queue-figures.js'
import { inSlices } from '../slices.js'
import { groupLetters } from './error-groups.js'
import type { Query } from './query.js'
import { forEachError, openQueue, scanByShownName } from './queue-jobs.js'
import { bodyOf } from './znode-writes.js'

export const DELETION_PARAMETERS: readonly string[] = ['path', 'state', 'name', 'group', 'until']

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
   * request. The time `until` is not enough: an item with another error can enter the chosen
   * state without being written, when its retry becomes due or its worker dies.
   */
  readonly digests: string
}

/** @throws TypeError (`BAD_ARGUMENTS`) for an invalid parameter. */
export async function deletionReport(session: Session, query: Query): Promise<DeletionReport> {
  const queue = openQueue(session, query.required('path'))
  const state = query.choice('state', ['waiting', 'delayed', 'dead', 'completed'])
  const jobs = await chosenJobs(queue, state, query)
  const errors = new ErrorList()
  const digests: string[] = []
  await forEachError(queue, state === 'completed' ? [] : jobs, (_, error) => {
    if (error === undefined) return
    if (!errors.has(error)) digests.push(digestOf(error))
    errors.add(error)
  })
  return { count: jobs.length, errors: await errors.lines(), digests: digests.join('') }
}

/**
 * Resolves with the jobs that the parameters `name`, `until` and `group` select. Other dead letters
 * are left out before the grouping, so that they cannot change the groups that an operator saw.
 */
export async function chosenJobs(
  queue: OpenQueue,
  state: ListedState,
  query: Query,
): Promise<Found[]> {
  const [until, group] = [
    query.integer('until', Infinity, 0, Number.MAX_SAFE_INTEGER),
    query.text('group'),
  ]
  const jobs: Found[] = []
  const all = await scanByShownName(queue, await localTableOf(queue), state, query.text('name'))
  await inSlices(await all.slice(), (found) => {
    if (changeTimeOf(found.job) <= until) jobs.push(found)
  })
  return group === undefined ? jobs : ((await groupLetters(queue, jobs)).groups.get(group) ?? [])
}

/**
 * Reads a report's `digests` from the request body. Returns a predicate that accepts the errors of
 * that report, and a missing error.
 */
export async function shownErrorsOf(
  request: IncomingMessage,
): Promise<(error: string | undefined) => boolean> {
  const text = Buffer.from(await bodyOf(request, 'the digests', DIGESTS_BYTES_MAX)).toString()
  const digests = new Set<string>()
  for (let at = 0; at < text.length; at += DIGEST_LENGTH)
    digests.add(text.slice(at, at + DIGEST_LENGTH))
  return (error) => error === undefined || digests.has(digestOf(error))
}

function digestOf(error: string): string {
  return createHash('sha256').update(error).digest('base64url').slice(0, DIGEST_LENGTH)
}
