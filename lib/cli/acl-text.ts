/**
 * Parses and formats ACLs in the notation of ZooKeeper's shell: `scheme:id:perms,…`. The
 * permissions are letters of `cdrwa`: create, delete, read, write, admin.
 */
import type { WireAcl } from '../shell/jute/records.js'
import { usageFailure } from './failure.js'

const PERMS: Readonly<Record<string, number>> = { r: 1, w: 2, c: 4, d: 8, a: 16 }

/** Everybody may do everything. */
export const OPEN_ACL_TEXT = 'world:anyone:cdrwa'

export function parseAcl(text: string): WireAcl[] {
  // Only a comma after permissions ends an entry, because the subject of a certificate contains
  // commas too.
  return text.split(/(?<=:[a-z]*\s*),/i).map((entry) => {
    const parsed = parseAclEntry(entry)
    // `parseAclEntry` accepts an entry without permissions, but on the command line that is a
    // mistake.
    if (parsed !== undefined && parsed.perms !== 0) return parsed
    throw usageFailure(
      `--acl ${entry}: expected SCHEME:ID:PERMS, where PERMS consists of letters from cdrwa`,
    )
  })
}

/**
 * Parses one entry. The id may contain colons (`digest:user:hash:rw`) or be empty (`auth::rw`). An
 * entry may have no permission (`ip:10.0.0.1:`).
 *
 * @returns `undefined` if the text is not an entry.
 */
export function parseAclEntry(text: string): WireAcl | undefined {
  const [, scheme, id, letters] = /^([^:]+):(.*):([cdrwa]*)$/s.exec(text.trim()) ?? []
  if (scheme === undefined || id === undefined || letters === undefined) return undefined
  let perms = 0
  for (const letter of letters) perms |= PERMS[letter] ?? 0
  return { perms, scheme, id }
}

/** Formats each ACL entry as `scheme:id:perms`. */
export function aclTexts(acl: readonly WireAcl[]): string[] {
  return acl.map(({ perms, scheme, id }) => {
    const letters = 'cdrwa'.split('').filter((letter) => (perms & (PERMS[letter] ?? 0)) !== 0)
    return `${scheme}:${id}:${letters.join('')}`
  })
}
