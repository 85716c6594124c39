/** What an inspection and a recovery say about each kind of damage in a database. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { checksumOf, checksumOfRow } from '../../../lib/shell/storage/checksum.js'
import { backupPartsOf } from '../../../lib/shell/storage/database-backup.js'
import { inspectDatabase } from '../../../lib/shell/storage/inspect.js'
import type { DatabaseFinding } from '../../../lib/shell/storage/inspect.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { packZnodes } from '../../../lib/shell/wire/snapshot.js'
import { encodeTxn } from '../../../lib/shell/wire/txn.js'
import { append, setData, sqliteIn, tailOf, temporaryDirectory, znodes } from './support.js'

const z = (counter: number): number => makeZxid(1, counter)

/** The log has 1:3 to 1:9. Snapshot 1 is in use, and snapshot 2 is unfinished. */
function stored(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db')
  const storage = sqliteIn(dir)
  storage.open()
  storage.write([
    append(1, 1, 9),
    { kind: 'snapshotNodes', snapshot: 1, nodes: znodes(0, 2) },
    { kind: 'snapshotNodes', snapshot: 1, nodes: znodes(2, 3) },
    { kind: 'snapshotComplete', snapshot: 1, tail: tailOf(z(7), z(8)) },
    { kind: 'trim', upTo: z(2) },
    { kind: 'snapshotNodes', snapshot: 2, nodes: znodes(0, 1) },
  ])
  storage.close()
  const whole = readFileSync(path)
  const inspect = <T>(use: (found: DatabaseFinding) => T): T =>
    inspectDatabase(path, join(dir, '1.lock'), use, dir)
  /** Inspects the database after one change: an SQL statement, or a change of its bytes. */
  const after = (change: string | ((bytes: Buffer) => Buffer)): DatabaseFinding => {
    writeFileSync(path, typeof change === 'string' ? whole : change(Buffer.from(whole)))
    if (typeof change === 'string') {
      const database = connect(path)
      database.function('blob_crc', (key, bytes) => checksumOf(key as number, bytes as Buffer))
      database.exec(`PRAGMA synchronous = OFF; ${change}`).close()
    }
    return inspect((found) => found)
  }
  return { path, bytes: whole.length, inspect, after }
}

const problemsOf = ({ checks }: DatabaseFinding): string[] =>
  checks.flatMap(({ name, problem }) => (problem === undefined ? [] : `${name}: ${problem}`))

const positioned = (base: number, last: number, snapshot: number): string =>
  `UPDATE position SET base = ${base}, last = ${last}, snapshot = ${snapshot}, crc = ${checksumOfRow([base, last, snapshot])}`

test('an inspection counts the rows and bytes of the log and of each snapshot', (t) => {
  const { path, bytes, after } = stored(t)
  const found = after('')
  t.like(found, { bytes, walBytes: 0, format: 3, damagedPath: undefined })
  t.is(
    found.checks.map(({ name, problem = 'ok' }) => `${name} ${problem}`).join(),
    'header ok,write-ahead log ok,durable variables ok,positions ok,nothing is missing ok,log ok,snapshots ok,recovery ok',
  )
  const log = { base: z(2), first: z(3), last: z(9), count: 7, trimmed: 2, problem: undefined }
  t.deepEqual(found.log, { ...log, bytes: 7 * encodeTxn(setData(3)).length })
  const sizeOf = (from: number, count: number): number => packZnodes(znodes(from, count)).length
  const none = { start: undefined, end: undefined, sessions: 0, problem: undefined }
  const unfinished = { ...none, number: 2, isCurrent: false, isComplete: false, batches: 1 }
  const current = { ...none, number: 1, isCurrent: true, isComplete: true, batches: 2 }
  t.deepEqual(found.snapshots, [
    { ...current, start: z(7), end: z(8), znodes: 5, bytes: sizeOf(0, 2) + sizeOf(2, 3) },
    { ...unfinished, znodes: 1, bytes: sizeOf(0, 1) },
  ])
  writeFileSync(`${path}.damaged`, '')
  const emptied = after('DELETE FROM log; DELETE FROM snapshot')
  t.like(emptied, { damagedPath: `${path}.damaged`, log: { last: undefined, count: 0 } })
  const missing = { isComplete: false, batches: 0, znodes: 0, bytes: 0 }
  t.deepEqual(emptied.snapshots, [{ ...current, ...missing, problem: 'snapshot 1 is missing' }])
})

