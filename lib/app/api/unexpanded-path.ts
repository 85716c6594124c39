/**
 * Finds out if a file path contains `~` or an environment variable that no shell has expanded, or a
 * `file:` URL that was not converted.
 */
import { resolve, sep } from 'node:path'
import { warnOnce } from './warning.js'

/**
 * Matches `~ann` at the start. Matches `~`, `$HOME`, `${HOME}` and `%APPDATA%` anywhere, because a
 * program may have made the path absolute.
 */
const UNEXPANDED = /(?:^~[\w.-]+|(?<=^|\/)(?:~|\$[A-Z_]+|\$\{\w+\}|%[A-Za-z_]{3,}%))(?=\/|$)/
/** Matches the scheme of a URL, also after `path.resolve` has made a folder of it. */
const FILE_SCHEME = /(?<=^|\/)file:(?=\/)/i

export function warnIfUnexpanded(path: string): void {
  const found = unexpandedIn(path)
  if (found === undefined) return
  warnOnce(
    `${found.mistake}, so this process uses ${resolve(path)}. Files that are there do not move with a corrected path`,
    found.folder,
  )
}

/** Returns the mistake as the start of a message, and the folder that has the literal name. */
export function unexpandedIn(path: string): { mistake: string; folder: string } | undefined {
  const slashed = path.replaceAll(sep, '/')
  const scheme = FILE_SCHEME.exec(slashed)
  const found = scheme ?? UNEXPANDED.exec(slashed)
  if (found === null) return undefined
  const [name] = found
  const mistake = scheme === null ? 'only a shell expands the' : 'only fileURLToPath converts the'
  return {
    mistake: `${mistake} ${name} in ${path}`,
    folder: resolve(path.slice(0, found.index), name),
  }
}
