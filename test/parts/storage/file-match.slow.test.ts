/** Which database files, WALs and witnesses belong together (docs/internals/mixed-files.md). */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { createDatabase } from '../../../lib/shell/storage/database-file.js'
import { summaryOf } from '../../../lib/shell/storage/database-summary.js'
import { matchFiles } from '../../../lib/shell/storage/file-match.js'
import { AckedGeneration, isLaterInOpening, lossOf } from '../../../lib/shell/storage/generation.js'
import { inspectDatabase } from '../../../lib/shell/storage/inspect.js'
import { emptyMeta, writeMeta } from '../../../lib/shell/storage/meta-row.js'
import { writePosition } from '../../../lib/shell/storage/position-row.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { checkWal } from '../../../lib/shell/storage/wal-check.js'
import { IDENTITY, opened, sqliteIn, temporaryDirectory } from './support.js'

/** The first generations of two openings. */
const [G, H] = [5 * 2 ** 20, 7 * 2 ** 20]
const META = { id: 'a', incarnation: 2, clean: false, accepted: 2, current: 2, damage: '' }
const POSITION = { base: 0, last: 5, snapshot: 0, generation: G + 3, decided: 4 }
type State = Partial<typeof META & typeof POSITION>

function rowOf(state: State) {
  const { id, incarnation, clean, accepted, current, damage } = { ...META, ...state }
  const meta = { ...emptyMeta('c', id), acceptedEpoch: accepted, currentEpoch: current }
  return { ...IDENTITY, meta, incarnation, clean, damage: damage || undefined }
}

/** `arrange` writes a file, a WAL whose commits change only the rows they name, and a witness. */
function files(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db')
  createDatabase(path, rowOf({}))
  const empty = readFileSync(path)
  const arrange = (alone: State, commits: State[], witness?: number): void => {
    for (const suffix of ['-wal', '.witness']) rmSync(path + suffix, { force: true })
    writeFileSync(path, empty)
    const database = connect(path)
    database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = OFF')
    writeMeta(database, rowOf(alone))
    writePosition(database, { ...POSITION, ...alone })
    database.pragma('wal_checkpoint(TRUNCATE)')
    for (const commit of commits) {
      const names = Object.keys(commit)
      if (names.some((name) => name in META)) writeMeta(database, rowOf({ ...alone, ...commit }))
      if (names.some((name) => name in POSITION))
        writePosition(database, { ...POSITION, ...alone, ...commit })
    }
    const [file, wal] = [readFileSync(path), readFileSync(`${path}-wal`)]
    database.close()
    writeFileSync(path, file)
    if (wal.length > 0) writeFileSync(`${path}-wal`, wal)
    if (witness === undefined) return
    const acked = new AckedGeneration(path)
    acked.write(witness)
    acked.close()
  }
  return { dir, path, arrange }
}

const WAL = 'it and its WAL are from different moments'
const WITNESS = 'it and its witness are from different moments'
const NEXT = { last: 6, generation: G + 4 }

test('files are refused exactly if no crash can leave them, unless the WAL is only stale', (t) => {
  const { path, arrange } = files(t)
  const rows: [alone: State, commits: State[], witness: number | undefined, expected: string][] = [
    [{}, [NEXT], undefined, 'fit'],
    [{}, [NEXT], G + 1, 'fit'],
    [{}, [NEXT], G + 4, 'fit'],
    [{}, [NEXT], G + 5, WITNESS],
    [{}, [NEXT], G - 9, WITNESS],
    [{}, [NEXT], H, 'fit'],
    [{}, [], G + 4, 'fit'],
    [{ clean: true }, [], G + 4, WITNESS],
    [{}, [{ last: 6 }], G + 3, WAL],
    [{}, [{ last: 4 }, { last: 5 }, { last: 6 }], G + 3, 'fit'],
    [{}, [{ last: 6, generation: 0 }], G + 9, 'fit'],
    [{}, [{ incarnation: 3, generation: H }], H, 'fit'],
    [{}, [{ incarnation: 3, generation: G }], G + 3, WAL],
    [{}, [{ generation: G }], G + 3, 'stale'],
    [{}, [{ accepted: 3 }], G + 3, 'undated'],
    [{}, [{ id: 'b' }], G + 3, WAL],
    [{}, [{ incarnation: 1 }], G + 3, 'stale'],
    [{}, [{ incarnation: 1 }], G + 2, 'stale'],
    [{}, [{ incarnation: 1 }], G + 1, WAL],
    [{}, [{ incarnation: 1 }], undefined, WAL],
    [{}, [{ incarnation: 1, accepted: 3 }], G + 3, WAL],
    [{}, [{ incarnation: 1, current: 3 }], G + 3, WAL],
    [{}, [{ incarnation: 1, generation: G + 4 }], G + 3, WAL],
    [{ clean: true }, [NEXT], G + 4, WAL],
    [{ clean: true }, [{ clean: false }], undefined, WAL],
    [{ clean: true }, [{ accepted: 3 }], undefined, 'undated'],
  ]
  for (const [alone, commits, witness, expected] of rows) {
    arrange(alone, commits, witness)
    const { mismatch, isWalStale, isWalUndated } = matchFiles(path)
    const found = mismatch ?? (isWalStale ? 'stale' : isWalUndated ? 'undated' : 'fit')
    t.is(found, expected, JSON.stringify([alone, commits, witness]))
  }
  const later = [G + 2, G + 1, G, G - 1].filter((other) => isLaterInOpening(G + 1, other))
  t.deepEqual(later, [G])
})

