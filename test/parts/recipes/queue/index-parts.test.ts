// The timers and orders inside a consumer's index, each by itself.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Random } from '../../../../lib/core/base/random.js'
import type { Coordinator } from '../../../../lib/index.js'
import { ContentionBackoff } from '../../../../lib/recipes/old-queue/index/contention-backoff.js'
import { DueTimer } from '../../../../lib/recipes/queue/schedules/due-timer.js'
import { idleMsOf } from '../../../../lib/recipes/old-queue/index/folder-watcher.js'
import { FreeItems } from '../../../../lib/recipes/old-queue/index/free-items.js'
import type { IndexEntry, Retry } from '../../../../lib/recipes/old-queue/index/index-entry.js'
import { MarkerIndex } from '../../../../lib/recipes/old-queue/index/markers.js'
import { MissedFailures } from '../../../../lib/recipes/old-queue/index/missed-failures.js'
import { ItemRecords } from '../../../../lib/recipes/old-queue/index/item-records.js'
import { RetryScheduler } from '../../../../lib/recipes/old-queue/index/retry-scheduler.js'
import { VirtualClock } from '../../session/virtual-clock.js'
import { oneVoter } from './small-state.js'

function entryOf(name: string, order = 0, rank = 2): IndexEntry {
  const unset = { id: undefined, key: undefined, retry: undefined, repeat: undefined }
  return { name, rank, order, slot: -1, claims: 0, waitsSince: 0, ...unset }
}

function failed(name: string, order = 0, rank = 2): IndexEntry {
  return { ...entryOf(name, order, rank), retry: {} as Retry }
}

test('a due timer fires once, at the earliest time, and within 30 s', (t) => {
  for (const [expectedMs, ...delaysMs] of [
    [100, 100, 200],
    [100, 200, 100],
    [100, 100, 99],
    [0, -5],
    [30_000, 50_000],
  ]) {
    const clock = new VirtualClock()
    const start = clock.wall()
    const fired: number[] = []
    const timer = new DueTimer(clock, () => fired.push(clock.wall() - start))
    for (const ms of delaysMs) timer.fireBy(start + ms)
    clock.advance(60_000)
    timer.fireBy(start)
    t.is(clock.timers, 1)
    timer.cancel()
    t.deepEqual([fired, clock.timers], [[expectedMs], 0])
  }
})

test('only a correction moves the time of a due timer back', (t) => {
  const clock = new VirtualClock()
  const timer = new DueTimer(clock, () => undefined)
  timer.correct(500)
  timer.advance(400)
  t.is(timer.now, 500)
  timer.advance(600)
  clock.offset -= 50
  t.is(timer.now, 600)
  clock.offset += 80
  t.is(timer.now, 630)
})

test('a client waits for its lost attempt, plus a random time whose bound doubles', (t) => {
  const [clock, random] = [new VirtualClock(), new Random(5)]
  const ends: number[] = []
  const backoff = new ContentionBackoff({ clock, id: 5 } as never, () => ends.push(clock.mono()))
  for (const [at, boundMs] of [4, 8, 16, 32, 64, 128, 256, 500, 500].entries()) {
    const start = clock.mono()
    backoff.report(false, start - 100 * at)
    backoff.begin()
    backoff.begin()
    clock.advance(2000)
    t.deepEqual(ends.splice(0), [
      start + Math.min(100 * at, 500) + Math.ceil(random.next() * boundMs),
    ])
  }
  backoff.begin()
  backoff.report(false, 0)
  t.deepEqual([backoff.isNeeded, clock.timers], [true, 1])
  backoff.report(true, 0)
  t.deepEqual([backoff.isNeeded, clock.timers], [false, 0])
})

test('an unused index stays for 10 ms per item, between 5 s and 10 minutes', (t) => {
  t.deepEqual([0, 700, 100_000].map(idleMsOf), [5000, 7000, 600_000])
})

/** Adds the entries, starts a repeat of priority 1, and lets time pass. */
function freeAfter(ms: number, entries: IndexEntry[], repeats = 9): FreeItems {
  const clock = new VirtualClock()
  const free = new FreeItems(clock, ({ name }) => name !== 'replaced')
  for (const entry of entries) free.add(entry)
  for (let left = repeats; left > 0; left--) free.onRun(failed('earlier'))
  clock.advance(ms)
  return free
}

function orderOf(free: FreeItems, isBatch = false): string {
  const taken: IndexEntry[] = []
  while (free.size > 0) {
    const entry = free.next(isBatch ? taken.at(-1) : undefined)!
    free.delete(entry)
    if (!isBatch) free.onRun(entry)
    taken.push(entry)
  }
  return taken.map(({ name }) => name).join(' ')
}

