/** Opens a queue for the console, finds its jobs, and reads their errors. */
import type { Session } from '../../app/session/session.js'
import type { LazyList } from '../../recipes/queue/lazy-list.js'
import { errorOf, scan, withinPage } from '../../recipes/queue/listing.js'
import type { Found, ListedState } from '../../recipes/queue/listing.js'
import { parseNote } from '../../recipes/queue/stored/notes.js'
import { OpenQueue } from '../../recipes/queue/stored/open-queue.js'
import type { JobTable } from '../../recipes/queue/table/job-table.js'
import type { Job } from '../../recipes/queue/table/job.js'
import { candidatesOf, nameMatcher } from '../shown-text.js'
import { inSlices } from '../slices.js'

/** The segments of this many jobs are in memory at once. */
const PAGE_SIZE = 50

/** @throws If the path is invalid, or if the session may not read it. */
export function openQueue(session: Session, path: string): OpenQueue {
  session.existsSync(path)
  return OpenQueue.of(session, path)
}

/**
 * Resolves with the name of the jobs that a filter means. Another letter case counts only if no job
 * has the typed name, because a mistyped name must be told from the right one.
 */
export async function spellingOf({ jobs }: JobTable, typed: string): Promise<string> {
  const names = new Set<string | undefined>()
  await inSlices(jobs.values(), ({ options }) => void names.add(options?.name))
  if (candidatesOf(typed).some((name) => names.has(name))) return typed
  return [...names].find(nameMatcher(typed)) || typed
}

/**
 * Like `scan`, for a name as an operator has pasted it. It selects all of its candidates
 * (../shown-text.ts), so that it means the same for a list and for a later action.
 */
export function scanByShownName(
  queue: OpenQueue,
  table: JobTable,
  state: ListedState,
  shown: string | undefined,
): Promise<LazyList<Found>> {
  if (shown === undefined) return scan(queue, table, state)
  const names = new Set<string | undefined>(candidatesOf(shown))
  return scan(queue, table, state, ({ options }) => names.has(options?.name))
}

/** Visits a long list page by page, and lets the event loop run in between. */
export function inPages<T>(
  all: readonly T[],
  jobOf: (item: T) => Job,
  visit: (page: T[]) => Promise<void>,
): Promise<void> {
  function* pages(): Generator<T[]> {
    for (let at = 0; at < all.length;) {
      const page = withinPage(all.slice(at, at + PAGE_SIZE), jobOf)
      at += page.length
      yield page
    }
  }
  return inSlices(pages(), visit, 1)
}

/** Unlike `fetchListed`, this usually reads no values. */
export function forEachError(
  queue: OpenQueue,
  all: readonly Found[],
  visit: (found: Found, error: string | undefined) => void,
): Promise<void> {
  return inPages(
    all,
    ({ job }) => job,
    async (page) => {
      const jobs = page.map(({ job }) => job)
      let notes = await queue.segments.read(jobs.map(({ note }) => note))
      if (jobs.some(({ note }, at) => note !== undefined && notes[at] === undefined))
        notes = (await queue.fetchContents(jobs, true)).map((contents) => contents?.note)
      for (const [at, found] of page.entries())
        visit(found, errorOf(found.state, parseNote(notes[at])))
    },
  )
}
