/**
 * A replica without its write-ahead log (WAL) loses its vote only if acknowledged writes were lost
 * with it. Often nothing is lost: SQLite moves the WAL into the database when the last connection
 * closes, for example when a thread is terminated or after a tool has opened the database.
 */
import { closeSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { PAGE_BYTES } from '../../../lib/shell/storage/database-file.js'
import { Random } from '../../../lib/core/base/random.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { Recovered } from '../../../lib/core/replica/load.js'
import { IS_THOROUGH } from '../../thorough.js'
import { MemoryDisk, MemoryStorage } from './memory-storage.js'
import type { Meta } from '../../../lib/core/zab/entry.js'
import {
  IDENTITY,
  append,
  copyFiles,
  sqliteIn,
  tailOf,
  temporaryDirectory,
  znodes,
  zxidsOf,
} from './support.js'

const WAL_HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
const SEEDS = IS_THOROUGH ? 4 : 1
const WRITES = 50

/**
 * Opens and closes the database, like a tool. SQLite then moves the WAL into the database and
 * removes it.
 */
function run(directory: string, sql: string): unknown {
  const database = connect(join(directory, '1.db'))
  const statement = database.prepare(sql)
  const found = statement.reader ? statement.pluck().get() : statement.run()
  database.close()
  return found
}

function deleteWal(directory: string): void {
  rmSync(join(directory, '1.db-wal'), { force: true })
}

/** The result of a checkpoint: the newest content of each page in the WAL, by page number. */
function pagesOf(directory: string): Map<number, Buffer> {
  const wal = readFileSync(join(directory, '1.db-wal'))
  const frameBytes = FRAME_HEADER_BYTES + PAGE_BYTES
  const pages = new Map<number, Buffer>()
  for (let at = WAL_HEADER_BYTES; at < wal.length; at += frameBytes) {
    const frame = wal.subarray(at, at + frameBytes)
    // Frames of an earlier WAL follow the end.
    if (!frame.subarray(8, 16).equals(wal.subarray(16, 24))) break
    pages.set(frame.readUInt32BE(0), frame.subarray(FRAME_HEADER_BYTES))
  }
  return pages
}

/** A power cut in a checkpoint: some pages have reached the database, in any order. */
function movePages(directory: string, isMoved: (page: number) => boolean): void {
  const file = openSync(join(directory, '1.db'), 'r+')
  for (const [page, bytes] of pagesOf(directory)) {
    if (isMoved(page)) writeSync(file, bytes, 0, PAGE_BYTES, (page - 1) * PAGE_BYTES)
  }
  closeSync(file)
}

function moveSomePages(directory: string, random: Random): void {
  const share = random.next()
  movePages(directory, () => random.next() < share)
}

/**
 * Endless writes of a replica: txns, truncations by new leaders, promises, and snapshots with the
 * trimming that follows.
 */
function* randomWrites(random: Random, first: Meta): Generator<readonly Write[], never> {
  let meta: Meta = { ...first, clusterId: 'c', voter: true, currentEpoch: 1 }
  yield [{ kind: 'meta', meta }]
  let [epoch, last, snapshot] = [1, 0, 0]
  /** The log of this epoch begins at this counter or later. */
  let lowest = 1
  for (;;) {
    const kind = random.integer(12)
    if (kind === 0) {
      meta = { ...meta, acceptedEpoch: meta.acceptedEpoch + 1 }
      yield [{ kind: 'meta', meta }]
    } else if (kind === 1 && last > lowest) {
      const after = makeZxid(epoch, random.range(lowest, last))
      epoch += 1
      lowest = 1
      last = random.range(1, 5)
      meta = { ...meta, currentEpoch: epoch }
      yield [{ kind: 'truncate', after }, append(epoch, 1, last, 900), { kind: 'meta', meta }]
    } else if (kind === 2 && last > lowest) {
      snapshot += 1
      lowest = random.range(lowest + 1, last)
      const start = makeZxid(epoch, lowest)
      yield [
        { kind: 'snapshotNodes', snapshot, nodes: znodes(snapshot, 30, 1000) },
        { kind: 'snapshotComplete', snapshot, tail: tailOf(start, makeZxid(epoch, last)) },
        { kind: 'trim', upTo: start },
      ]
    } else {
      const count = random.range(1, 12)
      yield [append(epoch, last + 1, last + count, random.range(10, 20_000))]
      last += count
    }
  }
}

interface Harm {
  readonly what: string
  readonly harm: (directory: string, random: Random) => void
  /** True if the WAL was deleted, so that the database may be replaced. */
  readonly isLoss?: true
}

const HARMS: readonly Harm[] = [
  { what: 'a kill', harm: () => undefined },
  { what: 'a look by a tool', harm: (directory) => run(directory, 'SELECT 1 FROM log') },
  { what: 'a tool that packs it', harm: (directory) => run(directory, 'VACUUM') },
  {
    what: 'a tool that changes its mode',
    harm: (directory) => run(directory, 'PRAGMA journal_mode = DELETE'),
  },
  { what: 'a power cut in a checkpoint', harm: moveSomePages },
  { what: 'a deleted WAL', harm: deleteWal, isLoss: true },
  {
    what: 'a power cut in a checkpoint, and a deleted WAL',
    harm: (directory, random) => {
      moveSomePages(directory, random)
      deleteWal(directory)
    },
    isLoss: true,
  },
]

/**
 * Everything that must not be lost. The data of the txns is left out, because their rows have
 * checksums.
 */
function summaryOf(recovered: Recovered): string {
  const { meta, base, snapshot } = recovered
  const nodes = [...(snapshot?.nodes ?? [])].flat().map(({ path }) => path)
  return JSON.stringify([meta, base, zxidsOf(recovered), snapshot?.tail, nodes])
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`a database opens with all acknowledged writes, and is replaced only if its WAL was deleted: seed ${seed}`, (t) => {
    const random = new Random(seed)
    const counts: Record<string, number> = {}
    const directory = temporaryDirectory(t)
    const storage = sqliteIn(directory)
    const first = storage.open()
    const disk = new MemoryDisk()
    const model = new MemoryStorage(disk, IDENTITY, () => 1)
    model.open()
    const writes = randomWrites(random, first.meta)
    let before = summaryOf(first)
    for (let count = 0; count < WRITES; count++) {
      const witness = readFileSync(join(directory, '1.db.witness'))
      const { value } = writes.next()
      storage.write(value)
      model.write(value)
      const after = summaryOf(recoveredOf(disk))
      const copy = join(directory, `copy-${count}`)
      // The replica may die after a write is stored, but before it is acknowledged.
      const isAcknowledged = random.integer(3) > 0
      if (isAcknowledged) while (random.integer(3) > 0) storage.maintain(0)
      copyFiles(directory, copy)
      if (!isAcknowledged) writeFileSync(join(copy, '1.db.witness'), witness)
      const { what, harm, isLoss = false } = HARMS[random.integer(HARMS.length)]!
      harm(copy, random)
      const { damage, summary } = openedIn(copy)
      const finding = `${what}: ${damage === undefined ? 'whole' : 'given up'}`
      counts[finding] = (counts[finding] ?? 0) + 1
      const isWhole = summary === after || (!isAcknowledged && summary === before)
      t.true(damage === undefined ? isWhole : isLoss, `write ${count}, ${finding}, ${damage}`)
      before = after
    }
    storage.close()
    t.log(counts)
  })
}

