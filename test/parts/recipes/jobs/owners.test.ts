/** What the owner of a job records, what it gives up, and what it warns of. */
import { once } from 'node:events'
import test from 'ava'
import type { Session } from '../../../../lib/index.js'
import { Cron } from '../../../../lib/recipes/jobs/cron.js'
import { usingName } from '../../../../lib/recipes/jobs/duplicate-names.js'
import {
  fetchScheduleState,
  fetchSnapshot,
  requestRun,
} from '../../../../lib/recipes/jobs/schedule-state.js'
import { schedule } from '../../../../lib/recipes/jobs/schedule.js'
import { SettledTimes } from '../../../../lib/recipes/jobs/settled-times.js'
import { shards } from '../../../../lib/recipes/jobs/shards.js'
import type { ShardJob } from '../../../../lib/recipes/jobs/shards.js'
import { singleton } from '../../../../lib/recipes/jobs/singleton.js'
import { oneVoter } from '../one-voter.js'
import { outcomeOf, tick } from '../scripted-session.js'
import { watchesOf } from '../support.js'
import { warningsLike } from '../../../support.js'

const untilAbort = (signal: AbortSignal): Promise<unknown> => once(signal, 'abort')

test('a name in use is refused, unless to a copy of the job in another session', async (t) => {
  const { zk, other } = await oneVoter(t)
  const stopped = { stop: AbortSignal.abort() }
  const cron = new Cron('0 3 * * *', 'UTC')
  const call = { session: zk, path: '/double', job: tick, stop: new AbortController().signal, cron }
  for (const [name, first, second, isRefused] of [
    ['same', {}, {}, true],
    ['copy', {}, { session: other }, false],
    ['times', {}, { session: other, cron: new Cron('0 4 * * *', 'UTC') }, true],
    ['zone', {}, { session: other, cron: new Cron('0 3 * * *', 'CET') }, true],
    ['function', {}, { session: other, job: untilAbort }, true],
    ['bound', { job: tick.bind(null) }, { session: other, job: untilAbort.bind(null) }, true],
    ['old', stopped, {}, false],
    ['new', {}, stopped, false],
  ] as const) {
    const both = usingName({ ...call, ...first }, () => usingName({ ...call, ...second }, tick))
    if (isRefused) await t.throwsAsync(both, { code: 'BAD_ARGUMENTS' }, name)
    else await t.notThrowsAsync(both, name)
    await usingName(call, tick)
  }
})

test('each kind of job refuses its name, until the session of the first job has ended', async (t) => {
  const { world, zk, other } = await oneVoter(t)
  const hang = (): Promise<never> => new Promise(() => undefined)
  const start = (session: Session, expression: string): Promise<unknown>[] => [
    schedule(session, 'a', expression, hang),
    singleton(session, 'a', hang),
    shards(session, 'a', 1, hang),
  ]
  void start(zk, '* * * * * *')
  await world.advance(2000)
  const refusal = { code: 'BAD_ARGUMENTS', message: /has already started \/\w+\/a\./ }
  await Promise.all(start(zk, '* * * * * *').map((call) => t.throwsAsync(call, refusal)))
  await zk.close()
  await Promise.race([...start(other, '0 3 * * *'), world.advance(1000)])
  t.like(await fetchScheduleState(other, '/schedules/a'), { expression: '0 3 * * *' })
})

