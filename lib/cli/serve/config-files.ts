/**
 * Reads the small files that configure `vivarium serve`: settings, secrets, tokens and passwords.
 * It tolerates what editors add, such as a byte order mark or a final line break.
 */
import { readSettingsFile, readSettingsText } from '../../app/api/settings-file.js'
import { normalizeSecret } from '../../app/join/secret.js'
import { failureOf, usageFailure } from '../failure.js'
import { parseLoginFile } from './login-file.js'
import { isPublicFile } from './public-file.js'

/** @throws Failure if the file cannot be read, is too large, or is not text. */
export function readText(path: string): string {
  return readSettingsText(path, usageFailure)
}

/** Reads the secret that the members of an ensemble share. It may be text or random bytes. */
export function readSecret(path: string | undefined): Uint8Array | undefined {
  if (path === undefined) return undefined
  const bytes = readSettingsFile(path, usageFailure)
  checkNotPublic(path, 'the secret')
  return normalizeSecret(`the secret in ${path}`, bytes)
}

/** Reads the token from a file, without the blanks and line breaks around it. */
export function readToken(path: string): string {
  const token = readText(path).trim()
  checkNotPublic(path, 'the token')
  if (token === '') throw usageFailure(`the token in ${path} is empty`)
  if (/^[\x20-\x7e]+$/.test(token)) return token
  throw usageFailure(`the token in ${path} must be one line of ASCII characters`)
}

/** Reads the passwords of the clients. */
export function readLogins(
  path: string | undefined,
  section: string,
): Readonly<Record<string, string>> | undefined {
  if (path === undefined) return undefined
  const text = readText(path)
  checkNotPublic(path, 'the passwords')
  try {
    return parseLoginFile(text, section)
  } catch (error) {
    throw usageFailure(`${path}: ${failureOf(error).message}`)
  }
}

function checkNotPublic(path: string, content: string): void {
  if (!isPublicFile(path)) return
  throw usageFailure(
    `every user of this machine can read ${content} in ${path}: run chmod o-r on it`,
  )
}
