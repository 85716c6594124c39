/**
 * Finds the results of writes that have taken effect, but whose answers were lost. A write's
 * receipt (receipts.ts) gives the zxid and the time. The rest comes from the current znodes,
 * because ZooKeeper keeps no history. Two things can be unrecoverable:
 *
 * - The number of a sequential znode that was deleted meanwhile, unless its neighbours leave only
 *   one. The name then ends with `UNKNOWN_NUMBER`.
 * - The version from a `setData` without a condition, if others have set the znode since. The
 *   result then has the greatest possible version, which is less than the present one. Of a deleted
 *   znode, the stat has only zxid and time.
 */
import { joinPath, parentOf } from '../../core/protocol/path.js'
import type {
  CreateOperation,
  Operation,
  OperationResult,
  SetDataOperation,
} from '../../core/protocol/request.js'
import {
  ZOOKEEPER_SEQUENCE_LAST,
  nextNumberOf,
  unwrapNumber,
} from '../../core/protocol/sequence.js'
import type { Stat } from '../../core/protocol/stat.js'
import { nextVersion } from '../../core/tree/apply.js'
import { UNKNOWN_NUMBER } from '../../app/api/names.js'
import type { Link } from '../link/link.js'
import { ask, createdStat, statIn, statOf } from './wire.js'
import type { Stamp } from './wire.js'

export interface AppliedWrite {
  readonly operations: readonly Operation[]
  readonly stamp: Stamp
}

/** A child whose name ends with a sequence number. */
interface Numbered {
  readonly path: string
  readonly number: number
  readonly czxid: number
}

/** The newest numbered children of a parent, down to one that is older than the lost writes. */
interface Siblings {
  readonly czxid: number
  /** The number that the next child gets. */
  readonly next: number
  readonly numbered: readonly Numbered[]
}

const DIGITS = 10
const NUMBER = /^\d{10,}$/
/**
 * The znode of a lost write is at most this far behind the next sequence number. That is many
 * minutes of creates.
 */
const RECENT_NUMBERS = 2 ** 26
const READS_AT_ONCE = 64

/**
 * @param writes In the order of their txns.
 * @param lastCreated The path from the session's latest answered sequential create.
 * @throws `INTERRUPTED` if the connection ends.
 */
export async function findResults(
  link: Link,
  writes: readonly AppliedWrite[],
  lastCreated: { readonly path: string; readonly stat: Stat } | undefined,
): Promise<OperationResult[][]> {
  const [names, stats] = await Promise.all([
    findNames(link, writes, lastCreated),
    findStats(link, writes),
  ])
  return writes.map(({ operations, stamp }) =>
    operations.map((operation): OperationResult => {
      if (operation.kind === 'setData') return { kind: 'setData', stat: stats.get(operation)! }
      if (operation.kind !== 'create') return { kind: operation.kind }
      const { path, sequential } = operation
      const name = sequential ? (names.get(operation) ?? path + UNKNOWN_NUMBER) : path
      return { kind: 'create', path: name, stat: createdStat(operation, stamp, link.sessionId) }
    }),
  )
}

async function findStats(
  link: Link,
  writes: readonly AppliedWrite[],
): Promise<Map<SetDataOperation, Stat>> {
  const sets = writes.flatMap(({ operations, stamp }) =>
    operations.flatMap((set) => (set.kind === 'setData' ? { set, stamp } : [])),
  )
  const paths = [...new Set(sets.map(({ set }) => set.path))]
  const present = new Map(
    await Promise.all(paths.map(async (path) => [path, await exists(link, path)] as const)),
  )
  /** The version from the next of the session's own writes to each path. */
  const later = new Map<string, number>()
  const stats = new Map<SetDataOperation, Stat>()
  for (const { set, stamp } of sets.reverse()) {
    const { mzxid, mtime } = stamp
    const found = present.get(set.path)
    const now = found !== undefined && found.czxid <= mzxid ? found : undefined
    const above = later.get(set.path)
    const isPresent = above === undefined && now?.mzxid === mzxid
    const version = isPresent ? now.version : versionOf(link, set, above ?? now?.version ?? 0)
    if (now !== undefined) later.set(set.path, version)
    const dataLength = set.data?.length ?? 0
    stats.set(set, statOf({ ...(now ?? GONE), mzxid, mtime, version, dataLength }))
  }
  return stats
}

