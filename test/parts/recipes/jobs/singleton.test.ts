// `singleton`: a job that runs in exactly one process at a time.
import test from 'ava'
import { singleton } from '../../../../lib/recipes/index.js'
import { singletonOnce } from '../singleton-once.js'
import { codeOf, reasonOf, scene } from '../support.js'

/** A job that ends when its signal is aborted. */
function untilTold(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve())
  })
}

test('the job runs in one process, and in another one when that process dies', async (t) => {
  const { world, sessions } = await scene(t)
  const runs: { process: number; token: number }[] = []
  for (const [index, session] of sessions.entries()) {
    singleton(session, 'job', (signal, { token }) => {
      runs.push({ process: index + 1, token })
      return untilTold(signal)
    }).catch(() => undefined)
  }
  await world.until(() => runs.length === 1)
  await world.advance(2000)
  t.is(runs.length, 1)
  await world.kill(runs[0]?.process ?? 0)
  await world.until(() => runs.length === 2)
  t.not(runs[1]?.process, runs[0]?.process)
  t.true((runs[1]?.token ?? 0) > (runs[0]?.token ?? 0))
})

test('a process that loses its lease ends the job, and runs it again when it is the owner', async (t) => {
  const { world, sessions } = await scene(t)
  const log: string[] = []
  for (const [index, session] of sessions.slice(0, 2).entries()) {
    singleton(session, 'job', async (signal) => {
      log.push(`${index + 1} begins`)
      await untilTold(signal)
      log.push(`${index + 1} ends`)
    }).catch(() => undefined)
    await world.until(() => log.length === 1)
  }
  // Without a quorum no session can be ended. So all sessions continue, and the znode of the
  // process that lost ownership is deleted.
  await world.partition([1], [2], [3])
  await world.until(() => log.length === 2)
  await world.heal()
  await world.until(() => log.length === 3)
  t.deepEqual(log, ['1 begins', '1 ends', '2 begins'])
  await sessions[1].close()
  await world.until(() => log.length === 5)
  t.deepEqual(log.slice(3), ['2 ends', '1 begins'])
})

test('a job that returns keeps its owner, and does not start elsewhere', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  let runs = 0
  for (const session of sessions) void singleton(session, 'job', () => (runs += 1))
  await world.advance(5000)
  t.is(runs, 1)
})

test('a job that throws is reported, and starts again after a growing delay or elsewhere', async (t) => {
  const { world, sessions } = await scene(t)
  const [failure, errors] = [new Error('of the job'), [] as unknown[]]
  const onError = (error: unknown): void => void errors.push(error)
  const stop = new AbortController()
  const failing = reasonOf(
    singleton(sessions[0], 'job', () => Promise.reject(failure), { onError, signal: stop.signal }),
  )
  await world.advance(5000)
  t.deepEqual(errors, [failure, failure, failure])
  let runs = 0
  void singleton(sessions[1], 'job', () => (runs += 1))
  await world.advance(500)
  t.is(runs, 1)
  stop.abort('stop')
  t.is(await failing, 'stop')
})

test('an abort ends a singleton when the job has ended, or at once while it waits', async (t) => {
  const { world, sessions } = await scene(t)
  const abort = new AbortController()
  let ended = false
  const running = reasonOf(
    singleton(
      sessions[0],
      'job',
      async (signal) => {
        await untilTold(signal)
        await world.advance(500)
        ended = true
      },
      { signal: abort.signal },
    ),
  )
  await world.advance(100)
  const other = new AbortController()
  const waiting = reasonOf(singleton(sessions[1], 'job', () => 1, { signal: other.signal }))
  await world.advance(100)
  other.abort('other')
  t.is(await waiting, 'other')
  abort.abort('stop')
  t.is(await running, 'stop')
  t.true(ended)
  t.is(await singletonOnce(sessions[2], 'job', () => 'free'), 'free')
})

test('after the end of the session, the call rejects when the job has ended', async (t) => {
  const { world, sessions } = await scene(t)
  let ended = false
  const running = codeOf(
    singleton(sessions[0], 'job', async (signal) => {
      await untilTold(signal)
      ended = true
      throw new Error('any error that a job throws when it is aborted')
    }),
  )
  await world.advance(100)
  await world.expire(sessions[0])
  t.is(await running, 'SESSION_EXPIRED')
  t.true(ended)
})

test('wrong arguments of a singleton are refused', async (t) => {
  const { sessions } = await scene(t)
  t.is(await codeOf(singleton(sessions[0], 'a/b', () => 1)), 'BAD_ARGUMENTS')
  t.is(await codeOf(singleton(sessions[0], '..', () => 1)), 'BAD_ARGUMENTS')
  t.is(await codeOf(singleton(sessions[0], 'a', 1 as never)), 'BAD_ARGUMENTS')
})