test('an opening and an inspection agree on files that do not fit, and on a stale WAL', (t) => {
  const { dir, path, arrange } = files(t)
  const rows: [State[], witness: number, damage?: string][] = [
    [[{ id: 'b' }], G + 3, WAL],
    [[{ generation: G + 4 }], G + 5, WITNESS],
    [[], G + 4, 'its WAL is missing'],
    [[{ incarnation: 1 }], G + 3],
  ]
  for (const [commits, witness, damage] of rows) {
    arrange({ last: 0 }, commits, witness)
    const found = inspectDatabase(path, join(dir, '1.lock'), (all) => all, dir)
    t.is(found.checks.find(({ problem }) => problem !== undefined)?.problem, damage)
    if (damage === undefined) t.is(found.meta?.incarnation, 2)
    t.is(opened(sqliteIn(dir)).damage, damage)
    t.is(existsSync(`${path}-wal.stale`), damage === undefined)
  }
})

test('SQLite checks all pages only if the WAL is undated, or missing beside a witness', (t) => {
  const { path, arrange } = files(t)
  arrange({}, [], G + 3)
  const loss = (clean: boolean, hadWal: boolean, isUndated?: boolean) =>
    lossOf(
      { name: path, pragma: () => 'x' } as never,
      rowOf({ clean }),
      POSITION,
      hadWal,
      isUndated,
    )
  t.deepEqual([loss(true, false), loss(false, true)], [undefined, undefined])
  t.is(loss(false, false), 'its WAL is missing, and SQLite reports: x')
  t.is(loss(true, true, true), 'its WAL may be from another moment, and SQLite reports: x')
  writeFileSync(`${path}.witness`, readFileSync(`${path}.witness`, 'latin1').replace(' ', '-'))
  t.is(loss(false, false), 'its WAL is missing', 'a torn witness proves nothing')
})

test('only a complete database that replaces no damaged one has a summary', (t) => {
  const { path, arrange } = files(t)
  const rows: [State, State[], witness: number | undefined, changes?: object][] = [
    [{}, [], G + 4],
    [{ clean: true, last: 0, damage: 'x' }, [], undefined],
    [{ clean: true, last: 0 }, [], undefined, { last: 0 }],
    [{ damage: 'x' }, [], G + 3, {}],
    [{}, [NEXT], G + 5, { last: 6, mismatch: WITNESS }],
  ]
  const summary = { clusterId: 'c', hasVote: false, voterIds: [1, 2, 3], last: 5, decided: 4 }
  for (const [alone, commits, witness, changes] of rows) {
    arrange(alone, commits, witness)
    t.deepEqual(summaryOf(path), changes && { ...summary, mismatch: undefined, ...changes })
  }
  writeFileSync(path, readFileSync(path).fill(1, 18, 20))
  t.is(summaryOf(path), undefined, 'a header that knows of no WAL, beside one')
})

/** A WAL with a frame for each letter: `c` is a commit, and `p` is a page before one. */
function walOf(frames: string, pageBytes = 512, magic = 0x377f0683): Buffer {
  const words = (...all: number[]) =>
    Buffer.from(all.map((word) => word.toString(16).padStart(8, '0')).join(''), 'hex')
  let [first, second] = [0, 0]
  const sum = (bytes: Buffer): Buffer => {
    for (let at = 0; at < bytes.length; at += 8) {
      first = (first + bytes.readUInt32BE(at) + second) >>> 0
      second = (second + bytes.readUInt32BE(at + 4) + first) >>> 0
    }
    return words(first, second)
  }
  const header = words(magic, 3_007_000, pageBytes, 0, 11, 12)
  const parts = [header, sum(header)]
  for (const kind of frames) {
    const [head, page] = [words(1, kind === 'c' ? 1 : 0), Buffer.alloc(pageBytes, kind)]
    parts.push(head, words(11, 12), sum(Buffer.concat([head, page])), page)
  }
  return Buffer.concat(parts)
}

test('a WAL is damaged if frames follow a bad header, or two commits a bad frame', (t) => {
  const path = join(temporaryDirectory(t), 'wal')
  const flipped = (at: number, wal = walOf('cpcc')) => wal.fill(~wal.readUInt8(at), at, at + 1)
  const frame = (index: number, offset: number): number => 32 + 536 * index + offset
  const header = 'the header of its WAL is damaged'
  const second = 'frame 1 of its WAL is damaged, and commits follow it'
  const rows: [Buffer, frames: number, damage?: string][] = [
    [walOf('cpcp'), 3],
    [walOf('c', 65_536), 1],
    [walOf('cc').subarray(0, -1), 1],
    [walOf('c').subarray(0, 31), 0],
    [walOf('c', 504), 0, header],
    [walOf('c', 65_544), 0, header],
    [walOf('c', 512, 0x377f0684), 0, header],
    [flipped(24), 0, header],
    [flipped(28).subarray(0, 57), 0, header],
    [flipped(28).subarray(0, 56), 0],
    [flipped(frame(1, 8)), 1, second],
    [flipped(frame(1, 12)), 1, second],
    [flipped(frame(1, 16)), 1, second],
    [flipped(frame(1, 20)), 1, second],
    [flipped(frame(3, 30)), 3],
    // The last commit has the salts of an earlier WAL.
    [flipped(frame(3, 8), flipped(frame(1, 30))), 1],
  ]
  for (const [index, [wal, frames, damage]] of rows.entries()) {
    writeFileSync(path, wal)
    t.deepEqual(checkWal(path), { frames, damage }, `row ${index}`)
  }
})