/**
 * Infers the version that a `setData` has produced. Versions wrap around through the negative
 * numbers.
 *
 * @param above The version from a later write; 0 if there is none.
 */
function versionOf(link: Link, { version }: SetDataOperation, above: number): number {
  if (version !== -1) return link.server.isGateway ? nextVersion(version) : (version + 1) | 0
  return above < 0 ? (above - 1) | 0 : Math.max(above - 1, 1)
}

const GONE = {
  czxid: 0,
  pzxid: 0,
  ctime: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0,
  numChildren: 0,
}

async function findNames(
  link: Link,
  writes: readonly AppliedWrite[],
  lastCreated: { readonly path: string; readonly stat: Stat } | undefined,
): Promise<Map<CreateOperation, string>> {
  const names = new Map<CreateOperation, string>()
  const createsOf = ({ operations }: AppliedWrite): CreateOperation[] =>
    operations.filter((operation) => operation.kind === 'create')
  const sequential = writes.flatMap(createsOf).filter((create) => create.sequential)
  for (const parent of new Set(sequential.map(parentOfCreate))) {
    const stems = sequential
      .filter((create) => parentOfCreate(create) === parent)
      .map(({ path }) => path)
    const siblings = await readSiblings(link, parent, new Set(stems), writes[0]!.stamp.mzxid)
    if (siblings === undefined) continue
    const isKnown = lastCreated !== undefined && parentOf(lastCreated.path) === parent
    const isSameParent = isKnown && lastCreated.stat.czxid >= siblings.czxid
    let least = isSameParent ? (numberOf(lastCreated.path, siblings.next) ?? -1) + 1 : 0
    const own = writes
      .map((write) => ({
        zxid: write.stamp.mzxid,
        creates: createsOf(write).filter((create) => parentOfCreate(create) === parent),
      }))
      .filter(({ zxid, creates }) => zxid >= siblings.czxid && creates.length > 0)
    for (const [index, { zxid, creates }] of own.entries()) {
      const range = rangeOf(siblings, own.slice(index), least)
      const first = await firstNumber(link, siblings, creates, zxid, range)
      least = (first ?? range.least) + creates.length
      if (first === undefined) continue
      for (const [at, create] of creates.entries()) names.set(create, named(create, first + at))
    }
  }
  return names
}

/**
 * Returns the numbers that the first create of `writes[0]` may have got. Each create in a parent
 * takes one number.
 */
function rangeOf(
  { next, numbered }: Siblings,
  writes: readonly { readonly zxid: number; readonly creates: readonly unknown[] }[],
  least: number,
): { readonly least: number; readonly most: number } {
  const { zxid } = writes[0]!
  const takenBefore = (end: number): number =>
    writes.reduce((sum, write) => sum + (write.zxid < end ? write.creates.length : 0), 0)
  const range = { least, most: next - takenBefore(Infinity) }
  for (const { number, czxid } of numbered) {
    if (czxid < zxid) range.least = Math.max(range.least, number + 1)
    if (czxid > zxid) range.most = Math.min(range.most, number - takenBefore(czxid))
  }
  return range
}

/**
 * Returns the number of the first of a txn's creates in one parent; `undefined` if several are
 * possible.
 */
