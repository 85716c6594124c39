/**
 * Writes `queue-log/<version of the log>.backup`, which queue-log.slow.test.ts opens:
 * `npm run build && node dist/test/system/releases/write-queue-log.js`. Once a release has had that
 * version, its file must not change.
 */
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join as pathOf } from 'node:path'
import { backup } from '../../../lib/admin/index.js'
import { join } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { VERSION } from '../../../lib/recipes/queue/table/commands.js'
import { writeOld } from '../../parts/recipes/queue/old-znodes.js'
import { eventually, rootPath } from '../../support.js'

const FAR_MS = 9 * 365 * 86_400_000
const file = rootPath(`test/system/releases/queue-log/${VERSION}.backup`)
const dir = mkdtempSync(pathOf(realpathSync(tmpdir()), 'vivarium-stored-'))
/** A real stack would name the paths of this machine. */
const error = Object.assign(new Error('no answer'), { stack: 'at send (mail.js:1:1)' })

async function fill(queue: Queue): Promise<void> {
  await queue.put('dead', { id: 'dead', attempts: 1 })
  await queue.put('failed', { id: 'failed', key: 'ann', retryDelay: 3_600_000 })
  await queue.put('behind', { key: 'ann', priority: 1 })
  await queue.put('short', { id: 'short' })
  await queue.put('long', { id: 'long' })
  await queue.put('running', { id: 'running' })
  await new Promise<void>((resolve) => {
    const run = (data: Buffer): unknown => {
      const value = String(data)
      if (value === 'dead' || value === 'failed') throw error
      if (value === 'running') return new Promise(() => resolve())
      return value === 'long' ? value.repeat(500) : new Date(5)
    }
    void queue.withResults().consume(run, { keepCompleted: { count: 9 }, onError() {} })
  })
  await queue.put('old value', { id: 'later', delay: FAR_MS })
  await queue.put('later', { id: 'later', replace: true })
  await queue.put('cancelled', { id: 'cancelled' })
  await queue.cancel('cancelled')
  await queue.put('')
  await queue.pause()
}

try {
  await using zk = await join({ dir })
  const hasCheckpoint = (path: string): boolean =>
    zk.getChildrenSync(`${path}/log`).children.some((name) => name.startsWith('queue-keys-'))
  for (const path of ['/checkpoint', '/batches'])
    await writeOld(zk, path, [['dead/item-0100-id=adopted,1.1-2', 'adopted']])
  await fill(new Queue(zk, '/checkpoint'))
  await eventually('the log is compacted', () => hasCheckpoint('/checkpoint'), 60_000)
  await fill(new Queue(zk, '/batches'))
  mkdirSync(dirname(file), { recursive: true })
  rmSync(file, { force: true })
  await backup(zk, file)
  if (hasCheckpoint('/batches')) throw new Error('the batches were compacted: run this again')
  await zk.close({ timeout: 0 })
} finally {
  rmSync(dir, { recursive: true, force: true })
}
