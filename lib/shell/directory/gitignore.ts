/**
 * The `.gitignore` of a new directory. It names only this library's files, because a user may put
 * other files there.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'

export const GITIGNORE = '.gitignore'
const HEADING = '# Keeps the files of Vivarium out of git.\n'

/** Git ignores sockets by itself. */
const NAMES = [
  GITIGNORE,
  'console.token',
  'ensemble.json',
  'restored.json',
  'vivarium-instance.json',
  'archiving-*',
  'rescued-*.backup',
  'before-recovery-??????/',
  'recovering-??????/',
  ...[
    'db.witness',
    'db-wal.kept',
    'db-wal.stale',
    'db.damaged*',
    'db.replaced-*',
    'db.rescued',
    'zxid',
    'wanted',
    'lent',
    'stays',
  ].map((end) => `[0-9]*.${end}`),
]
/** Other programs use these extensions too, so the rest of the name must be the id of a slot. */
const EXTENSIONS = ['db', 'db-wal', 'db-shm', 'lock', 'pid']
/** Git has no pattern for a number of any length. */
const IDS = Array.from({ length: 10 }, (_, index) => '[0-9]'.repeat(index + 1))

export function keepOutOfGit(dir: string): void {
  const names = [
    ...NAMES,
    ...IDS.flatMap((id) => EXTENSIONS.map((extension) => `${id}.${extension}`)),
  ]
  const text = HEADING + names.map((name) => `/${name}\n`).join('')
  try {
    writeFileSync(join(dir, GITIGNORE), text, { flag: 'wx', mode: 0o600 })
  } catch (error) {
    // Another process has written it, or the disk is full. A replica works without it.
    ignore(error, 'write .gitignore', 'EEXIST', UNWRITABLE)
  }
}

/** False for a `.gitignore` that the user has written. */
export function isOwnGitignore(text: string): boolean {
  return text.startsWith(HEADING)
}