async function firstNumber(
  link: Link,
  { numbered }: Siblings,
  creates: readonly CreateOperation[],
  zxid: number,
  { least, most }: { readonly least: number; readonly most: number },
): Promise<number | undefined> {
  const fixed = new Set(creates.flatMap(({ path, sequential }) => (sequential ? [] : path)))
  const left = numbered.filter(({ czxid, path }) => czxid === zxid && !fixed.has(path))
  if (left[0] === undefined) return least === most ? least : undefined
  const { number, path } = left[0]
  const isAt = (first: number, child: Numbered): boolean => {
    const create = creates[child.number - first]
    return create !== undefined && named(create, child.number) === child.path
  }
  const possible = creates
    .map((_, at) => number - at)
    .filter((first) => left.every((child) => isAt(first, child)))
  // A child that only looks sequential can make the range wrong, so the range merely narrows the
  // choice.
  const inRange = possible.filter((first) => first >= least && first <= most)
  const choice = inRange.length > 0 ? inRange : possible
  if (choice.length <= 1) return choice[0]
  const { body } = await ask(link, { kind: 'getData', path, watch: false })
  const data = Buffer.from((body?.kind === 'getData' ? body.data : undefined) ?? [])
  const isSame = (first: number): boolean =>
    data.equals(creates[number - first]!.data ?? new Uint8Array(0))
  return choice.find(isSame) ?? choice[0]
}

/** @param stems The paths of the lost sequential creates. */
async function readSiblings(
  link: Link,
  parent: string,
  stems: ReadonlySet<string>,
  since: number,
): Promise<Siblings | undefined> {
  const { body } = await ask(link, { kind: 'getChildren2', path: parent, watch: false })
  if (body?.kind !== 'getChildren2') return undefined
  const { czxid } = statOf(body.stat)
  const children = body.children.map((name) => joinPath(parent, name))
  const shown = nextNumberOf(body.stat)
  // Apache ZooKeeper gives out its last number without counting it.
  const counted = shown === ZOOKEEPER_SEQUENCE_LAST ? shown + 1 : shown
  const next = link.server.isGateway ? withHighBits(shown, children, stems) : counted
  const unread = children
    .flatMap((path) => {
      const number = numberOf(path, next)
      return number === undefined ? [] : { path, number }
    })
    .sort((left, right) => left.number - right.number)
  const numbered: Numbered[] = []
  while (unread.length > 0 && (numbered.at(-1)?.czxid ?? Infinity) >= since) {
    const some = unread.splice(-READS_AT_ONCE).reverse()
    const stats = await Promise.all(some.map(({ path }) => exists(link, path)))
    for (const [index, child] of some.entries()) {
      const stat = stats[index]
      if (stat !== undefined) numbered.push({ ...child, czxid: stat.czxid })
    }
  }
  return { czxid, next, numbered }
}

/**
 * A stat shows only the low bits of the next number. The high bits are in the name of a znode that
 * a lost create has made.
 */
function withHighBits(
  shown: number,
  children: readonly string[],
  stems: ReadonlySet<string>,
): number {
  let next = shown
  for (const path of children) {
    for (let at = path.length - DIGITS; NUMBER.test(path.slice(at)); at--) {
      if (!stems.has(path.slice(0, at))) continue
      const number = Number(path.slice(at))
      const ahead = unwrapNumber(shown, number) - number
      const isRecent = Number.isSafeInteger(number) && ahead > 0 && ahead <= RECENT_NUMBERS
      if (isRecent) next = Math.max(next, number + ahead)
    }
  }
  return next
}

async function exists(link: Link, path: string): Promise<Stat | undefined> {
  return statIn(await ask(link, { kind: 'exists', path, watch: false }))
}

/**
 * Returns the parent's path. A digit is appended first, because the path of a sequential create may
 * end with a slash.
 */
function parentOfCreate({ path }: CreateOperation): string {
  return parentOf(`${path}0`)
}

/**
 * Returns the number below `next` with which the path ends, if any. A number has more than ten
 * digits only if it needs them.
 */
function numberOf(path: string, next: number): number | undefined {
  for (let length = Math.max(String(next).length, DIGITS); length >= DIGITS; length--) {
    const digits = path.slice(-length)
    if (NUMBER.test(digits) && Number(digits) < next) return Number(digits)
  }
  return undefined
}

function named({ path, sequential }: CreateOperation, number: number): string {
  return sequential ? path + String(number).padStart(DIGITS, '0') : path
}
