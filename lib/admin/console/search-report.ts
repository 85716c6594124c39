/**
 * `/api/search`: a case-insensitive search in the paths and the data of all znodes that the session
 * may read.
 */
import { badArguments } from '../../app/api/arguments.js'
import type { Session } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import { parseObject } from '../../recipes/old-queue/znodes/queue-format.js'
import type { Failure } from '../../recipes/old-queue/znodes/queue-format.js'
import { fitsPattern } from '../error-pattern.js'
import { unescaped } from '../shown-text.js'
import { visibilityFor } from '../visibility.js'
import type { Query } from './query.js'
import { inSlices } from '../slices.js'
import { Smallest } from './smallest.js'
import { dataPattern, pathMatcher } from './text-match.js'
import { compareText } from './znode-report.js'

export const SEARCH_PARAMETERS: readonly string[] = ['text', 'limit']

const MATCHES_DEFAULT = 100
const MATCHES_MAX = 1000
/** Enough for the longest id with its escapes, and for the longest error. */
const TEXT_LENGTH_MAX = 10_000
/** The znodes that hold the error of a dead letter, or of an item that awaits its retry. */
const ERROR_PATH = /\/dead\/[^/]+\/failure$|\/retries\/item-[^/@]+$/
/** An excerpt has this many characters before and after the text that was found. */
const CONTEXT_LENGTH = 60

export interface Match {
  readonly path: string
  /**
   * The first match in the data, with the text before and after it. Missing if only the path
   * matches.
   */
  readonly excerpt?: readonly [before: string, found: string, after: string] | undefined
}

export interface SearchReport {
  readonly total: number
  /** The first matches, ascending by path. */
  readonly matches: readonly Match[]
}

/** @throws TypeError (`BAD_ARGUMENTS`) for an invalid parameter. */
export async function searchReport(session: Session, query: Query): Promise<SearchReport> {
  const text = query.required('text')
  if (text === '' || text.length > TEXT_LENGTH_MAX) {
    throw badArguments(`the parameter 'text' must have 1 to ${TEXT_LENGTH_MAX} characters`)
  }
  const [pattern, isInPath] = [dataPattern(text), pathMatcher(text, 'any')]
  const starred = text.includes('*') ? oneLine(unescaped(text)).trim() : undefined
  const limit = query.integer('limit', MATCHES_DEFAULT, 1, MATCHES_MAX)
  // This call throws if the session has ended.
  session.existsSync('/')
  const first = new Smallest<Match>(limit, (left, right) => compareText(left.path, right.path))
  const decoder = new TextDecoder()
  const visibility = visibilityFor(session)
  let total = 0
  // A znode may hold a megabyte, so the elapsed time is checked after every four znodes.
  await inSlices(
    wholeState(session.replica).znodes,
    ([path, { data }]) => {
      let excerpt = data && data.length > 0 ? excerptOf(decoder.decode(data), pattern) : undefined
      if (starred !== undefined && data && ERROR_PATH.test(path))
        excerpt ??= fittingError(data, starred)
      if ((excerpt === undefined && !isInPath(path)) || !visibility.isReadable(path)) return
      total += 1
      first.add({ path, excerpt })
    },
    4,
  )
  return { total, matches: first.all() }
}

/**
 * Lists of errors show `*` in place of ids (../error-pattern.ts). Returns an excerpt if the error
 * in `data` matches such a pattern.
 */
function fittingError(data: Uint8Array, text: string): Match['excerpt'] {
  const { error } = parseObject<Failure>(Buffer.from(data))
  if (typeof error !== 'string') return undefined
  return fitsPattern(oneLine(error).trim(), text, undefined, String) ? ['', error, ''] : undefined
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
