/**
 * The file format of `vivarium export` and `import`: JSON Lines, with a header, one znode in each
 * line, and an end line. A file with neither has format 1, with the same lines for znodes.
 * `ExportLine` is a line as it is written, and `WantedZnode` is a line after parsing and
 * validation. Errors name the file and the line number.
 */
import { reasonOf } from '../../core/base/kind.js'
import { REQUEST_BYTES_MAX } from '../../core/base/limits.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { OPEN_ACL } from '../../core/protocol/acl.js'
import { CONTAINER, KEPT, IMPLICIT_PARENT, TTL_MS_MAX } from '../../core/protocol/retention.js'
import type { Retention } from '../../core/protocol/retention.js'
import { checkPath } from '../../app/api/arguments.js'
import { parseAclEntry } from '../acl-text.js'
import { EXIT, Failure } from '../failure.js'
import type { Write } from './import-requests.js'
import type { QuotaLine } from './quota-znodes.js'
import { linesOf } from '../text-lines.js'
import type { Chunks } from '../text-lines.js'

const FORMAT = 2

/** The first line of an export. A release that would misread the znodes refuses it. */
export const EXPORT_HEADER: { readonly exportFormat: number } = { exportFormat: FORMAT }

/** The last line of an export, which shows that it is complete. */
export const EXPORT_END: { readonly exportEnd: true } = { exportEnd: true }

/**
 * The counters of a znode. A line omits each counter that an import reaches anyway by creating the
 * znode and its children.
 */
export interface Counters {
  readonly version?: number | undefined
  readonly aclVersion?: number | undefined
  /** The number of the next sequential child. */
  readonly sequence?: number | undefined
}

/** One znode. Its path is relative to the root of the export. */
export interface ExportLine extends Counters {
  readonly path: string
  /** The data as UTF-8 text. If the znode has no data, this field and `base64` are absent. */
  readonly data?: string
  readonly base64?: string
  /**
   * The ACL, in the form of `vivarium create --acl`. If it is absent, everybody may do everything.
   */
  readonly acl?: readonly string[]
  readonly container?: boolean
  /** The time to live in ms. */
  readonly ttl?: number
  /**
   * True for an implicit parent: a znode that a recipe created only to hold its znodes, and that is
   * deleted when it is empty.
   */
  readonly scaffold?: boolean
  readonly quota?: QuotaLine | undefined
}

export interface WantedZnode extends Counters {
  /** The file and the number of the line, for messages. */
  readonly location: string
  readonly path: string
  readonly data: Uint8Array | undefined
  readonly acl: readonly WireAcl[]
  readonly retention: Retention
  readonly quota?: QuotaLine | undefined
  /** The end of a delay or a pause in a queue of the old format (import-old-jobs.ts). */
  readonly due?: number | undefined
  /** For a batch of a queue: the request that appends it (import-jobs.ts). */
  readonly request?: Write
}

type Fields = Partial<Record<string, unknown>>

const OTHER_FIELDS = ['path', 'data', 'base64', 'acl', 'container', 'ttl', 'scaffold', 'quota']
const INTEGER_FIELDS = ['version', 'aclVersion', 'sequence', 'due']
const LIMITS = ['count', 'bytes', 'hardCount', 'hardBytes']
/** JSON needs up to six bytes for one byte of data. One more MiB is for the other fields. */
const LINE_BYTES_MAX = 6 * REQUEST_BYTES_MAX + 1024 * 1024
/**
 * The maximum number of JSON values in a line, estimated from its brackets and commas. A parsed
 * value takes far more memory than its text.
 */
const VALUES_MAX = 10_000
/**
 * Matches a name that ends in a sequence number: ten digits with at least two leading zeros. If
 * another digit precedes them, six zeros are required, because the digits might be the end of a
 * hash.
 */
const SEQUENTIAL = /(?:(?<!\d)00\d{8}|000000\d{4})$/
/** A message shows at most this many characters of the input. */
const SHOWN_LENGTH_MAX = 200

/**
 * Parses the lines. Stops reading at the first wrong one.
 *
 * @param name  The name of the file, for messages.
 * @throws Failure (usage) BAD_DATA for the first wrong line or an incomplete export, or
 *   NEWER_FORMAT.
 */
