// Large values and jobs move to another ensemble whole.
import test from 'ava'
import { open } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { MIB, digestOf, textOf } from '../recipes/log/large-support.js'
import { vivarium } from './support.js'

/** Some of its characters lie in two chunks. */
const TEXT = textOf(MIB) + '€'.repeat(400_000)

for (const way of ['import', 'restore']) {
  test.serial(`large values, jobs and results are whole after the ${way}`, async (t) => {
    const run = async (args: string[], input?: string): Promise<string> => {
      const { code, stdout, stderr } = await vivarium(args, input)
      t.is(code, 0, stderr)
      return stdout
    }
    const [from, dir, file] = [
      temporaryDirectory(t),
      temporaryDirectory(t),
      `${temporaryDirectory(t)}/backup`,
    ]
    await using source = await open({ dir: from, timeout: 60_000 })
    await source.store('s').set('k', `replaced ${TEXT}`)
    await source.store('s').set('k', TEXT)
    await source.queue('q').put(TEXT, { id: 'done' })
    source.queue('q').work((value) => value, { keepCompleted: { count: 1 } })
    await source.queue('q').result('done')
    const ids = Array.from({ length: 1000 }, (_, at) => `${at}`.padEnd(400, '€'))
    await source.queue('all').addAll(ids.map((id, value) => ({ id, value })))
    if (way === 'restore') {
      await run(['backup', '--dir', from, file])
      await run(['restore', '--after-token=none', '--dir', dir, file])
    }
    await using copy = await open({ dir, timeout: 60_000 })
    if (way === 'import') {
      const lines = await run(['export', '/', '--dir', from])
      t.false(lines.includes('replaced'))
      // A second import finds nothing to do.
      for (let times = 0; times < 2; times++) await run(['import', '/', '--dir', dir], lines)
    }
    const job = await copy.queue('q').get('done')
    const found = [await copy.store('s').get('k'), job?.value, await copy.queue('q').result('done')]
    t.deepEqual(found.map(digestOf), [TEXT, TEXT, TEXT].map(digestOf))
    t.like(await copy.queue('all').counts(), { waiting: 1000 })
    t.like(await copy.queue('all').get(ids[999]!), { value: 999 })
  })
}

test.serial('a new large value does not take the chunks of an imported one', async (t) => {
  const dirs = [temporaryDirectory(t), temporaryDirectory(t)] as const
  // The sessions of two new ensembles have the same ids.
  await using source = await open({ dir: dirs[0], timeout: 60_000 })
  await using copy = await open({ dir: dirs[1], timeout: 60_000 })
  await source.store('s').set('imported', TEXT)
  const { stdout } = await vivarium(['export', '/', '--dir', dirs[0]])
  t.like(await vivarium(['import', '/', '--dir', dirs[1]], stdout), { code: 0 })
  await copy.store('s').set('new', `new ${TEXT}`)
  t.is(digestOf(await copy.store('s').get('imported')), digestOf(TEXT))
})

test.serial('the export of a store needs no pause between uploads', async (t) => {
  const dir = temporaryDirectory(t)
  await using source = await open({ dir, timeout: 60_000 })
  await source.store('s').set('k', TEXT)
  // As with a steady writer, each listing has a record that is gone a moment later.
  const recordOf = (at: number): string => `/stores/s/store-upload-a_${at}`
  await source.zk.create(recordOf(0), '{"format":3}')
  const exporting = vivarium(['export', '/stores', '--dir', dir])
  const ended = new AbortController()
  void exporting.then(() => ended.abort())
  for (let at = 0; !ended.signal.aborted; at++) {
    const next = source.zk.create(recordOf(at + 1), '{"format":3}')
    // A compaction may have deleted it, because it has no lease.
    await Promise.all([next, source.zk.delete(recordOf(at)).catch(() => false)])
  }
  t.like(await exporting, { code: 0 })
})
