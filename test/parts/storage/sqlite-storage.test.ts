/** The SQLite storage fulfils the contract of storage, and refuses files that it cannot use. */
import { existsSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import test from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { FORMAT_VERSION, OLDEST_FORMAT_VERSION } from '../../../lib/shell/storage/database-file.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { encodeTxn } from '../../../lib/shell/wire/txn.js'
import { testConformance } from './conformance.js'
import {
  entriesOf,
  IDENTITY,
  append,
  metaOf,
  sqliteIn,
  tailOf,
  temporaryDirectory,
  znodes,
  zxids,
} from './support.js'

testConformance('sqlite', (t) => {
  const directory = temporaryDirectory(t)
  return (identity = IDENTITY) => sqliteIn(directory, { identity })
})

test('a damaged database is moved aside, and an empty one without a vote replaces it', (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, '1.db')
  const storage = sqliteIn(directory)
  const before = storage.open()
  storage.write([
    append(1, 1, 50),
    metaOf(before, { clusterId: 'c', voter: true, acceptedEpoch: 4 }),
  ])
  storage.close()
  edit(path, 'UPDATE log SET crc = crc + 1 WHERE zxid = (SELECT max(zxid) FROM log)')
  const damaged = readFileSync(path)

  const next = sqliteIn(directory)
  const recovered = next.open()
  t.regex(recovered.damage ?? '', /1:50 has a wrong checksum/)
  t.like(recovered.meta, { clusterId: 'c', voter: false, acceptedEpoch: 0 })
  t.not(recovered.meta.databaseId, before.meta.databaseId)
  t.deepEqual(recovered.entries, [])
  t.is(recovered.snapshot, undefined)
  next.close()
  t.deepEqual(readFileSync(`${path}.damaged`), damaged)

  const later = sqliteIn(directory)
  const again = later.open()
  t.is(again.damage, recovered.damage, 'it stays in doubt until a leader has refilled it')
  t.is(again.meta.databaseId, recovered.meta.databaseId)
  later.write([append(1, 1, 60), metaOf(again, { voter: true })])
  later.close()
  const last = sqliteIn(directory)
  t.is(last.open().damage, undefined)
  last.close()
})

const DAMAGES: readonly (readonly [string, string])[] = [
  ['a row missing in the middle of the log', 'DELETE FROM log WHERE zxid = 4294967296 + 5'],
  ['a row missing at the end of the log', 'DELETE FROM log WHERE zxid = 4294967296 + 9'],
  ['all rows of the log missing', 'DELETE FROM log'],
  ['a checksum of more than 32 bits', 'UPDATE log SET crc = crc + (1 << 40)'],
  ['a negative checksum', 'UPDATE log SET crc = crc - (1 << 47)'],
  ['a log entry at the place of another', 'UPDATE log SET txn = (SELECT txn FROM log LIMIT 1)'],
  ['no durable variables', 'DELETE FROM meta'],
  ['a vote that nobody gave', 'UPDATE meta SET voter = 1'],
  ['an older epoch', 'UPDATE meta SET accepted_epoch = 0'],
  ['no positions', 'DELETE FROM position'],
  ['a missing table', 'DROP TABLE log'],
  ['a missing batch of the snapshot', 'DELETE FROM snapshot_node WHERE id = 4294967296'],
  ['a missing snapshot', 'DELETE FROM snapshot'],
  [
    'a batch in the place of another one',
    'UPDATE snapshot_node SET nodes = (SELECT nodes FROM snapshot_node LIMIT 1)',
  ],
  ['a snapshot with a batch less', 'UPDATE snapshot SET batches = 1'],
]

for (const [what, sql] of DAMAGES) {
  test(`a database with ${what} is replaced`, (t) => {
    const directory = temporaryDirectory(t)
    fill(directory)
    edit(join(directory, '1.db'), sql)
    const storage = sqliteIn(directory)
    const recovered = storage.open()
    t.is(typeof recovered.damage, 'string')
    t.false(recovered.meta.voter)
    t.deepEqual(recovered.entries, [])
    storage.close()
  })
}

test('the damaged database of an only voter stays, even if the options name more voters', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory, { identity: { replicaId: 1, voterIds: [1] } })
  storage.open()
  storage.write([append(1, 1, 3)])
  storage.close()
  edit(join(directory, '1.db'), 'UPDATE position SET crc = crc + 1')
  t.throws(() => sqliteIn(directory).open(), { code: 'DAMAGED', message: /only voter/ })
})

/**
 * Opens the database of replica 1 with these voters in the options, and returns the voters that it
 * stores.
 */
function storedVoters(directory: string, voterIds: number[]): readonly number[] | undefined {
  const storage = sqliteIn(directory, { identity: { replicaId: 1, voterIds, isListed: true } })
  try {
    return storage.open().voterIds
  } finally {
    storage.close()
  }
}

