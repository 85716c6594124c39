/** The file `ensemble.json`: its formats and its sizes. */
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import {
  ensureEnsembleFile,
  isResized,
  recordSize,
  sizeOf,
  sizesOf,
  unshare,
  upgradeEnsembleFile,
} from '../../../lib/shell/directory/ensemble-file.js'
import { SharedSlots } from '../../../lib/shell/directory/slots.js'
import { checkStart } from '../../../lib/shell/thread/check-start.js'

function directory(t: ExecutionContext): string {
  const base = mkdtempSync(join(tmpdir(), 'vivarium-agree-'))
  t.teardown(() => rmSync(base, { recursive: true, force: true }))
  const dir = join(base, 'data')
  mkdirSync(dir)
  return dir
}

function check(dir: string, size: number): string | undefined {
  return checkStart({ dir, ensemble: { kind: 'shared', size, observer: false } })
}

function written(dir: string): unknown {
  return JSON.parse(readFileSync(join(dir, 'ensemble.json'), 'utf8'))
}

for (const { name, sizes, ...stored } of [
  { name: 'format 1', version: 1, size: 3, sizes: [3] },
  { name: 'format 3', version: 3, size: 3, formerSizes: [1], resizedAt: 7, sizes: [1, 3] },
]) {
  test(`an ensemble.json of ${name} is read, and keeps its sizes in an upgrade`, (t) => {
    const dir = directory(t)
    writeFileSync(join(dir, 'ensemble.json'), JSON.stringify({ ...stored, sockets: '/tmp/a' }))
    t.deepEqual(sizesOf(dir), sizes)
    upgradeEnsembleFile(dir)
    t.deepEqual(written(dir), { formerSizes: [], resizedAt: 0, ...stored, version: 4 })
  })
}

test('the newest size wins in any order of writes, and a process can still start with a former size', (t) => {
  const dir = directory(t)
  ensureEnsembleFile(dir, 1)
  t.false(isResized(dir))
  t.is(recordSize(dir, 2, 10), 2)
  t.is(recordSize(dir, 3, 20), 3)
  t.is(recordSize(dir, 2, 10), 3, 'a process that lags learns the newest')
  t.is(sizeOf(dir), 3)
  t.true(isResized(dir))
  for (const size of [1, 2, 3]) t.is(check(dir, size), undefined)
  t.throws(() => check(dir, 4), {
    code: 'FOREIGN_REPLICA',
    message: /of size 3, and size 4 .* `vivarium member size 4 --dir .*`/,
  })
  t.like(written(dir), { version: 4, size: 3, formerSizes: [1, 2], resizedAt: 20 })
  // The sizes stay when the directory is moved.
  renameSync(dir, `${dir}.moved`)
  ensureEnsembleFile(`${dir}.moved`, 1)
  t.like(written(`${dir}.moved`), { size: 3, formerSizes: [1, 2], resizedAt: 20 })
})

test('a committed size applies even if its file could not be written, and is recorded later', (t) => {
  const dir = directory(t)
  const slots = new SharedSlots(dir, 1)
  t.teardown(() => slots.close())
  const { onVoters, newerVoters } = slots.slot(1)
  const before = readFileSync(join(dir, 'ensemble.json'))
  onVoters(
    [1, 2, 3].map((id) => ({ id, address: '' })),
    10,
  )
  writeFileSync(join(dir, 'ensemble.json'), before)
  t.is(newerVoters(), undefined)
  t.deepEqual(slots.voterIds, [1, 2, 3])
  t.is(sizeOf(dir), 3)
})

test('a listed member can take over an unused shared directory, and only member 1’s directory can be shared again', (t) => {
  const dir = directory(t)
  ensureEnsembleFile(dir, 3)
  unshare(dir)
  t.is(sizeOf(dir), undefined)
  writeFileSync(join(dir, '2.db'), '')
  t.throws(() => check(dir, 1), {
    code: 'FOREIGN_REPLICA',
    message: /contains 2\.db/,
  })
  writeFileSync(join(dir, '1.db'), '')
  t.is(check(dir, 1), undefined)
})
