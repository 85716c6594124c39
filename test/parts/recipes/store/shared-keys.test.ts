// When an open key set loads, compacts, throttles its writers and closes.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { op } from '../../../../lib/index.js'
import { StateBudget } from '../../../../lib/recipes/common/budgets.js'
import { Store } from '../../../../lib/recipes/index.js'
import type { KeyCopy } from '../../../../lib/recipes/store/key-copy.js'
import { SharedKeys } from '../../../../lib/recipes/store/shared-keys.js'
import { oneVoter } from '../one-voter.js'
import { override, recordMultis } from '../recorded-multis.js'
import { namesIn, watchesOf } from '../support.js'

const KIB = 1024
const batchOf = (commands: unknown[], fields: object = {}): string =>
  JSON.stringify({ format: 1, session: 0, seen: 0, commands, ...fields })
const setOf = (key: string): unknown[] => ['set', key, 1, 0, 0, 0]
const headOf = (keys: number): string => {
  const items = Array.from({ length: keys }, (_, at) => [`${at}`, 1, 'v', null])
  return JSON.stringify({ format: 1, time: 0, shiftMs: 0, parts: 0, items })
}

async function start(t: ExecutionContext) {
  const voter = await oneVoter(t)
  const { zk } = voter
  const recorded = recordMultis(zk)
  const keysOf = (path: string): SharedKeys => SharedKeys.of(zk, path, 'store')
  const write = async (path: string): Promise<number> => {
    await using store = new Store(zk, path)
    return await store.add('k')
  }
  /** Opens a set with one key, whose copy then claims to be in that state. */
  const prepare = async (path: string, state: Partial<KeyCopy> = {}): Promise<void> => {
    await write(path)
    override(keysOf(path).copy, state)
    recorded.multis.length = 0
  }
  /** The multis since the last call. A compaction has a `lock` and a `checkpoint`. */
  const sent = (): string =>
    recorded.multis
      .splice(0)
      .map(([first]) => {
        const [, set, name] = first!.path.split('/')
        if (first!.kind === 'check') return `checkpoint ${set}`
        return `${name === 'store-compacting' ? 'lock' : 'batch'} ${set}`
      })
      .join(', ')
  return { ...voter, ...recorded, keysOf, write, prepare, sent, budget: StateBudget.of(zk) }
}

test('a write starts the compaction of a long log, and waits only for an overdue one', async (t) => {
  const { world, write, prepare, sent, faults } = await start(t)
  const rows: [Partial<KeyCopy>, string, fault?: string][] = [
    [{ logBytes: 1023 * KIB }, 'batch s'],
    [{ logBytes: 1024 * KIB, isCompacting: true }, 'batch s'],
    [{ isCompacting: false, hasMissedBatches: true }, 'batch s'],
    [{ hasMissedBatches: false }, 'lock s, batch s, checkpoint s'],
    [{ logBytes: 2049 * KIB }, 'lock s, checkpoint s, batch s'],
    [{ logBytes: 2049 * KIB }, 'lock s, batch s', 'NO_AUTH'],
    [{ logBytes: 2049 * KIB }, 'batch s'],
  ]
  for (const [state, expected, fault] of rows) {
    await prepare('/s', state)
    faults.push(fault)
    await write('/s')
    await world.advance(100)
    t.is(sent(), expected)
  }
})

test('a tight state compacts the longest log early, and one large set at a time', async (t) => {
  const { world, keysOf, write, prepare, sent, budget } = await start(t)
  const paths = ['/a', '/b', '/c']
  for (const path of paths) await prepare(path)
  const rows: [isTight: boolean, logsKib: number[], locked: string, compacted: string][] = [
    [false, [200, 0, 0], '', ''],
    [true, [100, 200, 0], '', ''],
    [true, [128, 0, 0], '', 'a'],
    [true, [200, 400, 300], '', 'b'],
    [true, [200, 300, 400], '', 'c'],
    [true, [200, 400, 300], '/b', ''],
    [true, [200, 400, 300], '/c', ''],
    [true, [200, 400, 200], '/c', 'b'],
  ]
  for (const [isTight, logsKib, locked, set] of rows) {
    override(budget, { isTight })
    for (const [at, path] of paths.entries())
      override(keysOf(path).copy, { logBytes: logsKib[at]! * KIB, isCompacting: path === locked })
    await write('/a')
    await world.advance(100)
    t.is(sent(), set ? `batch a, lock ${set}, checkpoint ${set}` : 'batch a', logsKib.join(' '))
  }
})