test('the empty database of an observer takes the voters of the options', (t) => {
  const directory = temporaryDirectory(t)
  for (const voterIds of [[2], [2, 3, 4], [5]])
    t.deepEqual(storedVoters(directory, voterIds), voterIds)
  t.throws(() => storedVoters(directory, [1, 5]), { code: 'FOREIGN_REPLICA', message: /found 5 / })
})

test('the empty database of a voter is refused with other voters', (t) => {
  const directory = temporaryDirectory(t)
  storedVoters(directory, [1, 2, 3])
  for (const voterIds of [[1], [1, 2], [2, 3], [1, 2, 3, 4]]) {
    const refusal = { code: 'FOREIGN_REPLICA', message: /found 1, 2, 3 .* is empty/ }
    t.throws(() => storedVoters(directory, voterIds), refusal)
  }
})

for (const part of ['a log', 'a vote']) {
  test(`a refused database with ${part} is not called empty`, (t) => {
    const directory = temporaryDirectory(t)
    const storage = sqliteIn(directory)
    const recovered = storage.open()
    storage.write([part === 'a log' ? append(1, 1, 3) : metaOf(recovered, { voter: true })])
    storage.close()
    const refusal = { code: 'FOREIGN_REPLICA', message: /of a running ensemble\)$/ }
    t.throws(() => storedVoters(directory, [1]), refusal)
  })
}

test('the replacement of a damaged database gets no advice for a first start', (t) => {
  const directory = temporaryDirectory(t)
  storedVoters(directory, [1, 2, 3])
  edit(join(directory, '1.db'), 'UPDATE position SET crc = crc + 1')
  storedVoters(directory, [1, 2, 3])
  t.throws(() => storedVoters(directory, [1, 2]), { message: /of a running ensemble\)$/ })
})

test('a file that is not a database of Vivarium is refused and not changed', (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, '1.db')
  const other = connect(path)
  other.exec('CREATE TABLE theirs (x)')
  other.close()
  const sqlite = readFileSync(path)
  for (const content of [sqlite, Buffer.from('hello'), Buffer.alloc(0), Buffer.alloc(8192)]) {
    writeFileSync(path, content)
    t.throws(() => sqliteIn(directory).open(), {
      instanceOf: StorageError,
      code: 'DAMAGED',
      message: /1\.db.*expected.*found/,
    })
    t.deepEqual(readFileSync(path), content)
    t.false(existsSync(`${path}.damaged`))
  }
})

test('a database of a newer format is refused and not changed', (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, '1.db')
  fill(directory)
  edit(path, `PRAGMA user_version = ${FORMAT_VERSION + 1}`)
  const before = readFileSync(path)
  t.throws(() => sqliteIn(directory).open(), {
    instanceOf: StorageError,
    code: 'NEWER_FORMAT',
    message: new RegExp(`expected at most ${FORMAT_VERSION}, found ${FORMAT_VERSION + 1}`),
  })
  t.deepEqual(readFileSync(path), before)
})

test('a database of an older format is refused, but not as damaged, and not changed', (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, '1.db')
  fill(directory)
  edit(path, `PRAGMA user_version = ${OLDEST_FORMAT_VERSION - 1}`)
  const before = readFileSync(path)
  t.throws(() => sqliteIn(directory).open(), {
    instanceOf: StorageError,
    code: 'OLDER_FORMAT',
    message: /1\.db has an older format.*open it with the version that wrote it/,
  })
  t.deepEqual(readFileSync(path), before)
  t.false(existsSync(`${path}.damaged`))
})

test('a database opens without the decided position, which older releases lack, and with a damaged one', (t) => {
  const directory = temporaryDirectory(t)
  const decided = makeZxid(1, 2)
  const changes = [
    'UPDATE position SET decided = decided + 1',
    'ALTER TABLE position DROP COLUMN decided; ALTER TABLE position DROP COLUMN decided_crc',
  ]
  for (const [index, change] of changes.entries()) {
    const storage = sqliteIn(directory)
    storage.open()
    const entries = entriesOf(1, 3 * index + 1, 3 * index + 3)
    storage.write([{ kind: 'append', entries, decided }])
    storage.close()
    const database = connect(join(directory, '1.db'))
    database.exec(change)
    database.close()
    const later = sqliteIn(directory)
    const recovered = later.open()
    t.is(recovered.damage, undefined)
    t.is(recovered.decided, 0)
    t.is(recovered.entries.length, 3 * index + 3)
    later.close()
  }
})

test('a truncated database is replaced', (t) => {
  for (const part of [0.3, 0.6, 0.9]) {
    const directory = temporaryDirectory(t)
    const path = join(directory, '1.db')
    fill(directory)
    truncateSync(path, Math.floor(statSync(path).size * part))
    const storage = sqliteIn(directory)
    t.is(typeof storage.open().damage, 'string')
    storage.close()
  }
})

