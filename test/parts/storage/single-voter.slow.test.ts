// No other replica could restore an only voter. So no data is deleted, and complete data never
// counts as damaged.
import test from 'ava'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { Worker } from 'node:worker_threads'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { join } from '../../../lib/index.js'

test('a damaged database of the only voter is refused and not changed', async (t) => {
  const dir = mkdtempSync(joinPath(tmpdir(), 'vivarium-alone-'))
  t.teardown(() => rmSync(dir, { recursive: true }))
  const zk = await join({ dir })
  await zk.create('/a', 'precious')
  await zk.close()
  const path = joinPath(dir, '1.db')
  const database = connect(path)
  database.exec('UPDATE log SET crc = crc + 1')
  database.close()
  const before = readFileSync(path)

  const error = await t.throwsAsync(join({ dir }), { code: 'DAMAGED' })
  t.regex(error.message, /only voter/)
  t.true(readFileSync(path).equals(before))

  // The witness still shows that there was data. Only without it does the next start begin empty.
  writeFileSync(joinPath(dir, 'kept'), before)
  rmSync(path)
  await t.throwsAsync(join({ dir }), { code: 'DAMAGED', message: /1\.db\.witness/ })
  rmSync(`${path}.witness`)
  const anew = await join({ dir })
  t.is(anew.existsSync('/a'), null)
  await anew.close()
})

test('after a joined thread is terminated, the next start has all resolved writes', async (t) => {
  const dir = mkdtempSync(joinPath(tmpdir(), 'vivarium-alone-'))
  t.teardown(() => rmSync(dir, { recursive: true }))
  const program = `
    const { parentPort, workerData: { dir, library } } = require('node:worker_threads')
    import(library).then(async ({ join }) => {
      const zk = await join({ dir })
      await zk.create('/a', 'precious')
      parentPort.postMessage('resolved')
    })`
  const library = new URL('../../../module/index.js', import.meta.url).href
  const worker = new Worker(program, { eval: true, workerData: { dir, library } })
  t.is(await new Promise((resolve) => worker.once('message', resolve)), 'resolved')
  await worker.terminate()
  t.false(existsSync(joinPath(dir, '1.db-wal')), 'SQLite has moved the log into the database')
  const zk = await join({ dir })
  t.is(zk.getDataSync('/a', { encoding: 'utf8' }).data, 'precious')
  await zk.close()
})