export async function parseTree(name: string, chunks: Chunks): Promise<readonly WantedZnode[]> {
  const found = new Map<string, WantedZnode>()
  let number = 0
  let isEmpty = true
  /** The location of a header whose end line has not come yet. */
  let begun: string | undefined
  for await (const line of linesOf(chunks, LINE_BYTES_MAX)) {
    number += 1
    const location = `${name}:${number}`
    if ('problem' in line) throw badLine(location, line.problem)
    const text = line.text.trim()
    if (text === '') continue
    const value = valueIn(location, text)
    isEmpty = false
    // Exports can be concatenated, so any line may be a header.
    if (typeof value === 'object' && value !== null && 'exportFormat' in value) {
      checkFormat(location, value.exportFormat)
      checkEnded(begun)
      begun = location
      continue
    }
    if (typeof value === 'object' && value !== null && 'exportEnd' in value) {
      if (begun === undefined)
        throw badLine(location, 'the export is incomplete: it lacks its header')
      begun = undefined
      continue
    }
    const znode = znodeIn(location, value)
    const earlier = found.get(znode.path)
    if (earlier !== undefined)
      throw badLine(location, `${znode.path} is also in ${earlier.location}`)
    found.set(znode.path, znode)
  }
  if (isEmpty) throw badLine(name, 'it is empty; expected an export')
  checkEnded(begun)
  return [...found.values()]
}

function checkEnded(begun: string | undefined): void {
  if (begun === undefined) return
  const message = `the export that begins here is incomplete: it lacks its last line, ${JSON.stringify(EXPORT_END)}. The export has failed, or the file was cut`
  throw badLine(begun, message)
}

/** Returns the lowest counter that is above all sequence numbers in these names. */
export function sequenceAfter(names: readonly string[]): number {
  let next = 0
  for (const name of names) {
    if (SEQUENTIAL.test(name)) next = Math.max(next, Number(name.slice(-10)) + 1)
  }
  return next
}

export function badLine(location: string, message: string): Failure {
  return new Failure(EXIT.usage, 'BAD_DATA', `${location}: ${message.replaceAll(/\p{Cc}/gu, '?')}`)
}

function checkFormat(location: string, format: unknown): void {
  if (format === FORMAT) return
  if (typeof format !== 'number' || format < FORMAT)
    throw badLine(location, `"exportFormat" must be ${FORMAT}, not ${shown(format)}`)
  const message = `${location}: the export has format ${format}, but this version of Vivarium reads only formats up to ${FORMAT}: upgrade Vivarium`
  throw new Failure(EXIT.usage, 'NEWER_FORMAT', message)
}

function znodeIn(location: string, value: unknown): WantedZnode {
  const fields = fieldsOf(location, value, [...OTHER_FIELDS, ...INTEGER_FIELDS])
  return {
    location,
    path: checkedPath(location, fields['path']),
    data: dataIn(location, fields),
    acl: aclIn(location, fields['acl']),
    retention: retentionIn(location, fields),
    version: integerIn(location, fields, 'version', -(2 ** 31), 2 ** 31 - 1),
    aclVersion: integerIn(location, fields, 'aclVersion', -(2 ** 31), 2 ** 31 - 1),
    sequence: integerIn(location, fields, 'sequence', 0, Number.MAX_SAFE_INTEGER),
    quota: quotaIn(location, fields['quota']),
    due: integerIn(location, fields, 'due', 0, Number.MAX_SAFE_INTEGER),
  }
}

function valueIn(location: string, line: string): unknown {
  if (line.length > VALUES_MAX && hasTooManyValues(line)) {
    throw badLine(location, `the line has more than ${VALUES_MAX} values; expected one znode`)
  }
  try {
    return JSON.parse(line)
  } catch (error) {
    throw badLine(
      location,
      `this is not JSON: ${truncate(reasonOf(error))}; expected one znode in each line`,
    )
  }
}

function hasTooManyValues(line: string): boolean {
  let [values, isString] = [0, false]
  for (let at = 0; at < line.length && values <= VALUES_MAX; at++) {
    const character = line[at]
    if (character === '\\') at += 1
    else if (character === '"') isString = !isString
    else if (!isString && (character === ',' || character === '[' || character === '{')) values += 1
  }
  return values > VALUES_MAX
}

