/**
 * `/api/search`: a case-insensitive search in the paths and the data of all znodes that the session
 * may read, and in the jobs of its queues.
 */
import { badArguments } from '../../app/api/arguments.js'
import { READ_REFUSED, ignoring } from '../../app/api/ignored-errors.js'
import type { Session } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import { parseNote } from '../../recipes/queue/stored/notes.js'
import type { OpenQueue } from '../../recipes/queue/stored/open-queue.js'
import type { Job } from '../../recipes/queue/table/job.js'
import { labelOf } from '../../recipes/queue/working/attempt.js'
import { fitsPattern } from '../error-pattern.js'
import { localTableOf } from '../queue-figures.js'
import { queuePartOf } from '../queue-paths.js'
import { unescaped } from '../shown-text.js'
import { visibilityFor } from '../visibility.js'
import type { Query } from './query.js'
import { inPages, openQueue } from './queue-jobs.js'
import { inSlices } from '../slices.js'
import { Smallest } from './smallest.js'
import { dataPattern, pathMatcher } from './text-match.js'
import { compareText } from './znode-report.js'

export const SEARCH_PARAMETERS: readonly string[] = ['text', 'after', 'limit']

const MATCHES_DEFAULT = 100
const MATCHES_MAX = 1000
/** Enough for the longest id with its escapes, and for the longest error. */
const TEXT_LENGTH_MAX = 10_000
/** An excerpt has this many characters before and after the text that was found. */
const CONTEXT_LENGTH = 60

const decoder = new TextDecoder()

export interface Match {
  /** The path of a znode, or that of a queue with `#` and the number of a job. */
  readonly path: string
  readonly job?: { readonly queue: string; readonly number: number }
  /**
   * The first match in the data, with the text before and after it. Missing if only the path
   * matches.
   */
  readonly excerpt?: readonly [before: string, found: string, after: string] | undefined
}

export interface SearchReport {
  readonly total: number
  /** One page of the matches, ascending by path. */
  readonly matches: readonly Match[]
  /** The value of the parameter `after` for the next page. Missing on the last page. */
  readonly next?: string | undefined
}

/** @throws TypeError (`BAD_ARGUMENTS`) for an invalid parameter. */
export async function searchReport(session: Session, query: Query): Promise<SearchReport> {
  const text = query.required('text')
  if (text === '' || text.length > TEXT_LENGTH_MAX) {
    throw badArguments(`the parameter 'text' must have 1 to ${TEXT_LENGTH_MAX} characters`)
  }
  const [pattern, isInPath] = [dataPattern(text), pathMatcher(text)]
  const starred = text.includes('*') ? oneLine(unescaped(text)).trim() : undefined
  const limit = query.integer('limit', MATCHES_DEFAULT, 1, MATCHES_MAX)
  const after = query.text('after') ?? ''
  // This call throws if the session has ended.
  session.existsSync('/')
  const first = new Smallest<Match>(limit + 1, (left, right) => compareText(left.path, right.path))
  const visibility = visibilityFor(session)
  const { znodes } = wholeState(session.replica)
  const queues = new Set<string>()
  let total = 0
  const add = (match: Match): void => {
    total += 1
    if (match.path > after) first.add(match)
  }
  // A znode may hold a megabyte, so the elapsed time is checked after every four znodes.
  await inSlices(
    znodes,
    ([path, { data }]) => {
      // These znodes also have data of jobs that are gone.
      const queue = queuePartOf(znodes, path)?.queue
      if (queue !== undefined) queues.add(queue)
      const excerpt =
        queue === undefined && data?.length ? excerptOf(decoder.decode(data), pattern) : undefined
      const isFound = excerpt !== undefined || isInPath(path)
      if (isFound && visibility.isReadable(path)) add({ path, excerpt })
    },
    4,
  )
  const searchQueue = async (queue: string): Promise<void> => {
    if (!visibility.isReadable(queue)) return
    await searchJobs(openQueue(session, queue), pattern, starred, add).catch(
      ignoring('search the jobs of a queue', READ_REFUSED, 'BAD_DATA'),
    )
  }
  await inSlices(queues, searchQueue, 1)
  const found = first.all()
  const matches = found.slice(0, limit)
  return { total, matches, next: found.length > limit ? matches.at(-1)!.path : undefined }
}

/** @param starred Lists of errors show `*` in place of ids (../error-pattern.ts). */
async function searchJobs(
  queue: OpenQueue,
  pattern: RegExp,
  starred: string | undefined,
  add: (match: Match) => void,
): Promise<void> {
  const excerptIn = (job: Job, value?: Buffer, note?: Buffer): Match['excerpt'] => {
    const { error, stack, result, progress = job.run?.progress } = parseNote(note)
    const { id, key, options } = job
    for (const text of [
      id,
      options?.name,
      key,
      value?.toString(),
      error,
      stack,
      result,
      progress,
    ]) {
      const excerpt = text === undefined ? undefined : excerptOf(text, pattern)
      if (excerpt !== undefined) return excerpt
    }
    if (starred === undefined || error === undefined) return undefined
    return fitsPattern(oneLine(error).trim(), starred, String) ? ['', error, ''] : undefined
  }
  const { jobs } = await localTableOf(queue)
  await inPages(
    Array.from(jobs.values()),
    (job) => job,
    async (page) => {
      const bytes = await queue.segments.read(page.flatMap(({ value, note }) => [value, note]))
      for (const [at, job] of page.entries()) {
        const { number, run } = job
        const excerpt = excerptIn(job, bytes[2 * at], bytes[2 * at + 1])
        if (excerpt === undefined || run?.isCancelled || jobs.get(number) !== job) continue
        add({ path: labelOf(queue.path, number), job: { queue: queue.path, number }, excerpt })
      }
    },
  )
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, ' ')
}

function excerptOf(data: string, pattern: RegExp): Match['excerpt'] {
  const found = pattern.exec(data)
  if (found === null) return undefined
  const [start, end] = [found.index, found.index + found[0].length]
  const before = data.slice(Math.max(0, start - CONTEXT_LENGTH), start)
  const after = data.slice(end, end + CONTEXT_LENGTH)
  return [
    start > CONTEXT_LENGTH ? `…${before}` : before,
    found[0],
    end + CONTEXT_LENGTH < data.length ? `${after}…` : after,
  ]
}
