/**
 * Loads a temporary copy of the built core in which private fields are public, so that the whole
 * state of a member can be read.
 */
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type * as ReplicaModule from '../../../lib/core/replica/replica.js'
import type * as VoterChangeModule from '../../../lib/core/replica/leader/voter-change.js'
import type * as FollowingModule from '../../../lib/core/zab/following.js'
import type * as HistoryModule from '../../../lib/core/zab/history.js'
import type * as JournalModule from '../../../lib/core/zab/journal.js'
import type * as LeadingModule from '../../../lib/core/zab/leading.js'
import type * as MemberModule from '../../../lib/core/zab/member.js'

type Modules = typeof FollowingModule &
  typeof HistoryModule &
  typeof JournalModule &
  typeof LeadingModule &
  typeof MemberModule &
  typeof ReplicaModule &
  typeof VoterChangeModule

export type Library = Pick<
  Modules,
  'ZabMember' | 'History' | 'Journal' | 'Leading' | 'Following' | 'Replica' | 'VoterChanges'
>

/** Replaces the `#` of private names, so that `#role` and a getter `role` stay distinct. */
export const LAID_OPEN = '_own_'

const built = fileURLToPath(new URL('../../../lib/', import.meta.url))

export async function openLibrary(): Promise<Library> {
  const folder = mkdtempSync(join(tmpdir(), 'vivarium-explore-'))
  try {
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    cpSync(join(built, 'core'), join(folder, 'core'), { recursive: true })
    layOpen(folder)
    const files = ['member', 'history', 'journal', 'leading', 'following'].map(
      (name) => `zab/${name}`,
    )
    const modules: Partial<Modules>[] = []
    for (const file of [...files, 'replica/replica', 'replica/leader/voter-change']) {
      modules.push(
        (await import(pathToFileURL(join(folder, `core/${file}.js`)).href)) as Partial<Modules>,
      )
    }
    return Object.assign({}, ...modules) as Library
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function layOpen(folder: string): void {
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.js')) continue
    const path = join(folder, name)
    const text = readFileSync(path, 'utf8')
    // The copy has no source map.
    const open = text.replace(/(^|[\s.(!])#([A-Za-z]\w*)/gm, `$1${LAID_OPEN}$2`)
    writeFileSync(path, open.replace(/^\/\/# sourceMappingURL=.*$/m, ''))
  }
}
