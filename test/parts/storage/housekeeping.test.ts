/** When housekeeping deletes rows, moves the WAL into the database, and shrinks the file. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Housekeeping } from '../../../lib/shell/storage/housekeeping.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'

const MIB = 2 ** 20
const NONE = new Map()
const at = (base: number) => ({ base, last: 2000, snapshot: 2, generation: 0, decided: 0 })

/** The log has the zxids 1 to 2000. Snapshots 1 to 3 have two batches each. */
function kept(t: ExecutionContext) {
  const database = connect(':memory:')
  t.teardown(() => void database.close())
  database.exec(`
    CREATE TABLE log (zxid INTEGER PRIMARY KEY);
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) INSERT INTO log SELECT i FROM n;
    CREATE TABLE snapshot AS SELECT zxid AS number FROM log WHERE zxid <= 3;
    CREATE TABLE snapshot_node AS SELECT (number << 32) + zxid - 1 AS id FROM snapshot, log WHERE zxid <= 2`)
  const value = (sql: string) => database.prepare(`SELECT ${sql}`).pluck().get() as number | string
  const made = {
    checkpoints: 0,
    keeper: new Housekeeping(database, (): void => void (made.checkpoints += 1)),
    first: () => value('min(zxid) FROM log'),
    snapshots: () =>
      `${value('group_concat(number) FROM snapshot')} ${value('count(*) FROM snapshot_node')}`,
  }
  return made
}

test('each step deletes 512 trimmed rows, or one part of a snapshot that is not in use', (t) => {
  const { keeper, first, snapshots } = kept(t)
  const states: string[] = []
  while (keeper.step(at(600), new Map([[3, {}]]))) states.push(`${first()} ${snapshots()}`)
  t.deepEqual(states, ['513 1,2,3 6', '601 1,2,3 6', '601 1,2,3 5', '601 1,2,3 4', '601 2,3 4'])
  keeper.deleteSome(at(2000), NONE)
  keeper.reclaimPages(2000, 16, 1)
  t.deepEqual([keeper.step(at(2000), NONE), keeper.hasGarbage, first()], [false, false, 601])
  keeper.addGarbage()
  keeper.deleteSome(at(2000), NONE)
  t.is(`${first()} ${snapshots()}`, '1113 2,3 3')
})

test('under load, appends delete the rows of the last trim, and steps wait 50 times', (t) => {
  const { keeper, first } = kept(t)
  keeper.reclaimPages(100, 15, 1)
  keeper.reclaimPages(100, 16, 0)
  t.is(first(), 1)
  keeper.reclaimPages(100, 16, 1)
  t.is(first(), 17)
  keeper.trimmed(50)
  while (keeper.step(at(100), NONE));
  for (let idle = 1; idle < 50; idle++) t.false(keeper.step(at(100), NONE))
  t.deepEqual([first(), keeper.hasGarbage], [51, true])
  t.deepEqual([keeper.step(at(100), NONE), first()], [true, 101])
})

test('a step does a checkpoint from 2 MiB of WAL on, and a write from 32 MiB on', (t) => {
  const made = kept(t)
  const { keeper } = made
  while (keeper.step(at(0), NONE));
  const after = (bytes: number, steps: boolean): number => {
    keeper.afterWrite(true)
    made.checkpoints = 0
    // Each commit counts three pages more.
    keeper.wrote(bytes - 3 * 4096)
    keeper.afterWrite()
    if (steps) t.is(keeper.step(at(0), NONE), made.checkpoints === 1)
    return made.checkpoints
  }
  t.deepEqual([after(2 * MIB - 1, true), after(2 * MIB, true)], [0, 1])
  t.deepEqual([after(32 * MIB - 1, false), after(32 * MIB, false)], [0, 1])
})

test('an idle file shrinks if 48 MiB and half of it are free, and little must be copied', (t) => {
  const calls = (free: number, used: number, run: (keeper: Housekeeping) => void, code = '') => {
    const made: string[] = []
    const pages = new Map([
      ['PRAGMA page_count', free + used],
      ['PRAGMA freelist_count', free],
    ])
    const rows = { all: () => [], run: () => ({ changes: 0 }) }
    const database = {
      prepare: (sql: string) => ({
        ...rows,
        pluck: () => ({ ...rows, get: () => pages.get(sql) }),
      }),
      pragma(sql: string) {
        if (sql.startsWith('user_version')) made.push(sql)
        return sql === 'page_size' ? MIB : [{}]
      },
      exec(sql: string) {
        made.push(sql)
        if (code) throw Object.assign(new Error(code), { code })
      },
    }
    run(new Housekeeping(database as never, () => void made.push('checkpoint')))
    return made.join()
  }
  const shrunk = 'checkpoint,VACUUM,checkpoint,user_version = 3'
  const step = (keeper: Housekeeping) => void keeper.step(at(0), NONE)
  const start = (keeper: Housekeeping) => keeper.shrink(Infinity)
  t.deepEqual([calls(48, 32, step), calls(47, 1, step), calls(99, 33, step)], [shrunk, '', ''])
  t.deepEqual([calls(60, 60, start), calls(60, 61, start)], [shrunk, ''])
  const inSnapshot = (keeper: Housekeeping) => void keeper.step(at(0), new Map([[3, {}]]))
  const underLoad = (keeper: Housekeeping) => {
    keeper.reclaimPages(0, 16, 0)
    step(keeper)
  }
  t.deepEqual([calls(48, 1, inSnapshot), calls(48, 1, underLoad)], ['', ''])
  for (const code of ['FULL', 'NOMEM', 'CORRUPT', 'IOERR_WRITE', 'IOERR_NOMEM'])
    t.is(calls(48, 1, step, `SQLITE_${code}`), shrunk)
  for (const code of ['SQLITE_IOERR_FSYNC', 'SQLITE_CORRUPT_INDEX'])
    t.throws(() => calls(48, 1, step, code), { code })
})