function fieldsOf(location: string, value: unknown, names: readonly string[]): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw badLine(location, `expected an object in braces, found ${shown(value)}`)
  }
  const unknown = Object.keys(value).find((name) => !names.includes(name))
  if (unknown === undefined) return { ...value }
  throw badLine(location, `unknown field ${shown(unknown)}; expected ${names.join(', ')}`)
}

/** @throws Failure (usage) BAD_DATA if no znode can have this path. */
export function checkedPath(location: string, path: unknown): string {
  if (typeof path !== 'string')
    throw badLine(location, `"path" must be a string, not ${shown(path)}`)
  try {
    checkPath(path)
    return path
  } catch (error) {
    throw badLine(location, reasonOf(error))
  }
}

function dataIn(location: string, { data, base64 }: Fields): Uint8Array | undefined {
  if (data !== undefined && base64 !== undefined)
    throw badLine(location, 'both "data" and "base64"')
  const text = base64 ?? data
  if (text === undefined) return undefined
  if (typeof text !== 'string')
    throw badLine(location, `the data must be a string, not ${shown(text)}`)
  const encoding = base64 === undefined ? 'utf8' : 'base64'
  const size = Buffer.byteLength(text, encoding)
  if (size > REQUEST_BYTES_MAX) {
    throw badLine(location, `the data has ${size} bytes; the limit is ${REQUEST_BYTES_MAX}`)
  }
  const bytes = Buffer.from(text, encoding)
  if (bytes.toString(encoding) === text) return bytes
  throw badLine(
    location,
    encoding === 'base64'
      ? 'wrong base64: the field "base64" must be standard base64 with padding'
      : '"data" has half of a surrogate pair, which is no text: use "base64"',
  )
}

function aclIn(location: string, acl: unknown): readonly WireAcl[] {
  if (acl === undefined) return OPEN_ACL
  if (!Array.isArray(acl) || acl.length === 0)
    throw badLine(location, '"acl" must be a non-empty array')
  return acl.map((text: unknown) => {
    const entry = typeof text === 'string' ? parseAclEntry(text) : undefined
    if (entry !== undefined) return entry
    throw badLine(location, `"acl": expected "SCHEME:ID:PERMS", found ${shown(text)}`)
  })
}

function retentionIn(location: string, fields: Fields): Retention {
  const [isContainer, isImplicitParent] = [
    flagIn(location, fields, 'container'),
    flagIn(location, fields, 'scaffold'),
  ]
  const ttl = integerIn(location, fields, 'ttl', 1, TTL_MS_MAX)
  if (isContainer && ttl !== undefined) {
    throw badLine(location, 'a container cannot have a "ttl": remove either "container" or "ttl"')
  }
  if (!isImplicitParent) return isContainer ? CONTAINER : (ttl ?? KEPT)
  if (!isContainer && ttl === undefined) return IMPLICIT_PARENT
  throw badLine(location, '"scaffold" excludes "container" and "ttl"')
}

function quotaIn(location: string, quota: unknown): QuotaLine | undefined {
  if (quota === undefined) return undefined
  // A file may have the field `reserve`. It changes nothing, because every quota has a reserve.
  const fields = fieldsOf(location, quota, [...LIMITS, 'reserve', 'enforced'])
  const [count, bytes, hardCount, hardBytes] = LIMITS.map((name) => {
    return integerIn(location, fields, name, 0, Number.MAX_SAFE_INTEGER)
  })
  return { count, bytes, hardCount, hardBytes, enforced: flagIn(location, fields, 'enforced') }
}

function flagIn(location: string, fields: Fields, name: string): boolean {
  const value = fields[name]
  if (value === undefined || typeof value === 'boolean') return value === true
  throw badLine(location, `"${name}" must be true or false, not ${shown(value)}`)
}

function integerIn(
  location: string,
  fields: Fields,
  name: string,
  min: number,
  max: number,
): number | undefined {
  const value = fields[name]
  if (value === undefined) return undefined
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return value
  throw badLine(
    location,
    `"${name}" must be a whole number from ${min} to ${max}, not ${shown(value)}`,
  )
}

function shown(value: unknown): string {
  if (typeof value === 'object' && value !== null)
    return Array.isArray(value) ? 'an array' : 'an object'
  return typeof value === 'string' ? JSON.stringify(truncate(value)) : String(value)
}

export function truncate(text: string): string {
  return text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}…` : text
}