test('free items come by rank and age, and after two seconds alternate with repeats', (t) => {
  const entries = (): IndexEntry[] => [
    failed('Z', 0, 4),
    failed('B', 2),
    failed('A', 1),
    entryOf('d', 0, 3),
    entryOf('c', 3),
    entryOf('urgent', 9, 1),
    entryOf('z', 1, 4),
  ]
  t.is(orderOf(freeAfter(1999, entries().reverse())), 'urgent A B c d Z z')
  for (const isBatch of [false, true]) {
    t.is(orderOf(freeAfter(1999, entries()), isBatch), 'urgent A B c d Z z')
    t.is(orderOf(freeAfter(2000, entries()), isBatch), 'urgent c B d A Z z')
  }
  t.is(orderOf(freeAfter(2000, [entryOf('a'), failed('Urgent', 1, 0)])), 'Urgent a')
  t.is(orderOf(freeAfter(2000, [entryOf('a', 2), failed('replaced', 1)])), 'replaced a')
})

test('an item starves until two first attempts have made up for each repeat', (t) => {
  for (const [repeats, needed] of [
    [1, 2],
    [3, 6],
    [600, 1000],
  ] as const) {
    const waiting = entryOf('waiting')
    const free = freeAfter(2000, [waiting], repeats)
    let runs = 0
    for (; runs < 2000 && free.isStarving(waiting); runs++) free.onRun(entryOf('first'))
    t.is(runs, needed)
  }
})

test('a new item starves only if it hides a starving one of its priority', (t) => {
  const inherits = (head: IndexEntry, order: number): boolean => {
    const [free, entry] = [freeAfter(2000, [head]), entryOf('new', order)]
    free.add(entry)
    return free.isStarving(entry)
  }
  t.deepEqual(
    [inherits(entryOf('a', 5), 4), inherits(entryOf('a', 5), 6), inherits(entryOf('a', 5, 4), 4)],
    [true, false, false],
  )
})

test('a free item that turns out to have failed is still free only once', (t) => {
  const entry = entryOf('a')
  const free = freeAfter(0, [entry])
  entry.retry = {} as Retry
  free.add(entry)
  free.add(entry)
  t.is(orderOf(free), 'a')
})

/** The session has ended, so the scheduler registers nothing. */
function retriesOf(t: ExecutionContext, delayMs: number, rivals: number) {
  const clock = new VirtualClock()
  const session = { clock, endReason: new Error('ended'), local: { existsSync: () => ({}) } }
  const events: string[] = []
  const retries = new RetryScheduler(session as never, '/q', {
    overrides: new Map([
      ['outdated', ['outdated@9-5']],
      ['overridden', ['overridden@1-5']],
    ]),
    showsFailure: () => true,
    isOutdated: ([name]) => name === 'outdated@9-5',
    onDue: ({ name }) => events.push(name),
    onShorter: () => events.push('shorter'),
  })
  const leave = retries.addConsumer(delayMs)
  for (let at = 0; at < rivals; at++) retries.onRegistration(`delay-0-${at}-1`, true)
  const stat = (version: number) => ({ czxid: 1, ctime: 0, mtime: clock.wall(), version })
  const fail = (name: string, ownVersion = 1, version = 1): IndexEntry => {
    const entry = entryOf(name)
    if (ownVersion > 0) retries.onOwnFailure(entry, ownVersion, delayMs, () => t.fail())
    retries.onStat(entry, stat(version))
    return entry
  }
  const waitMsOf = (entry: IndexEntry): number =>
    retries.holdsBack(entry) ? entry.retry!.waitMs : 0
  return { clock, retries, events, leave, stat, fail, waitMsOf }
}

test('after its own failure a session gives each rival a head start of a tenth', (t) => {
  const rows = [
    // The delay, the rivals, the version of the own failure, the present version, and the wait.
    [1000, 0, 1, 1, 1000],
    [1000, 1, 1, 1, 1100],
    [50, 1, 1, 1, 60],
    [9000, 1, 1, 1, 9250],
    [1000, 2, 0, 1, 1000],
    [1000, 1, 1, 2, 2000],
    [1000, 2, 1, 2, 2200],
  ] as const
  for (const [delayMs, rivals, ownVersion, version, expectedMs] of rows) {
    const { fail, waitMsOf } = retriesOf(t, delayMs, rivals)
    t.is(waitMsOf(fail('a', ownVersion, version)), expectedMs)
  }
})

test('a session that has failed with three items in a row waits for one more delay', (t) => {
  for (const [delayMs, usualMs, yieldMs] of [
    [100, 110, 350],
    [1000, 1100, 2000],
    [9000, 9250, 14_000],
  ] as const) {
    const { clock, retries, fail, waitMsOf } = retriesOf(t, delayMs, 1)
    const [entry, own, cancelled, other] = [fail('a'), fail('b'), fail('c'), fail('d')]
    t.is(waitMsOf(entry), usualMs)
    clock.advance(usualMs)
    own.claims = 1
    retries.forget(own, true)
    retries.forget(cancelled, false)
    t.is(waitMsOf(entry), yieldMs)
    retries.forget(other, true)
    t.is(waitMsOf(entry), usualMs + 5000)
    retries.onOwnSuccess()
    const later = fail('e')
    fail('f')
    clock.advance(usualMs)
    t.is(waitMsOf(later), 0)
    fail('g')
    t.is(waitMsOf(later), yieldMs)
    entry.retry!.failedAt = later.retry!.failedAt - 1
    t.is(waitMsOf(entry), 0, 'it has failed before the success')
  }
})