test('a deleted WAL is noticed if one page of it had not reached the database', (t) => {
  const directory = temporaryDirectory(t)
  const before = sqliteIn(directory)
  before.open()
  before.write([append(1, 1, 30, 3000)])
  before.close()
  const storage = sqliteIn(directory)
  const { meta } = storage.open()
  storage.write([append(1, 31, 40, 3000)])
  storage.write([{ kind: 'truncate', after: makeZxid(1, 25) }, append(2, 1, 9, 3000)])
  storage.write([{ kind: 'meta', meta: { ...meta, acceptedEpoch: 7 } }])
  // This snapshot is never completed, so its pages contain no row in use.
  storage.write([{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(0, 60, 1000) }])
  storage.write([append(2, 10, 11)])
  const crashed = temporaryDirectory(t)
  copyFiles(directory, crashed)
  storage.close()
  const { summary } = openedIn(directory)
  const pages = [...pagesOf(crashed).keys()]
  let noticed = 0
  for (const missing of [...pages, 0]) {
    const copy = join(crashed, `without-${missing}`)
    copyFiles(crashed, copy)
    movePages(copy, (page) => page !== missing)
    deleteWal(copy)
    const found = openedIn(copy)
    if (found.damage === undefined) {
      t.is(found.summary, summary, `without page ${missing}`)
      t.is(run(copy, 'PRAGMA quick_check'), 'ok', `without page ${missing}`)
    } else noticed += 1
  }
  t.true(noticed > pages.length / 2, 'free pages do not matter, the others do')
})

function recoveredOf(disk: MemoryDisk): Recovered {
  const copy = new MemoryDisk()
  copy.contents = disk.contents
  return new MemoryStorage(copy, IDENTITY, () => 1).open()
}

function openedIn(directory: string): {
  readonly summary: string
  readonly damage?: string | undefined
} {
  const storage = sqliteIn(directory)
  try {
    const recovered = storage.open()
    return { summary: summaryOf(recovered), damage: recovered.damage }
  } finally {
    storage.close()
  }
}
