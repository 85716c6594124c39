/** A copy in several passes mixes the database, the WAL and the witness of different moments. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { PAGE_BYTES } from '../../../lib/shell/storage/database-file.js'
import { summaryOf } from '../../../lib/shell/storage/database-summary.js'
import { matchFiles } from '../../../lib/shell/storage/file-match.js'
import { inspectDatabase } from '../../../lib/shell/storage/inspect.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { checkWal } from '../../../lib/shell/storage/wal-check.js'
import { append, copyFiles, metaOf, sqliteIn, temporaryDirectory, zxidsOf } from './support.js'

const NAMES = ['1.db', '1.db-wal', '1.db.witness']
const ALONE = { identity: { replicaId: 1, voterIds: [1] } }

type Files = readonly (Buffer | undefined)[]

interface Moment {
  readonly name: string
  readonly files: Files
  /** How many txns each file proves. */
  readonly proves: readonly number[]
}

function read(dir: string): Files {
  const paths = NAMES.map((name) => join(dir, name))
  return paths.map((path) => (existsSync(path) ? readFileSync(path) : undefined))
}

/** `t.deepEqual` is slow for Buffers. */
function textsOf(files: Files): (string | undefined)[] {
  return files.map((file) => file?.toString('base64'))
}

function write(dir: string, files: Files): void {
  for (const [index, name] of NAMES.entries()) {
    rmSync(join(dir, name), { force: true })
    if (files[index] !== undefined) writeFileSync(join(dir, name), files[index])
  }
}

/** Two openings, each with a checkpoint and a reused WAL. */
function history(t: ExecutionContext): Moment[] {
  const [dir, exited] = [temporaryDirectory(t), temporaryDirectory(t)]
  const moments: Moment[] = []
  let [count, checkpointed, witnessed] = [0, 0, 0]
  const record = (what: string, from: string = dir): void => {
    const files = read(from)
    const proves = files[1] ? [checkpointed, count, witnessed] : [count, 0, witnessed]
    moments.push({ name: `${what} at ${count}`, files, proves })
  }
  for (const epoch of [1, 2]) {
    const storage = sqliteIn(dir, ALONE)
    const recovered = storage.open()
    const add = (): void => {
      if (count === checkpointed) witnessed = count + 1
      count += 1
      storage.write([append(1, count, count, 1500)])
    }
    ;[checkpointed, witnessed] = [count, 0]
    record('opened')
    add()
    record('written')
    add()
    // A change of the voters causes a checkpoint.
    const registry = { ...recovered.meta.registry, voterIds: [1, 2] }
    storage.write([metaOf(recovered, { registry })])
    storage.write([metaOf(recovered, { acceptedEpoch: epoch })])
    checkpointed = count
    record('checkpointed')
    add()
    record('reused')
    add()
    // When a thread is terminated, SQLite moves the WAL into a database that is not marked clean.
    copyFiles(dir, exited)
    connect(join(exited, '1.db')).exec('SELECT 1 FROM log').close()
    record('exited', exited)
    storage.close()
    record('closed')
  }
  return moments
}

/** Returns the number of txns; `undefined` after a refusal. */
function start(t: ExecutionContext, dir: string): number | undefined {
  const storage = sqliteIn(dir, ALONE)
  try {
    return zxidsOf(storage.open()).length
  } catch (error) {
    t.like(error, { code: 'DAMAGED' })
    return undefined
  } finally {
    storage.close()
  }
}

test('files of two moments open with every write that one of them proves, or are refused', (t) => {
  const [moments, dir] = [history(t), temporaryDirectory(t)]
  const path = join(dir, '1.db')
  const counts = { opened: 0, refused: 0 }
  const mixes = moments.flatMap((a) => moments.flatMap((b) => moments.map((c) => [a, b, c])))
  for (const mix of mixes.filter((each) => new Set(each).size === 2)) {
    const what = mix.map(({ name }) => name).join(', ')
    const files = mix.map((moment, index) => moment.files[index])
    const proven = Math.max(...mix.map(({ proves }, index) => proves[index]!))
    write(dir, files)
    const summary = summaryOf(path)
    const inspected = inspectDatabase(
      path,
      join(dir, '1.lock'),
      (found) => found.contents?.entries.length,
    )
    const count = start(t, dir)
    t.is(inspected, count, what)
    counts[count === undefined ? 'refused' : 'opened'] += 1
    if (count === undefined) {
      if (summary?.mismatch !== undefined) t.deepEqual(textsOf(read(dir)), textsOf(files), what)
      continue
    }
    t.true(count >= proven, `${what}: ${count} of ${proven}`)
    t.like(summary, { last: count && makeZxid(1, count), mismatch: undefined }, what)
  }
  t.log(counts)
})

test('a stopped database opens completely beside each earlier WAL', (t) => {
  const [moments, dir] = [history(t), temporaryDirectory(t)]
  for (const [index, { name, files, proves }] of moments.entries()) {
    if (files[1] !== undefined) continue
    for (const earlier of moments.slice(0, index)) {
      write(dir, files.with(1, earlier.files[1]))
      t.is(start(t, dir), proves[0], `${name}, ${earlier.name}`)
    }
  }
})

test('a WAL is replayed wherever a checkpoint was cut, even inside a page', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db')
  const moments = history(t)
  const crashes = moments.flatMap(({ name, files }, index) => {
    if (files[1] === undefined) return []
    // The checkpoint of the second opening begins on the database as it was closed.
    const isReopened = index > 0 && name.startsWith('opened')
    return [isReopened ? files.with(0, moments[index - 1]!.files[0]) : files]
  })
  for (const files of crashes) {
    write(dir, files)
    const complete = Buffer.from(files[0]!)
    checkWal(`${path}-wal`, (number, page) => page.copy(complete, (number - 1) * PAGE_BYTES))
    // Each bit stands for half of one of the pages with the schema and the two rows.
    for (let halves = 0; halves < 2 ** 6; halves++) {
      const cut = Buffer.from(files[0]!)
      for (let half = 0; half < 6; half++) {
        const at = (half * PAGE_BYTES) / 2
        if ((halves >> half) % 2 === 1) complete.copy(cut, at, at, at + PAGE_BYTES / 2)
      }
      writeFileSync(path, cut)
      t.like(matchFiles(path), { mismatch: undefined, isWalStale: undefined })
    }
  }
})
