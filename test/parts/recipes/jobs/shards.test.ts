// `shards`: each shard has one owner, the shards are spread evenly, and only as many move as
// necessary.
import test from 'ava'
import { shards } from '../../../../lib/recipes/index.js'
import type { ShardRun } from '../../../../lib/recipes/index.js'
import type { Session } from '../../../../lib/index.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, reasonOf, scene } from '../support.js'

const COUNT = 10

/** Calls `shards`, keeps `owned` up to date, and counts how often a shard was taken. */
function takePart(session: Session, signal?: AbortSignal) {
  const owned = new Map<number, ShardRun>()
  const part = { owned, taken: 0, ended: Promise.resolve<unknown>(undefined) }
  const job = async (ending: AbortSignal, run: ShardRun): Promise<void> => {
    part.taken += 1
    owned.set(run.shard, run)
    await new Promise((resolve) => ending.addEventListener('abort', resolve))
    owned.delete(run.shard)
  }
  part.ended = reasonOf(shards(session, 'orders', COUNT, job, { signal }))
  return part
}

type Part = ReturnType<typeof takePart>

function sizes(parts: readonly Part[]): string {
  return parts.map(({ owned }) => owned.size).join()
}

test('shards are spread evenly, and only as many move as necessary', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions
  const first = takePart(one)
  await world.until(() => sizes([first]) === '10')
  const second = takePart(two)
  await world.until(() => sizes([first, second]) === '5,5')
  const third = takePart(three)
  const all = [first, second, third]
  await world.until(() => sizes(all) === '4,3,3')
  await world.advance(1000)
  t.deepEqual(
    all.map(({ taken }) => taken),
    [10, 5, 3],
  )
  const tokens = new Map([...second.owned].map(([shard, { token }]) => [shard, token]))
  await world.kill(2)
  await world.until(() => sizes([first, third]) === '5,5')
  t.deepEqual([first.taken, third.taken], [11, 5])
  for (const { owned } of [first, third]) {
    for (const [shard, { token }] of owned) t.true(token > (tokens.get(shard) ?? 0))
  }
})

test('a process whose session expired takes part again in the next one', async (t) => {
  const { world, sessions } = await scene(t)
  const parts = sessions.slice(0, 2).map((session) => takePart(session))
  await world.until(() => sizes(parts) === '5,5')
  await world.expire(sessions[0])
  await world.until(() => sizes(parts) === '5,5' && parts[0]?.taken === 10, { timeout: 60_000 })
  t.true([...(parts[0]?.owned.values() ?? [])].every(({ held }) => held))
})

test('an abort ends the jobs, and other processes take over the shards when the jobs have ended', async (t) => {
  const { world, sessions } = await scene(t)
  const abort = new AbortController()
  const [first, second] = [takePart(sessions[0], abort.signal), takePart(sessions[1])]
  await world.until(() => sizes([first, second]) === '5,5')
  abort.abort('enough')
  t.is(await first.ended, 'enough')
  await world.until(() => sizes([first, second]) === '0,10')
  t.is(namesIn(sessions[1], '/shards/orders/members').length, 1)
})

test('a job that throws is reported and restarts, while the other shards go on', async (t) => {
  const { world, sessions } = await scene(t, { size: 1 })
  const [failure, errors, starts] = [new Error('no disk'), [] as unknown[], [] as number[]]
  const onError = (error: unknown): void => void errors.push(error)
  const job = (_: AbortSignal, { shard }: { readonly shard: number }): void => {
    starts.push(shard)
    if (shard === 1) throw failure
  }
  void shards(sessions[0], 'orders', 2, job, { onError })
  await world.advance(5000)
  t.deepEqual(starts, [0, 1, 1, 1])
  t.deepEqual(errors, [failure, failure, failure])
})

test('wrong arguments are refused, and so is another number of shards than in the other processes', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const job = (): undefined => undefined
  for (const args of [
    ['a/b', 1, job],
    ['a', 0, job],
    ['a', 1.5, job],
    ['a', 1, 'job'],
    ['a', 1, job, { resume: true }],
  ]) {
    const attempt = shards(one, ...(args as [string, number, () => undefined]))
    t.is(await codeOf(attempt), 'BAD_ARGUMENTS')
  }
  const part = takePart(one)
  await world.until(() => sizes([part]) === '10')
  const other = await reasonOf(shards(two, 'orders', 12, job))
  t.like(other, { code: 'BAD_ARGUMENTS' })
  t.regex(String(other), /must be 10, as in the other processes, not 12/)
})

test('a process that is refused for its number of shards interrupts no job of the others', async (t) => {
  const { world, sessions } = await scene(t)
  const part = takePart(sessions[0])
  await world.until(() => sizes([part]) === '10')
  t.is(await codeOf(shards(sessions[1], 'orders', 12, () => undefined)), 'BAD_ARGUMENTS')
  await world.advance(1000)
  t.deepEqual([part.owned.size, part.taken], [10, 10])
})

test('a process takes part again if its session expires while it creates the parent of the owners', async (t) => {
  const { world, sessions } = await scene(t)
  const [session] = sessions
  const { patient } = session
  const create = patient.create.bind(patient)
  let expiry: Promise<void> | undefined
  patient.create = (async (...args: Parameters<typeof create>) => {
    if (args[0].includes('/owners')) await (expiry ??= world.expire(session))
    return create(...args)
  }) as typeof create
  const part = takePart(session)
  await world.until(() => sizes([part]) === '10', { timeout: 60_000 })
  t.not(expiry, undefined)
})

for (const resume of [false, true]) {
  for (const laterMs of [0, 20_000]) {
    test(`a second call in a process, ${laterMs} ms after an expiry, does not end the first (resume: ${resume})`, async (t) => {
      const { world, sessions } = await scene(t)
      const session = await sessions[0].replica.openSession({ resume })
      const first = takePart(session)
      await world.until(() => sizes([first]) === '10')
      await world.expire(session)
      await world.advance(laterMs)
      const abort = new AbortController()
      const second = takePart(await sessions[0].replica.openSession(), abort.signal)
      await world.advance(10_000)
      t.is(sizes([first, second]), '5,5')
      abort.abort()
      await world.advance(1000)
      t.is(sizes([first, second]), '10,0')
    })
  }
}

test('the processes take part again after an operator has deleted their znodes', async (t) => {
  const { world, sessions } = await scene(t)
  const parts = sessions.slice(0, 2).map((session) => takePart(session))
  await world.until(() => sizes(parts) === '5,5')
  await sessions[2].sync()
  await sessions[2].deleteRecursive('/shards/orders')
  await world.advance(1000)
  t.is(sizes(parts), '5,5')
})

test('a client takes part in its next session if one expires while it joins again', async (t) => {
  const { world, machine, client, other } = await simulated(t)
  machine.distanceMs = 80
  let owned = 0
  const job = (signal: AbortSignal): void => {
    owned += 1
    signal.addEventListener('abort', () => (owned -= 1))
  }
  const ending = new AbortController()
  const ended = reasonOf(shards(client, 'orders', COUNT, job, { signal: ending.signal }))
  await world.until(() => owned === COUNT)
  await other.sync()
  await other.deleteRecursive('/shards/orders')
  await world.partition([1], [2], [3])
  await world.advance(40_000)
  await world.heal()
  await world.advance(40_000)
  t.is(owned, COUNT)
  ending.abort('enough')
  t.is(await ended, 'enough')
})
