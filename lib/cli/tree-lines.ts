/** Reads and checks the lines of an exported subtree. Errors name the file and the number of the line. */
import { reasonOf } from '../base/kind.js'
import { checkPath, copyData } from '../session/arguments.js'
import { OPEN_ACL_TEXT, parseAcl, parseAclEntry } from './acl-text.js'
import type { WireAcl } from '../gateway/jute/records.js'
import { EXIT, Failure } from './failure.js'
import { decodeTypedText } from './typed-text.js'

/** One znode. Its path is relative to the root of the export. */
export interface TreeLine {
  readonly path: string
  /** The data as UTF-8 text. If the znode has no data, this field and `base64` are absent. */
  readonly data?: string
  readonly base64?: string
  /** The ACL, in the form of `vivarium create --acl`. If it is absent, everybody may do everything. */
  readonly acl?: readonly string[]
  readonly container?: boolean
  /** The time to live in ms. */
  readonly ttl?: number
}

export interface WantedZnode {
  /** The file and the number of the line, for messages. */
  readonly place: string
  readonly path: string
  readonly data: Uint8Array | undefined
  readonly acl: readonly WireAcl[]
  /** 0 for a persistent znode, −1 for a container, otherwise the time to live in ms. */
  readonly retention: number
}

const NAMES = new Set(['path', 'data', 'base64', 'acl', 'container', 'ttl'])
const TTL_MS_MAX = 2 ** 40 - 1

/**
 * Parses the lines, and sorts them so that parents come before their children.
 *
 * @param name  The name of the file, for messages.
 * @throws Failure (usage) BAD_DATA for the first wrong line.
 */
export function parseTree(name: string, bytes: Uint8Array): readonly WantedZnode[] {
  const found = new Map<string, WantedZnode>()
  for (const [index, line] of textIn(name, bytes)
    .split(/\r\n|\n|\r/)
    .entries()) {
    if (line.trim() === '') continue
    const place = `${name}:${index + 1}`
    const znode = parseLine(place, line)
    const earlier = found.get(znode.path)
    if (earlier !== undefined) throw bad(place, `${znode.path} is also in ${earlier.place}`)
    found.set(znode.path, znode)
  }
  const depthOf = (path: string): number => (path === '/' ? 0 : path.split('/').length)
  return [...found.values()].sort((a, b) => depthOf(a.path) - depthOf(b.path))
}

function textIn(name: string, bytes: Uint8Array): string {
  const text = decodeTypedText(bytes)
  if (text !== undefined) return text
  const lines = Buffer.from(bytes).toString('latin1').split('\n')
  const wrong = lines.findIndex((line) => !isUtf8(Buffer.from(line, 'latin1')))
  throw bad(`${name}:${wrong + 1}`, 'the line is not UTF-8')
}

function isUtf8(bytes: Buffer): boolean {
  return Buffer.from(bytes.toString('utf8')).equals(bytes)
}

function parseLine(place: string, line: string): WantedZnode {
  const fields = fieldsIn(place, line)
  const unknown = Object.keys(fields).find((name) => !NAMES.has(name))
  if (unknown !== undefined) throw bad(place, `unknown field ${JSON.stringify(unknown)}`)
  const { path, data, base64, acl, container, ttl } = fields
  return {
    place,
    path: pathIn(place, path),
    data: dataIn(place, data, base64),
    acl: aclIn(place, acl),
    retention: retentionIn(place, container, ttl),
  }
}

function fieldsIn(place: string, line: string): Partial<Record<string, unknown>> {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch (error) {
    throw bad(place, `this is not JSON: ${reasonOf(error)}`)
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return { ...value }
  throw bad(place, 'expected an object in braces')
}

function pathIn(place: string, path: unknown): string {
  try {
    checkPath(path)
    return path
  } catch (error) {
    throw bad(place, reasonOf(error))
  }
}

function dataIn(place: string, data: unknown, base64: unknown): Uint8Array | undefined {
  if (data !== undefined && base64 !== undefined) throw bad(place, 'both "data" and "base64"')
  const given = base64 ?? data
  if (given === undefined) return undefined
  if (typeof given !== 'string') throw bad(place, 'the data must be a string')
  const bytes = Buffer.from(given, base64 === undefined ? 'utf8' : 'base64')
  if (base64 !== undefined && bytes.toString('base64') !== given)
    throw bad(place, 'wrong base64: the field "base64" must be standard base64 with padding')
  try {
    return copyData(bytes)
  } catch (error) {
    throw bad(place, reasonOf(error))
  }
}

function aclIn(place: string, acl: unknown): readonly WireAcl[] {
  if (acl === undefined) return parseAcl(OPEN_ACL_TEXT)
  if (!Array.isArray(acl) || acl.length === 0) throw bad(place, '"acl" must be a non-empty array')
  return acl.map((text: unknown) => {
    const entry = typeof text === 'string' ? parseAclEntry(text) : undefined
    if (entry !== undefined) return entry
    throw bad(place, `"acl": expected "SCHEME:ID:PERMS", found ${JSON.stringify(text)}`)
  })
}

function retentionIn(place: string, container: unknown, ttl: unknown): number {
  if (container !== undefined && container !== true && container !== false) {
    throw bad(place, '"container" must be true or false')
  }
  if (ttl === undefined) return container === true ? -1 : 0
  if (container === true)
    throw bad(place, 'a container cannot have a "ttl": remove either "container" or "ttl"')
  if (Number.isSafeInteger(ttl) && Number(ttl) > 0 && Number(ttl) <= TTL_MS_MAX) return Number(ttl)
  throw bad(place, `"ttl" must be a number of ms from 1 to ${TTL_MS_MAX}`)
}

function bad(place: string, message: string): Failure {
  return new Failure(EXIT.usage, 'BAD_DATA', `${place}: ${message}`)
}
