// The stored rules of a queue's log, and its checkpoints.
import test from 'ava'
import { Random } from '../../../../lib/core/base/random.js'
import { VERSION } from '../../../../lib/recipes/queue/table/commands.js'
import type { Command, StoredCommands } from '../../../../lib/recipes/queue/table/commands.js'
import { JobOrder } from '../../../../lib/recipes/queue/table/job-order.js'
import type { Row } from '../../../../lib/recipes/queue/table/job-records.js'
import { JobTable } from '../../../../lib/recipes/queue/table/job-table.js'
import { Slice } from '../../../../lib/recipes/queue/table/job.js'
import type { Job } from '../../../../lib/recipes/queue/table/job.js'
import type { TableSnapshot } from '../../../../lib/recipes/log/log-table.js'
import { contentsOf } from './contents.js'

const WITH_BYTES = new Set(['put', 'replace', 'complete', 'fail', 'backOff', 'bury', 'move'])
const copied = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T
const put = (
  id: string | null,
  key: string | null = null,
  delayMs = 0,
  priority = 100,
): Command => ['put', 5, id, key, priority, delayMs]
const take = (count = 9, owner = 'ann'): Command => ['take', owner, count, [1, 99]]

function storedOf(commands: readonly Command[]): StoredCommands {
  const bytes = commands.reduce(
    (sum, [kind, first]) => sum + (WITH_BYTES.has(kind) ? Number(first) : 0),
    0,
  )
  return copied([[VERSION, bytes], ...commands])
}

/** The batches have the ids `1`, `2` and so on. */
function start() {
  const table = new JobTable()
  const order = new JobOrder(table)
  const clock = { now: 1_000_000, batches: 0 }
  table.listener = { onChange: (job) => order.update(job), onUnused: () => undefined }
  const apply = (...commands: Command[]) =>
    table.apply(storedOf(commands), clock.now, String(++clock.batches))
  const free = (ending: Job[] = []) => (
    order.advance(clock.now),
    order
      .first(99, ending)
      .map(({ id }) => id)
      .join('')
  )
  return { table, order, clock, apply, free }
}

test('an id is in use until its job ends', (t) => {
  const { apply } = start()
  t.deepEqual(apply(put('a'), put('a'), put(null), put(null)), [1, 0, 2, 3])
  t.deepEqual(apply(take(1), put('a')), [[1], 0])
  t.deepEqual(apply(put('a'), ['bury', 3, 1, '2'], put('a')), [0, true, 4])
  t.deepEqual(apply(['retry', 1, '3'], ['cancel', 'a', false], ['retry', 1, '3'], put('a')), [
    'conflict',
    true,
    true,
    0,
  ])
})

test('an update applies only to its own run', (t) => {
  const { apply } = start()
  apply(put('a'), take())
  apply(['release', 1, '1', null], take())
  t.deepEqual(apply(['update', 0, 1, '1'], ['update', 0, 1, '2']), [false, true])
})

test('a purge removes all jobs with its id', (t) => {
  const { table, apply } = start()
  apply(put('a'), take())
  apply(['bury', 3, 1, '1'], put('a'), take())
  apply(['bury', 3, 2, '2'], put('a'))
  t.deepEqual(apply(['purge', 'a'], ['purge', 'a']), [true, false])
  t.is(table.jobs.size, 0)
})

test('an awaited job is completed only with its result', (t) => {
  const { table, apply } = start()
  apply(put('a'), take())
  t.deepEqual(apply(['await', 'a'], ['complete', 0, 1, '1', '1', null, true]), [1, 'awaited'])
  t.deepEqual(apply(['complete', 0, 1, '1', '1', '{}', true]), [true])
  t.is(table.awaited.size, 1)
})

test('a put beyond its bound is refused, and an empty table starts its numbers again', (t) => {
  const { apply } = start()
  const bounded = (id: string): Command => ['put', 5, id, null, 1, 0, null, 1]
  t.deepEqual(apply(bounded('a'), bounded('a'), bounded('b')), [1, 0, 'full'])
  apply(['cancel', 'a', false])
  t.deepEqual(apply(bounded('b')), [1])
})

test('an adopted job loses an id that is in use', (t) => {
  const { apply, table } = start()
  const job = { id: 'a', priority: 1, createdAt: 1, queuedAt: 1, turn: 1, valueBytes: 0 }
  apply(put('a'), ['adopt', 0, { jobs: [job] }])
  t.deepEqual([table.find('a')?.number, table.jobs.size], [1, 2])
})