test('in a crowded state, a result waits until the compaction ends or fails, but at most 1 s', async (t) => {
  const { world, zk, keysOf, write, prepare, budget, faults } = await start(t)
  override(budget, { isTight: true, isCrowded: true })
  const rows: [unlockMs: number, waitMs: number, fault?: string][] = [
    [400, 400],
    [9000, 1000],
    [400, 400, 'NO_AUTH'],
  ]
  for (const [unlockMs, waitMs, fault] of rows) {
    await prepare('/s', { logBytes: 128 * KIB, isCompacting: true })
    const { copy } = keysOf('/s')
    const startedAt = world.now
    faults.splice(0, 2, undefined, fault)
    zk.clock.setTimer(unlockMs, () => (copy.isCompacting = false))
    await write('/s')
    t.is(200 * Math.floor((world.now - startedAt) / 200), waitMs)
    copy.logBytes = 0
  }
})

test('a background compaction waits for space in the heap, and in a tight state', async (t) => {
  const { world, keysOf, prepare, sent, budget } = await start(t)
  await prepare('/locked', { logBytes: 256 * KIB, isCompacting: true })
  await prepare('/large', { logBytes: 256 * KIB })
  await prepare('/small')
  await prepare('/heap')
  override(keysOf('/heap').copy.capacity, { mayCompact: false })
  override(budget, { isTight: true })
  await world.advance(4500)
  t.is(sent(), '')
  await world.advance(2000)
  t.is(sent(), 'lock small, checkpoint small')
  override(budget, { isTight: false })
  await world.advance(1000)
  t.is(sent(), 'lock large, checkpoint large')
})

test('a checkpoint that does not fit leaves none of its parts, and keeps those of the last one', async (t) => {
  const { zk, keysOf, write, faults } = await start(t)
  const compact = async (...codes: (string | undefined)[]): Promise<string[]> => {
    keysOf('/s').copy.logBytes = 4096 * KIB
    faults.push(...codes)
    await write('/s')
    return namesIn(zk, '/s').filter((name) => !name.includes('batch'))
  }
  for (const key of 'ab') await new Store(zk, '/s').set(key, 'x'.repeat(140_000))
  const names = await compact()
  t.is(names.length, 2)
  t.deepEqual(await compact(undefined, undefined, 'QUOTA_EXCEEDED'), names)
  t.false(keysOf('/s').copy.table.keepsRows)
})

test('an imported log of over 100 batches is compacted before its checkpoint moves', async (t) => {
  const { zk, write, sent } = await start(t)
  for (const count of [99, 100]) {
    const path = await zk.create(`/${count}`, '')
    await zk.multi(
      Array.from({ length: count }, (_, at) =>
        op.create(`${path}/store-batch-${1e9 + at}`, batchOf([['add', 'k', 1, 0, 0]])),
      ),
    )
    t.is(await write(path), count + 1)
    t.is(sent().match(/lock/g)!.length > 1, count === 100)
  }
})

test('an empty set keeps its checkpoint, without rewriting it, until the last reply has expired', async (t) => {
  const { world, zk, sent } = await start(t)
  for (const at of '01')
    await zk.createPath(
      `/s/store-batch-000000000${at}`,
      batchOf([['clear', '']], { timeoutMs: 2000 }),
    )
  const store = new Store(zk, '/s')
  await world.advance(7500)
  t.deepEqual([sent(), namesIn(zk, store.path).length], ['lock s, checkpoint s', 1])
  await world.advance(5000)
  t.deepEqual([sent(), namesIn(zk, '/s'), watchesOf(zk)], ['batch s, lock s, checkpoint s', [], 0])
})

test("a set with keys asks for the leader's time if its clock is 2 s ahead, or has stepped back 1 s", async (t) => {
  const { world, zk, keysOf, sent } = await start(t)
  const append = (path: string): Promise<unknown> =>
    zk.create(`${path}/store-batch-`, batchOf(path === '/empty' ? [] : [setOf('k')]), {
      sequential: true,
    })
  const aheadMs = { '/ahead': 2000, '/near': 900, '/quiet': 2000, '/empty': 2000 }
  for (const [path, ms] of Object.entries(aheadMs)) {
    await append(await zk.create(path, ''))
    keysOf(path).copy.aheadMs = ms
    override(keysOf(path).copy.capacity, { mayCompact: false })
  }
  await world.advance(1300)
  t.is(sent(), '')
  await Promise.all(['/ahead', '/near', '/empty'].map(append))
  await world.advance(2000)
  t.is(sent(), 'batch ahead')
  t.true(Math.abs(keysOf('/ahead').copy.aheadMs) < 100)
  for (const [stepMs, expected] of [
    [990, ''],
    [1010, 'batch ahead, batch near, batch quiet'],
  ] as const) {
    const wall = zk.clock.wall.bind(zk.clock)
    override(zk.clock, { wall: () => wall() - stepMs })
    await world.advance(1000)
    t.is(sent(), expected)
  }
})

