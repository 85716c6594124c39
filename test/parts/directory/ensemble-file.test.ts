/**
 * The file `ensemble.json`, with processes of earlier releases, and in copied and moved
 * directories.
 */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import {
  ensureEnsembleFile,
  isResized,
  externalSocketDirOf,
  recordSize,
  sizeOf,
  unshare,
} from '../../../lib/shell/directory/ensemble-file.js'
import { SharedSlots } from '../../../lib/shell/directory/slots.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { checkStart } from '../../../lib/shell/thread/check-start.js'
import { onUnix } from '../../systems.js'

function directory(t: ExecutionContext, name = 'data'): string {
  const base = mkdtempSync(join(tmpdir(), 'vivarium-agree-'))
  t.teardown(() => rmSync(base, { recursive: true, force: true }))
  const dir = join(base, name)
  mkdirSync(dir)
  return dir
}

function check(dir: string, size: number): string | undefined {
  return checkStart({ dir, ensemble: { kind: 'shared', size, observer: false } })
}

function written(dir: string): unknown {
  return JSON.parse(readFileSync(join(dir, 'ensemble.json'), 'utf8'))
}

/** Writes the file like an earlier release. */
function write(dir: string, sockets: string): void {
  writeFileSync(join(dir, 'ensemble.json'), JSON.stringify({ version: 1, size: 3, sockets }))
}

/** Holds a slot of the directory like a living process. */
function inhabit(t: ExecutionContext, dir: string): SlotLock {
  const lock = new SlotLock(join(dir, '2.lock'))
  lock.acquire()
  t.teardown(() => lock.release())
  return lock
}

test('if the path is short, a process of an earlier release finds the sockets in the directory itself', (t) => {
  const dir = directory(t)
  t.is(ensureEnsembleFile(dir, 3), undefined)
  t.deepEqual(written(dir), { version: 1, size: 3, sockets: dir, inside: true })
  // While a process of an earlier release lives there, the sockets are in the directory itself,
  // too.
  inhabit(t, dir)
  write(dir, dir)
  t.is(ensureEnsembleFile(dir, 3), undefined)
})

onUnix(
  'the sockets move out of the temporary directory once no process of an earlier release uses it',
  (t) => {
    const dir = directory(t, 'l'.repeat(150))
    t.is(ensureEnsembleFile(dir, 3), undefined)
    const { sockets } = written(dir) as { readonly sockets: string }
    t.regex(sockets, /\/vivarium-[0-9a-f]{24}$/)
    t.teardown(() => rmSync(sockets, { recursive: true, force: true }))
    const lock = inhabit(t, dir)
    write(dir, sockets)
    t.is(
      ensureEnsembleFile(dir, 3),
      undefined,
      'it is in the temporary directory of another container',
    )
    mkdirSync(sockets)
    t.is(ensureEnsembleFile(dir, 3), sockets)
    t.is(externalSocketDirOf(dir), sockets)
    lock.release()
    t.is(ensureEnsembleFile(dir, 3), undefined)
    t.is(externalSocketDirOf(dir), undefined)
    t.like(written(dir), { inside: true })
  },
)

test('a copied or moved directory ignores the socket path in its file', (t) => {
  for (const name of ['short', 'l'.repeat(150)]) {
    const dir = directory(t, name)
    ensureEnsembleFile(dir, 3)
    const { sockets } = written(dir) as { readonly sockets: string }
    write(dir, sockets)
    mkdirSync(sockets, { recursive: true })
    if (sockets !== dir) t.teardown(() => rmSync(sockets, { recursive: true }))
    cpSync(dir, `${dir}.copy`, { recursive: true })
    renameSync(dir, `${dir}.moved`)
    for (const other of [`${dir}.copy`, `${dir}.moved`]) {
      t.is(externalSocketDirOf(other), undefined)
      const lock = inhabit(t, other)
      t.is(ensureEnsembleFile(other, 3), undefined)
      lock.release()
      t.is(ensureEnsembleFile(other, 3), undefined)
      t.notDeepEqual(written(other), { version: 1, size: 3, sockets })
    }
  }
})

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
  // Earlier releases refuse every format version except the first.
  t.like(written(dir), { version: 3, size: 3, formerSizes: [1, 2], resizedAt: 20 })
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