test('a take gets only jobs that are waiting, due and the first of their key', (t) => {
  const { apply, clock } = start()
  apply(put('a', 'k'), put('b', 'k'), put('c', null, 10), put('d'))
  t.deepEqual(apply(take(), take()), [[1, 4], []])
  clock.now += 10
  t.deepEqual(apply(take(), ['complete', 0, 1, '2', '1']), [[2, 3], true])
})

test('a pause stops takes, never shortens another, and ends by itself or by resume', (t) => {
  const { apply, clock } = start()
  t.deepEqual(apply(put('a'), take(), ['pause', 20], ['pause', 10])[1], [])
  clock.now += 19
  t.deepEqual(apply(take()), [[]])
  clock.now += 1
  t.deepEqual(apply(take(), put('b'))[0], [1, 2])
  apply(['pause', null], put('c'))
  clock.now += 1e12
  t.deepEqual([apply(take()), apply(['resume'], take())[1]], [[[]], [3]])
})

test('only the present run can end a job, except by a success after a crash', (t) => {
  const { apply, table } = start()
  apply(put('a'), take())
  t.deepEqual(apply(['expire', 1, '1'], ['expire', 1, '1'], take()), [true, false, [1]])
  const late: Command = ['complete', 0, 1, '1', '1']
  t.deepEqual(
    apply(late, ['fail', 0, 1, '1', 0, 0], ['bury', 0, 1, '1'], ['release', 1, '1', null]),
    [false, false, false, false],
  )
  t.like(table.find('a'), { state: 'running', crashes: 1, failures: 0 })
  t.deepEqual(apply(['leave', 'bob'], late, ['leave', 'ann'], late), [true, false, true, true])
  apply(put('b'), take())
  t.deepEqual(apply(['fail', 0, 1, '5', 0, 0], ['complete', 0, 1, 'earlier', '5']), [true, false])
})

test('a run stores its progress and its excuse, and a crash its survival and its verdict', (t) => {
  const { apply, table } = start()
  const survive: Command = ['survive', 1, '1', '1']
  apply(put('a'), take())
  apply(['progress', 1, '1', 'half'], ['excuse', 'ann'])
  t.like(table.find('a')?.run, { progress: 'half', isExcused: true })
  t.deepEqual(apply(['expire', 1, '1'], survive, survive, take()), [true, true, false, [1]])
  apply(['backOff', 0, 1, '3', 10, true])
  t.like(table.find('a')?.crash, { survivals: 1, stage: 'open' })
})

test('a job is removed only in the version and the state in which it was found', (t) => {
  const { apply } = start()
  apply(put('a'), put('b'), take(1))
  t.deepEqual(
    apply(
      ['remove', 1, '1', 'waiting'],
      ['remove', 2, '0', 'waiting'],
      ['remove', 2, '1', 'waiting'],
    ),
    [false, false, true],
  )
})

test('a job keeps its failures and its crashes wherever it moves, until it is replaced', (t) => {
  const { apply, table, clock, free } = start()
  apply(put('a'), put('b'), take(1))
  apply(['fail', 4, 1, '1', 0, 0], take(1))
  apply(['expire', 1, '2'], take(1))
  clock.now += 5
  apply(['release', 1, '3', 0])
  t.like(table.find('a'), { createdAt: 1_000_000, failures: 1, crashes: 1 })
  t.is(free(), 'ba')
  apply(['replace', 7, 'a', null, 100, null, false])
  t.like(table.find('a'), { createdAt: 1_000_000, failures: 0, crashes: 0 })
})

test('a job that is replaced while it runs, runs again with the new value', (t) => {
  const { apply, table } = start()
  apply(put('a', 'k'), put('b', 'k'), take())
  t.deepEqual(
    apply(['replace', 7, 'a', 'other', 100, null, false], ['replace', 7, 'a', null, 1, null, true]),
    ['conflict', 'conflict'],
  )
  t.deepEqual(
    apply(['replace', 7, 'a', null, 1, null, false], ['complete', 0, 1, '1', '1'], take()),
    [1, false, [1]],
  )
  t.is(table.find('a')?.value?.bytes, 7)
})

test('a replaced job keeps its place, and only the delay of its put outlasts a replacement', (t) => {
  const { apply, clock, free } = start()
  const replace = (id: string, ms: number | null): Command => ['replace', 7, id, null, 1, ms, false]
  apply(put('a'), put('b'), put('c', null, 20), put('d'))
  apply(replace('a', 10), replace('b', 10), replace('b', null), replace('c', null))
  t.is(free(), 'bd')
  clock.now += 20
  t.is(free(), 'abdc')
})