test.serial(
  'the end of a job gets a warning only if it was neither wanted nor awaited',
  async (t) => {
    const warnings = warningsLike(t, /singleton "silent-/)
    const { world, zk, other } = await oneVoter(t)
    void singleton(zk, 'silent-expired', untilAbort)
    void singleton(zk, 'silent-aborted', untilAbort, { signal: AbortSignal.abort() })
    void singleton(other, 'silent-closed', untilAbort)
    const awaited = t.throwsAsync(singleton(zk, 'silent-awaited', untilAbort), {
      code: 'SESSION_EXPIRED',
      message: /resume: true/,
    })
    await Promise.all([world.expire(zk), awaited])
    await other.close()
    t.regex(
      (await warnings()).join('\n'),
      /^the singleton "silent-expired" has ended: .*expired.*$/,
    )
  },
)

test.serial('a schedule warns of a failed run without `onError`', async (t) => {
  const warnings = warningsLike(t, /doubtful/)
  const { world, machine } = await oneVoter(t)
  const client = await machine.connect()
  void schedule(client, 'doubtful', '0 0 1 7 *', () => Promise.reject(new Error('doubtful')))
  await world.advance(500)
  await requestRun(client, '/schedules/doubtful')
  await world.advance(100)
  t.regex((await warnings()).join('\n'), /^the scheduled run of .*Z has failed: .*doubtful/)
  const { lastRun } = (await fetchScheduleState(client, '/schedules/doubtful'))!
  t.true(lastRun?.byHand)
  t.regex(lastRun!.stack!, /^Error: doubtful\n/)
  await client.close()
})

test('a schedule counts its missed times, skips a run over a minute late, and gives manual runs own times', async (t) => {
  const { world, zk } = await oneVoter(t)
  const due = 3 * 3_600_000
  for (const [name, missed, lateMs, timeZone, times, count] of [
    ['a', 'once', 61_000, 'UTC', [0, 61_001], 2],
    ['b', 'skip', 60_000, 'UTC', [0, 60_001], 2],
    ['c', 'skip', 60_001, 'UTC', [60_001], 3],
    ['d', 'once', 500, 'Asia/Kolkata', [500], undefined],
  ] as const) {
    const [path, expression, ending, runs] = [
      `/schedules/${name}`,
      '0 * * * *',
      new AbortController(),
      [] as number[],
    ]
    await zk.createPath(
      path,
      JSON.stringify({ expression, timeZone, settled: new SettledTimes([[0, 0]]) }),
    )
    Object.assign(zk.clock, { wall: () => due + lateMs })
    void schedule(zk, name, expression, (_, { time }) => runs.push(time.getTime() - due), {
      missed,
      signal: ending.signal,
    })
    await world.advance(100)
    await requestRun(zk, path)
    await requestRun(zk, path)
    t.deepEqual(runs, [...times, times.at(-1)! + 1])
    t.is((await fetchSnapshot(zk, path)).record.lost?.missed, count)
    ending.abort()
  }
})

test('the older process keeps the odd shard, and foreign znodes are no shards', async (t) => {
  const { world, zk, other } = await oneVoter(t)
  const [events, ending] = [[] as string[], new AbortController()]
  const job: ShardJob<Session> = async (signal, run) => {
    events.push(`${run.shard} ${run.held}`)
    await untilAbort(signal)
    events.push(`${run.shard} ${String(signal.reason)}`)
    signal.throwIfAborted()
  }
  const start = (session: Session): Promise<unknown> =>
    outcomeOf(shards(session, 'odd', 3, job, { signal: ending.signal }))
  const calls = [start(zk)]
  await world.until(() => events.length === 3)
  await zk.create('/shards/odd/members/foreign', 'null', { ephemeral: true })
  calls.push(start(other))
  await world.advance(100)
  t.deepEqual(events.splice(0), [
    '0 true',
    '1 true',
    '2 true',
    '2 AbortError: this shard is being reassigned to another process',
    '2 true',
  ])
  for (const name of ['3', '-1', '0.5'])
    await zk.delete(await zk.create(`/shards/odd/owners/${name}`))
  await zk.delete('/shards/odd/owners/0')
  await world.advance(100)
  t.deepEqual(events.slice(1), ['0 true'])
  ending.abort('stop')
  t.deepEqual(await Promise.all(calls), ['stop', 'stop'])
  await zk.setACL('/shards/odd/owners', [{ scheme: 'world', id: 'anyone', perms: 1 }])
  await zk.delete('/shards/odd/members/foreign')
  t.is(await outcomeOf(shards(zk, 'odd', 1, job)), 'NO_AUTH')
  await world.advance(50)
  t.is(watchesOf(zk), 0)
})
