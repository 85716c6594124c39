/** One process that has loaded both releases, as when a dependency brings its own copy. */
import { join } from 'node:path'
import type * as Admin from '../../../lib/admin/index.js'
import type * as Library from '../../../lib/index.js'
import type * as Recipes from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { entryOf, otherThan, test } from './service.js'
import type { Release } from './service.js'

async function load(release: Release): Promise<typeof Library & typeof Recipes & typeof Admin> {
  const index = entryOf(release, 'index')
  const folder = release === 'new' ? new URL('../../../lib/', import.meta.url) : index
  return {
    ...((await import(new URL('index.js', folder).href)) as typeof Library),
    ...((await import(new URL('recipes/index.js', folder).href)) as typeof Recipes),
    ...((await import(new URL('admin/index.js', folder).href)) as typeof Admin),
  }
}

for (const release of ['old', 'new'] as const) {
  test(`the ${otherThan(release)} code cannot use what the ${release} code has opened`, async (t) => {
    const [first, second] = [await load(release), await load(otherThan(release))]
    const dir = join(temporaryDirectory(t), 'data')
    const session = await first.join({ dir, size: 1, resume: true })
    t.teardown(() => session.close())
    const refusal =
      release === 'old'
        ? { code: 'INSTALLATION', message: /npm ls vivarium/ }
        : { code: 'BAD_ARGUMENTS' }
    t.throws(() => new second.Queue(session, '/jobs'), refusal)
    await t.throwsAsync(second.open({ session }), refusal)
    if (release === 'old') t.throws(() => second.admin(session), refusal)
    // The console writes only through an instance of `Session`.
    t.false(session instanceof second.Session)
    await t.throwsAsync(second.join({ dir, size: 1 }), { code: 'SLOT_TAKEN' })
  })
}