test('too many open sets close the oldest small ones, which remember their clock and warnings', async (t) => {
  const { zk, keysOf, prepare } = await start(t)
  const paths = ['/large', '/heard', '/old', '/new']
  for (const path of paths) await prepare(path, { aheadMs: 7 })
  const sets = paths.map(keysOf)
  sets[0]!.copy.logBytes = 256 * KIB
  sets[1]!.copy.listeners.add(() => undefined)
  sets[2]!.copy.capacity.warned.ofLimit = true
  // No await follows, so no set counts in the heap's global budget.
  zk.scope.core.localState.heapBytes = 3 * 64 * KIB
  keysOf('/newest')
  zk.scope.core.localState.heapBytes = Infinity
  t.deepEqual(
    sets.map(({ isOpen }) => isOpen),
    [true, true, false, true],
  )
  t.is(sets[2]!.copy.table.rows.size, 0)
  const { copy, writes } = keysOf('/old')
  t.deepEqual([copy.aheadMs, copy.capacity.warned.ofLimit, writes.last?.position], [7, true, 0])
})

test('many keys load in slices, unless a listener, an earlier batch or a synchronous read needs them', async (t) => {
  const { world, zk, keysOf } = await start(t)
  const rows: [(copy: KeyCopy) => unknown, keys: number, isEarly?: true][] = [
    [() => undefined, 1000],
    [(copy) => copy.listeners.add(() => undefined), 2001],
    [(copy) => copy.expect('id'), 2001, true],
    [(copy) => copy.read(), 2001],
  ]
  for (const [at, [need, keys, isEarly]] of rows.entries()) {
    await zk.createPath(`/${at}/store-keys-0`, headOf(2001))
    const store = new Store(zk, `/${at}`, { consistency: 'local' })
    const { copy, reads } = keysOf(store.path)
    if (isEarly) need(copy)
    const loading = copy.load()
    if (!isEarly) need(copy)
    t.is(copy.load(), at === 0 ? loading : undefined)
    t.deepEqual([copy.table.rows.size, copy.isCurrent], [keys, at > 0])
    const reading = store.read(undefined, () => store.size)
    t.is(reads.isBusy, at === 0)
    await world.advance(50)
    t.deepEqual([await reading, reads.isBusy], [2001, false])
  }
})

test('a load takes in later batches, restarts after other changes, and ends after its second restart', async (t) => {
  const { world, zk, keysOf } = await start(t)
  await zk.createPath('/s/store-keys-0', headOf(4001))
  const { copy } = keysOf('/s')
  const turns: (() => void)[] = []
  override(zk.clock, { afterTurn: (run) => void turns.push(run) })
  void copy.load()
  const rows: [name: string, data: string, restarts: boolean, isCurrent: boolean][] = [
    ['batch-0000000002', batchOf([setOf('a')]), false, false],
    ['batch-0000000003', batchOf([setOf('b')]), false, false],
    ['batch-0000000001', batchOf([setOf('c')]), true, false],
    ['keys-2', headOf(4001), true, false],
    ['batch-0000000004', batchOf([setOf('d')]), false, true],
  ]
  for (const [name, data, ...expected] of rows) {
    const { table } = copy
    await zk.create(`/s/store-${name}`, data)
    for (const run of turns.splice(0)) run()
    await world.advance(1)
    t.deepEqual([copy.table !== table, copy.isCurrent], expected, name)
  }
  t.is(copy.table.rows.size, 4003)
})

test('the timeout of a call begins when the keys are loaded', async (t) => {
  const { world, zk, prepare } = await start(t)
  const loading = new Promise<void>((resolve) => zk.clock.setTimer(500, resolve))
  const startedAt = world.now
  await prepare('/s', { loadLocally: () => loading })
  const store = new Store(zk, '/s', { timeout: 200 })
  t.is(await store.update('k', () => 5), 5)
  await t.throwsAsync(
    store.update('k', () => new Promise(() => undefined)),
    { any: true, name: 'TimeoutError' },
  )
  t.is(Math.round((world.now - startedAt) / 100), 7)
})

test('a copy applies batches and compactions without a reload, on a replica and a client', async (t) => {
  const { world, other, machine, write } = await start(t)
  await write('/s')
  const sessions = [other, await machine.connect()]
  const stores = await Promise.all(sessions.map((session) => new Store(session, '/s').ready()))
  const copies = sessions.map((session) => SharedKeys.of(session, '/s', 'store').copy)
  const tables = copies.map((copy) => copy.read())
  // A client reloads if a compaction deletes a batch before the client has read it.
  await stores[1]!.add('k')
  await world.advance(7000)
  for (const { logBytes, isCompacting, base, position } of copies)
    t.deepEqual([logBytes, isCompacting, base], [0, false, position])
  await write('/s')
  await world.advance(500)
  const bytes = other.existsSync(
    `/s/${namesIn(other, '/s').find((name) => name.includes('batch'))}`,
  )!.dataLength
  for (const [at, copy] of copies.entries())
    t.deepEqual(
      [copy.table === tables[at], copy.logBytes, stores[at]!.get('k')],
      [true, bytes + 640, 3],
    )
})