test('a directory that cannot be written is refused', (t) => {
  const directory = temporaryDirectory(t)
  const file = join(directory, 'file')
  writeFileSync(file, '')
  t.throws(() => sqliteIn(join(file, 'below')).open(), {
    instanceOf: StorageError,
    code: 'STORAGE',
  })
})

test('a write-ahead log without its database does not get into a new database', (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, '1.db')
  const storage = sqliteIn(directory)
  storage.open()
  storage.write([append(1, 1, 5)])
  const wal = readFileSync(`${path}-wal`)
  storage.close()
  writeFileSync(`${path}.gone`, readFileSync(path))
  const other = temporaryDirectory(t)
  writeFileSync(join(other, '1.db-wal'), wal)
  const fresh = sqliteIn(other)
  const recovered = fresh.open()
  t.like(recovered, { damage: undefined, incarnation: 1 })
  t.deepEqual(recovered.entries, [])
  fresh.close()
})

test('housekeeping keeps the write-ahead log short while a lot is written', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory)
  storage.open()
  let size = 0
  for (let batch = 0; batch < 300; batch++) {
    storage.write([append(1, batch * 50 + 1, batch * 50 + 50, 1000)])
    storage.maintain(2)
    size = Math.max(size, statSync(join(directory, '1.db-wal')).size)
  }
  t.true(size < 8 * 1024 * 1024, `${size} bytes`)
  storage.close()
})

test('under steady load the files stop growing, and exactly the trimmed rows are deleted', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory)
  storage.open()
  const sizes: number[] = []
  let last = 0
  for (let snapshot = 1; snapshot <= 8; snapshot++) {
    for (let batch = 0; batch < 20; batch++) {
      storage.write([append(1, last + 1, (last += 37), 1000)])
      storage.maintain(0)
    }
    const upTo = makeZxid(1, last - 100)
    storage.write([
      { kind: 'snapshotComplete', snapshot, tail: tailOf(upTo, upTo) },
      { kind: 'trim', upTo },
    ])
    sizes.push(storage.bytes)
  }
  t.true(sizes.at(-1)! < 1.5 * sizes[0]!, sizes.join())
  while (storage.maintain(1));
  storage.close()
  const database = connect(join(directory, '1.db'))
  t.deepEqual(database.prepare('SELECT zxid FROM log').pluck().all(), zxids(1, last - 99, last))
  database.close()
})

test('the write-ahead log stays short while a long log is deleted', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory)
  storage.open()
  for (let first = 1; first < 12_000; first += 500) {
    storage.write([append(1, first, first + 499, 1000)])
    storage.maintain(0)
  }
  const upTo = makeZxid(1, 12_000)
  storage.write([
    { kind: 'snapshotComplete', snapshot: 1, tail: tailOf(upTo, upTo) },
    { kind: 'trim', upTo },
  ])
  let size = 0
  while (storage.maintain(0)) size = Math.max(size, statSync(join(directory, '1.db-wal')).size)
  t.true(size > 0 && size < 5 * 1024 * 1024, `${size} bytes`)
  storage.close()
})

test('without housekeeping, too, the size of the write-ahead log is limited', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory)
  storage.open()
  for (let batch = 0; batch < 120; batch++) {
    storage.write([append(1, batch * 10 + 1, batch * 10 + 10, 100_000)])
  }
  const { size } = statSync(join(directory, '1.db-wal'))
  t.true(size < 64 * 1024 * 1024, `${size} bytes`)
  storage.close()
})

/** A database with a log 1:1 … 1:9 and a complete snapshot of two batches, cleanly closed. */
test('a long txn is read into a buffer of its own, so that the log and the tree can share it', (t) => {
  const directory = temporaryDirectory(t)
  const storage = sqliteIn(directory)
  storage.open()
  storage.write([append(1, 1, 2), append(1, 3, 4, 100_000), append(1, 5, 6)])
  storage.close()
  const again = sqliteIn(directory)
  t.teardown(() => again.close())
  const sizes = again.open().entries.map(({ txn }) => encodeTxn(txn).buffer.byteLength)
  t.deepEqual(
    sizes.map((bytes) => Math.round(bytes / 100_000)),
    [0, 0, 1, 1, 0, 0],
  )
})

function fill(directory: string): void {
  const storage = sqliteIn(directory)
  const recovered = storage.open()
  const z = (counter: number): number => makeZxid(1, counter)
  storage.write([append(1, 1, 9, 3000), metaOf(recovered, { acceptedEpoch: 1, currentEpoch: 1 })])
  storage.write([{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(0, 100) }])
  storage.write([{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(100, 50) }])
  storage.write([{ kind: 'snapshotComplete', snapshot: 1, tail: tailOf(z(3), z(5)) }])
  storage.close()
}

function edit(path: string, sql: string): void {
  const database = connect(path)
  database.exec(sql)
  database.pragma('wal_checkpoint(TRUNCATE)')
  database.close()
}