test('each damaged row fails its own check and the recovery, and is named in both', (t) => {
  const { after } = stored(t)
  const both = (name: string, text: string, recovery = text) => [
    `${name}: ${text}`,
    `recovery: ${recovery}`,
  ]
  const wrong = (counter: number): string => `the log entry 1:${counter} has a wrong checksum`
  const invalid =
    'does not decode: the MessagePack type 0xc1 is not part of the format that Vivarium uses'
  const needs = (found: string) =>
    both(
      'snapshots',
      'snapshot 1 needs the log from 1:7 to 1:8',
      `the snapshot needs the log from 1:7 to 1:8, found ${found}`,
    )
  const endAt = (last: number): string =>
    `DELETE FROM log WHERE zxid > ${z(last)}; ${positioned(z(2), z(last), 1)}`
  for (const [sql, expected] of Object.entries({
    [`DELETE FROM log WHERE zxid = ${z(3)}`]: both('log', 'the log has a hole between 1:2 and 1:4'),
    [`DELETE FROM log WHERE zxid = ${z(9)}`]: both('log', 'the log ends at 1:8, expected 1:9'),
    [`UPDATE log SET txn = 5 WHERE zxid = ${z(4)}`]: both('log', wrong(4)),
    'UPDATE log SET crc = 0': both(
      'log',
      `${[3, 4, 5, 6, 7].map(wrong).join('; ')}; and 2 more`,
      wrong(3),
    ),
    [`UPDATE log SET txn = x'c1', crc = blob_crc(zxid, x'c1') WHERE zxid = ${z(4)}`]: both(
      'log',
      `the log entry 1:4 ${invalid}`,
      `a row ${invalid}`,
    ),
    'DROP TABLE snapshot': both('snapshots', 'SQLite reports: no such table: snapshot'),
    'DROP TABLE log': both('log', 'SQLite reports: no such table: log'),
    'DELETE FROM meta': both(
      'durable variables',
      "the 'meta' row (replica identity and epochs) is damaged",
    ),
    [`DELETE FROM position; DELETE FROM log WHERE zxid < ${z(3)}`]: both(
      'positions',
      'the row that says where the log ends is damaged',
    ),
    'DELETE FROM snapshot': both('snapshots', 'snapshot 1 is missing'),
    'UPDATE snapshot SET crc = 0': both('snapshots', 'the tail of snapshot 1 has a wrong checksum'),
    [`UPDATE snapshot_node SET nodes = 5 WHERE id = ${z(1)}`]: both(
      'snapshots',
      'batch 1 of snapshot 1 has a wrong checksum',
    ),
    [`DELETE FROM snapshot_node WHERE id = ${z(1)}`]: both(
      'snapshots',
      'snapshot 1 has 1 batches, expected 2',
      'batch 1 of snapshot 1 is missing',
    ),
    [positioned(z(2), z(9), 0)]: ['recovery: the log was trimmed and there is no snapshot'],
    [positioned(z(7), z(9), 1)]: [],
    [positioned(z(8), z(9), 1)]: needs('1:8 to 1:9'),
    [endAt(8)]: [],
    [endAt(7)]: needs('1:2 to 1:7'),
  })) {
    const found = after(sql)
    t.deepEqual(problemsOf(found), expected, sql)
    t.is(found.contents === undefined, expected.length > 0, sql)
  }
})

test('an inspection stops at a foreign header, and goes on after a damaged one', (t) => {
  const { path, after } = stored(t)
  const foreign = (text: string): string[] => [`header: ${path} ${text}`]
  const damaged = 'header: its header is damaged'
  const older = 'it was not changed: open it with the version that wrote it'
  const id = 'is not a database of vivarium: expected application id 76697672, found 69767201'
  for (const [at, hex, format, expected] of [
    [63, '04', 4, foreign('has a newer format: expected at most 3, found 4')],
    [63, '02', 2, []],
    [63, '01', 1, foreign(`has an older format: expected at least 2, found 1; ${older}`)],
    [68, '69767201', undefined, foreign(id)],
    [0, '00'.repeat(72), undefined, foreign('is damaged: expected a database, found other bytes')],
    [63, '00', 0, [damaged]],
    [18, '0102', 3, [damaged]],
    [18, '0101', 3, []],
    [0, '00', 3, [damaged, 'database: SQLite reports: file is not a database']],
  ] as const) {
    const found = after((bytes) => bytes.fill(hex, at, at + hex.length / 2, 'hex'))
    t.deepEqual([found.format, problemsOf(found)], [format, [...expected]])
    t.is(found.contents === undefined, expected.length > 0)
  }
  const { message } = t.throws(() => inspectDatabase(`${path}x`, `${path}y`, () => 0), {
    code: 'STORAGE',
  })
  t.true(message.startsWith(`${path}x cannot be copied: ENOENT`))
})

test('the backup of a database has its snapshot, the log after its start, and its last digest', (t) => {
  stored(t).inspect(({ contents }) => {
    if (contents === undefined) return t.fail()
    const parts = (changes: object) => [...backupPartsOf({ ...contents, ...changes }, 5)]
    const all = parts({})
    t.is(all.map(({ kind }) => kind).join(), 'about,znodes,znodes,tail,log,log,end')
    t.like(all[0], { origin: { voterIds: [1, 2, 3], time: 5 } })
    t.like(all[4], { entries: [{ zxid: z(8) }] })
    t.deepEqual(all[6], { kind: 'end', end: { zxid: z(9), digest: 9 } })
    t.like(parts({ entries: [] }).at(-1), { end: { digest: 77 } })
    t.like(parts({ entries: [], snapshot: undefined })[1], { end: { digest: 0 } })
    return t.is(parts({ snapshot: undefined }).length, 9)
  })
})
