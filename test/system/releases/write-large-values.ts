/**
 * Writes `large-values/<format of the log>.backup`, which large-values.slow.test.ts opens:
 * `npm run build && node dist/test/system/releases/write-large-values.js`. Once a release has had
 * that format, its file must not change. A small limit for requests keeps the chunks small.
 */
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join as pathOf } from 'node:path'
import { backup } from '../../../lib/admin/index.js'
import { join, open } from '../../../lib/index.js'
import { LARGE_FORMAT } from '../../../lib/recipes/log/log-znodes.js'
import { limitRequests } from '../../parts/recipes/store-model/large-key.js'
import { eventually, rootPath } from '../../support.js'

const file = rootPath(`test/system/releases/large-values/${LARGE_FORMAT}.backup`)
const dir = mkdtempSync(pathOf(realpathSync(tmpdir()), 'vivarium-stored-'))

try {
  await using zk = await join({ dir })
  limitRequests(zk)
  const shared = await open({ session: zk })
  const fill = async (name: string): Promise<void> => {
    await shared.store(name).set('text', '€'.repeat(1500))
    await shared.store(name).set('bytes', Buffer.alloc(3000, 7))
    await shared.queue(name).put('€'.repeat(1500), { id: 'large' })
    await shared
      .queue(name)
      .addAll(Array.from({ length: 100 }, (_, at) => ({ id: `job ${at}`, value: at })))
  }
  const hasCheckpoints = (name: string): boolean[] =>
    [`/stores/${name}`, `/queues/${name}/log`].map((path) =>
      zk.getChildrenSync(path).children.some((child) => child.includes('-keys-')),
    )
  await fill('checkpoint')
  await eventually(
    'the logs are compacted',
    () => hasCheckpoints('checkpoint').every(Boolean),
    60_000,
  )
  await fill('batches')
  mkdirSync(dirname(file), { recursive: true })
  rmSync(file, { force: true })
  await backup(zk, file)
  if (hasCheckpoints('batches').some(Boolean))
    throw new Error('the batches were compacted: run this again')
  await zk.close({ timeout: 0 })
} finally {
  rmSync(dir, { recursive: true, force: true })
}