test("another session's failure waits for the greatest delay of all consumers", (t) => {
  const { retries, events, leave, fail, waitMsOf } = retriesOf(t, 100, 0)
  const entries = [fail('own'), fail('other', 0), fail('overridden', 0), fail('outdated', 0)]
  t.deepEqual(entries.map(waitMsOf), [100, 100, 5, 0])
  retries.addConsumer(300)
  t.deepEqual(entries.map(waitMsOf), [100, 300, 5, 0])
  leave()
  retries.onRegistration('unknown', true)
  t.deepEqual(entries.map(waitMsOf), [300, 300, 5, 0])
  retries.onRegistration('delay-500-1-1', true)
  t.deepEqual([waitMsOf(entries[1]!), events], [500, []])
  retries.onRegistration('delay-500-1-1', false)
  t.deepEqual([waitMsOf(entries[1]!), events], [300, ['shorter']])
})

test("retries become due in the order of their times, by the leader's clock", (t) => {
  const { clock, retries, events, stat, fail, waitMsOf } = retriesOf(t, 100, 0)
  const [late, early, last] = [fail('late', 0, 2), fail('early'), fail('last', 0, 3)]
  const [start, failure] = [clock.wall(), stat(1)]
  t.deepEqual([late, early, last].map(waitMsOf), [200, 100, 400])
  t.deepEqual([retries.dueAtOf(early), retries.dueAtOf(entryOf('new'))], [start + 100, undefined])
  clock.advance(100)
  t.deepEqual([events, waitMsOf(early)], [['early'], 0])
  clock.advance(100)
  t.deepEqual(events, ['early', 'late'])
  t.true(retries.isDue(early, failure, start + 100))
  t.false(retries.isDue(early, failure, start + 99))
  t.true(retries.holdsBack(early))
  retries.assertInvariants(3)
  t.throws(() => retries.assertInvariants(2), { message: /each failed item is in the index/ })
  retries.close()
  t.is(clock.timers, 0)
})

test('only the item with the oldest marker of a key is admitted, however they arrive', (t) => {
  for (const order of [
    [1, 2, 3],
    [3, 2, 1],
  ]) {
    const admitted = new Set<string>()
    const markers: MarkerIndex = new MarkerIndex(
      {} as Coordinator,
      '/q',
      (entry) => admitted[markers.admits(entry) ? 'add' : 'delete'](entry.name),
      new Set(),
    )
    const entries = [entryOf('a'), entryOf('b'), entryOf('c')]
    for (const zxid of order) {
      const entry = entries[zxid - 1]!
      markers.link(entry, { idMarker: `id=${zxid},`, keyMarker: `key=k,${zxid}.0,` })
      for (const marker of order[0] === 1 ? [entry.id!, entry.key!] : [entry.key!, entry.id!]) {
        t.false(markers.admits(entry))
        markers.onMarker(marker.name, zxid)
      }
    }
    t.deepEqual(
      entries.map((entry) => markers.successorOf(entry)?.name),
      ['b', undefined, undefined],
    )
    t.deepEqual(
      entries.map((entry) => markers.firstBefore(entry)?.name),
      [undefined, 'a', 'a'],
    )
    for (const entry of entries) {
      t.deepEqual([...admitted], [entry.name])
      markers.unlink({ ...entry, name: 'its former name' })
      for (const marker of [entry.id!, entry.key!]) {
        t.is(marker.entry, entry)
        markers.onMarker(marker.name, undefined)
      }
      markers.unlink(entry)
    }
    t.is(markers.byName.size, 0)
    markers.assertInvariants()
  }
})

test('a client rereads the items that may have failed, and all of them at most once', async (t) => {
  const { zk: session } = await oneVoter(t)
  const [plain, shown, hidden] = [entryOf('plain'), failed('shown'), failed('hidden')]
  const entries = new Map([plain, shown, hidden].map((entry) => [entry.name, entry]))
  const records = new ItemRecords(session, '/q', entries)
  records.onName('retries', 'shown', true)
  const reads: string[] = []
  const reread = async ({ name }: IndexEntry): Promise<void> => void reads.push(name)
  const missed = new MissedFailures({ session, records, reread } as never, entries)
  for (const entry of [plain, shown, { ...shown, claims: 1 }]) {
    missed.onRecordChange(entry)
    missed.readSuspects()
    await missed.afterReread(entry)
  }
  t.deepEqual(reads.splice(0), ['shown'])
  await missed.afterReread(hidden)
  await missed.afterReread(hidden)
  t.deepEqual(reads, ['plain', 'shown', 'hidden'])
  t.deepEqual(
    [1, 2].map((version) => missed.isOutdated(['a@1-0', 'a@2-0'], version)),
    [true, false],
  )
})
