/** Groups the dead letters of a queue by their error. Errors that differ only in numbers and ids form one group. */
import { createHash } from 'node:crypto'
import type { Session } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import type { ZnodeEntry } from '../../app/view/whole-state.js'
import { failurePath, parseFailure } from '../../recipes/queue/znodes/queue-format.js'
import type { Found } from '../../recipes/queue/index/queue-survey.js'
import { inSlices } from '../slices.js'
import { patternOf } from '../../recipes/queue/managing/error-pattern.js'
import { Smallest } from './smallest.js'

const GROUPS_MAX = 20
const PATTERN_UNITS_MAX = 200

export interface ErrorGroup {
  readonly group: string
  /** The error of the newest dead letter. */
  readonly error: string
  readonly count: number
  /** The times of the oldest and the newest dead letter, in ms since 1970. */
  readonly firstAt: number
  readonly lastAt: number
}

/** A dead letter never changes, so its error is read only once. */
const known = new WeakMap<ZnodeEntry['stat'], string>()

export function groupOf(error: string): string {
  const pattern = patternOf(error)
  return createHash('sha256').update(pattern.slice(0, PATTERN_UNITS_MAX)).digest('hex').slice(0, 12)
}

/** Returns the dead letters of each group, in their given order. */
export async function groupLetters(
  session: Session,
  letters: readonly Found[],
): Promise<Map<string, Found[]>> {
  const { znodes } = wholeState(session.replica)
  const groups = new Map<string, Found[]>()
  await inSlices(letters, (letter) => {
    const znode = znodes.get(letter.path)
    if (znode === undefined) return
    const group = known.get(znode.stat) ?? groupOf(errorOf(session, letter))
    known.set(znode.stat, group)
    const members = groups.get(group)
    if (members === undefined) groups.set(group, [letter])
    else members.push(letter)
  })
  return groups
}

export async function largestGroups(
  session: Session,
  groups: ReadonlyMap<string, Found[]>,
): Promise<ErrorGroup[]> {
  const largest = new Smallest<[string, Found[]]>(
    GROUPS_MAX,
    ([, left], [, right]) => right.length - left.length,
  )
  await inSlices(groups, (entry) => largest.add(entry))
  return largest.all().map(([group, letters]) => {
    const [first, last] = [letters[0]!, letters.at(-1)!]
    const error = errorOf(session, last).slice(0, 2 * PATTERN_UNITS_MAX)
    return { group, error, count: letters.length, firstAt: first.order, lastAt: last.order }
  })
}

function errorOf(session: Session, { path }: Found): string {
  const child = failurePath(path)
  const data = session.existsSync(child) === null ? undefined : session.getDataSync(child).data
  if (data === undefined && session.existsSync(path) === null) return ''
  const { error } = parseFailure(path, data)
  return typeof error === 'string' ? error : ''
}