test('a cancelled run frees its id at once, and its key when it ends', (t) => {
  const { apply, table } = start()
  apply(put('a', 'k'), take())
  t.deepEqual(apply(['cancel', 'a', false], ['cancel', 'a', true], put('a', 'k'), take()), [
    false,
    true,
    2,
    [],
  ])
  t.deepEqual(apply(['complete', 9, 1, '1', '1'], take(), put('a')), [false, [2], 0])
  t.is(table.completed.size, 0)
})

test('the id of a removed job gives no earlier result', (t) => {
  const { apply, table } = start()
  apply(put('a'), take())
  apply(['complete', 9, 1, '1', '1'], put('a'), ['cancel', 'a', false])
  t.is(table.find('a'), undefined)
})

test('a shorter retry delay shortens a backoff once, and runNow ends it', (t) => {
  const { apply, table, clock } = start()
  const hasten: Command = ['hasten', 1, '2', 60, 40]
  apply(put('a'), take())
  t.deepEqual(apply(['fail', 0, 1, '1', 100, 100], hasten, hasten), [true, true, false])
  t.is(table.find('a')?.dueAt, clock.now + 40)
  t.deepEqual(apply(['runNow', 'a'], ['runNow', 'a'], take()), [true, false, [1]])
})

test('a move applies only to the slice that it has copied', (t) => {
  const { apply } = start()
  apply(put('a'), ['replace', 5, 'a', null, 100, null, false])
  const [former, present]: Command[] = [
    ['move', 5, 1, '1', 0],
    ['move', 5, 1, '1', 5],
  ]
  t.deepEqual(apply(former!, present!, present!), [false, true, false])
})

test('a trim removes the oldest jobs beyond a bound, but no young one', (t) => {
  const { apply, table, clock } = start()
  apply(put('a'), put('b'), put('c'), take())
  for (const number of [2, 1, 3]) {
    apply(['complete', 9, number, '1', '1'])
    clock.now += 10
  }
  t.deepEqual(
    apply(['trim', 'completed', 9, 31, null, 0, null], ['trim', 'completed', 9, 0, null, 2, null]),
    [0, 1],
  )
  t.deepEqual(
    [table.find('b'), apply(['trim', 'completed', 9, 0, 10, null, null])],
    [undefined, [1]],
  )
  t.deepEqual([apply(['trim', 'completed', 9, 0, null, null, 1]), table.segments.size], [[1], 0])
})

test('free jobs go by priority and place, and a delayed one joins at the end when it is due', (t) => {
  const { apply, table, clock, free } = start()
  apply(put('a', null, 10), put('b', 'k'), put('c', 'k', 0, 1), put('d'), put('e', null, 0, 5))
  t.is(free(), 'ebd')
  clock.now += 11
  apply(put('f'), ['take', 'ann', 1, [2, 2]])
  t.deepEqual([free([table.find('b')!]), free()], ['cedaf', 'edaf'])
})

test('retries keep their place, until they would starve the other jobs', (t) => {
  const { apply, clock, free, order, table } = start()
  apply(put('a'), put('b'), put('c'), put('d'), take(2))
  apply(['fail', 0, 1, '1', 0, 0], ['fail', 0, 2, '1', 0, 0])
  order.onStart(table.jobs.get(1)!)
  t.is(free(), 'abcd')
  clock.now += 2000
  t.is(free(), 'cadb')
})

test('a batch of another version, or with an unknown command, is refused', (t) => {
  for (const [stored, message] of [
    ['[[2,0],["resume"]]', /its version is 2, not 1/],
    ['[[1,0],["promote"]]', /no command is named "promote"/],
    ['[[1,4],["put",5,null,null,1,0]]', /bytes that its segment lacks/],
  ] as const)
    t.throws(() => new JobTable().apply(JSON.parse(stored) as StoredCommands, 1, 'a'), { message })
})

