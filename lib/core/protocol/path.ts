/**
 * Paths of znodes, not of files: ZooKeeper's syntax, and functions to take a path apart.
 *
 * The check reads UTF-16 units, like ZooKeeper's. Surrogates are forbidden, so each unit is a
 * character.
 */
import { PATH_BYTES_MAX } from '../base/limits.js'

const SLASH = 0x2f
const DOT = 0x2e

/**
 * A placeholder for the sequence number (at least ten digits) when a sequential path is validated.
 */
const SEQUENCE_DIGITS = '0000000000'
/** For a longer path, the engine's own functions are faster than a loop. */
const LOOPED_UNITS_MAX = 40
/** A scan from the front would make a walk over the ancestors of a deep path quadratic. */
const SCANNED_UNITS_MAX = 256
/** A valid path in ASCII, of which no component begins with a dot. */
const USUAL_PATH = /^(?:\/[ -\-0-~][ -.0-~]*)+$/

/**
 * The reason why `path` is invalid, as text; `undefined` if it is valid.
 *
 * @see org.apache.zookeeper.common.PathUtils
 */
export function validatePath(path: string): string | undefined {
  const length = path.length
  if (length === 0) return 'a path must not be empty'
  if (path.charCodeAt(0) !== SLASH) return 'a path must start with /'
  if (length === 1) return undefined
  if (length > LOOPED_UNITS_MAX && length <= PATH_BYTES_MAX && USUAL_PATH.test(path))
    return undefined

  let start = 1
  let bytes = 1
  for (let index = 1; index < length; index++) {
    const unit = path.charCodeAt(index)
    if (unit === SLASH) {
      const reason = componentFault(path, start, index)
      if (reason !== undefined) return reason
      start = index + 1
      bytes += 1
    } else if (unit >= 0x20 && unit < 0x7f) {
      bytes += 1
    } else {
      if (isForbidden(unit)) return `a path must not contain the character ${hexadecimal(unit)}`
      bytes += unit < 0x800 ? 2 : 3
    }
  }
  if (start === length) return 'a path must not end with /'
  if (bytes > PATH_BYTES_MAX) return `a path must not be longer than ${PATH_BYTES_MAX} bytes`
  return componentFault(path, start, length)
}

/**
 * Like {@link validatePath}, for the path of a sequential create. The leader appends a number to
 * it. So the path may end with a slash, and its last component may be `.` or `..`.
 */
export function validateSequentialPath(path: string): string | undefined {
  return validatePath(path + SEQUENCE_DIGITS)
}

/** The same as `path.lastIndexOf('/')`, but faster. */
export function lastSlashOf(path: string): number {
  if (path.length > SCANNED_UNITS_MAX) return path.lastIndexOf('/')
  if (path.length > LOOPED_UNITS_MAX) {
    let last = -1
    for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1)) last = at
    return last
  }
  let index = path.length - 1
  while (index >= 0 && path.charCodeAt(index) !== SLASH) index -= 1
  return index
}

/** Path of the parent; the root is its own parent. `path` only needs to contain a slash. */
export function parentOf(path: string): string {
  const slash = lastSlashOf(path)
  return slash <= 0 ? '/' : path.slice(0, slash)
}

/** The last component; empty for the root. */
export function nameOf(path: string): string {
  return path.slice(lastSlashOf(path) + 1)
}

/** Path of the child `name` of `parent`. */
export function joinPath(parent: string, name: string): string {
  return parent === '/' ? `/${name}` : `${parent}/${name}`
}

function componentFault(path: string, start: number, end: number): string | undefined {
  if (end === start) return 'a path must not have an empty component'
  if (path.charCodeAt(start) !== DOT || end - start > 2) return undefined
  if (end - start === 2 && path.charCodeAt(start + 1) !== DOT) return undefined
  return 'a path must not have a component . or ..'
}

/** True for control characters, surrogates, and Unicode's Private Use Area and Specials block. */
export function isForbidden(unit: number): boolean {
  if (unit < 0x20) return true
  if (unit < 0xd800) return unit >= 0x7f && unit <= 0x9f
  return unit <= 0xf8ff || unit >= 0xfff0
}

function hexadecimal(unit: number): string {
  return `U+${unit.toString(16).toUpperCase().padStart(4, '0')}`
}