function randomCommand(random: Random, table: JobTable): Command {
  const pick = <T>(...values: T[]): T => values[random.integer(values.length)]!
  const [id, key] = [pick('a', 'b', 'c', 'd', 'e'), pick('k', 'l', null, null)]
  const job = pick(undefined, ...table.running, ...table.running, ...table.jobs.values())
  const [number, version] = [job?.number ?? 0, pick(job?.version, job?.version, 'old') ?? '']
  const [run, bytes, ms] = [
    pick(job?.run?.id, job?.run?.id, 'old') ?? '',
    pick(0, 3, 8),
    pick(0, 0, 15),
  ]
  const slice = pick(job?.value, job?.note instanceof Slice ? job.note : undefined)
  return pick<Command>(
    ['put', bytes, pick(id, null), key, pick(1, 2), ms],
    ['put', bytes, id, key, 1, 0, { attempts: 3 }],
    ['replace', bytes, id, key, pick(1, 2), pick(ms, null), pick(true, false)],
    take(pick(1, 3), pick('ann', 'bob')),
    ['take', 'ann', 2, [number, number + 9]],
    ['complete', bytes, number, run, job?.history === 'new' ? 'old' : version],
    ['complete', 0, number, run, 'old', 'a short note'],
    ['fail', bytes, number, run, ms, ms],
    ['expire', number, run],
    ['backOff', bytes, number, run, ms, pick(true, false)],
    pick<Command>(['survive', number, run, version], ['excuse', 'bob']),
    ['bury', bytes, number, run],
    ['release', number, run, pick(ms, null)],
    ['progress', number, run, String(ms)],
    pick<Command>(['leave', 'bob'], ['cancel', id, pick(true, false)], ['runNow', id]),
    pick<Command>(['hasten', number, version, 5, 1], ['retry', number, version]),
    ['remove', number, version, pick('waiting', 'dead', 'completed')],
    pick<Command>(['pause', pick(ms, ms, null)], ['resume'], ['resume']),
    ['trim', pick('dead', 'completed'), 2, ms, pick(50, null), pick(2, null), null],
    ['move', slice?.bytes ?? 0, number, slice?.segment.name ?? '', slice?.start ?? 0],
  )
}

function loaded(snapshot: TableSnapshot, times: Pick<JobTable, 'time' | 'shiftMs'>): JobTable {
  const table = Object.assign(new JobTable(), times)
  const { lastNumber } = snapshot.head as JobTable
  for (const row of snapshot.rows) table.load(copied(row) as Row)
  snapshot.close()
  return Object.assign(table, { lastNumber })
}

/** Returns the rules that the table breaks. */
function faultsOf(table: JobTable, order: JobOrder): string[] {
  const jobs = [...table.jobs.values()]
  const open = jobs.filter(({ state }) => state === 'waiting' || state === 'running')
  const ids = open.flatMap(({ id, run }) => (run?.isCancelled ? [] : (id ?? [])))
  const isFirst = (job: Job) =>
    job.key === undefined || open.find(({ key }) => key === job.key) === job
  const slices = jobs
    .flatMap(({ value, note }) => [value, note])
    .filter((one) => one instanceof Slice)
  const usedOf = (name: string) =>
    slices.reduce((sum, { segment, bytes }) => sum + (segment.name === name ? bytes : 0), 0)
  order.advance(table.time)
  const free = open.filter(
    (job) => job.state === 'waiting' && job.dueAt <= table.time && isFirst(job),
  )
  const offered = order.first(Infinity, [])
  return Object.entries({
    'ids are unique': new Set(ids).size === ids.length,
    'only the first job of a key runs': [...table.running].every(isFirst),
    'each slice has its segment': slices.every(
      ({ segment }) => table.segments.get(segment.name) === segment,
    ),
    'each segment is used': [...table.segments.values()].every(
      ({ name, usedBytes }) => usedBytes > 0 && usedBytes === usedOf(name),
    ),
    'the free jobs are offered':
      offered.length === free.length && free.every((job) => offered.includes(job)),
  }).flatMap(([rule, holds]) => (holds ? [] : rule))
}

test('a checkpoint that is written beside later batches loads as the table was', (t) => {
  const effects = new Set<string>()
  for (let seed = 1; seed <= Number(process.env['VIVARIUM_TEST_SEEDS'] ?? 10); seed++) {
    const random = new Random(seed)
    const { table, order } = start()
    let [wall, batches] = [1_000_000, 0]
    for (let round = 0; round < 15; round++) {
      const [snapshot, times] = [table.snapshot(), { time: table.time, shiftMs: table.shiftMs }]
      const later = Array.from({ length: 8 }, () => {
        const commands = Array.from({ length: 3 }, () => randomCommand(random, table))
        const batch = [
          storedOf(commands),
          (wall += random.range(-3, 12)),
          String(++batches),
        ] as const
        const results = table.apply(...batch)
        for (const [at, [kind]] of commands.entries()) if (results[at]) effects.add(kind)
        return { batch, results }
      })
      const other = loaded(snapshot, times)
      const replayed = JSON.stringify([
        later.map(({ batch }) => other.apply(...batch)),
        contentsOf(other),
      ])
      t.is(
        replayed,
        JSON.stringify([later.map(({ results }) => results), contentsOf(table)]),
        `seed ${seed}`,
      )
      t.deepEqual(faultsOf(table, order), [], `seed ${seed}`)
    }
  }
  t.true(effects.size >= 18, [...effects].join())
})
