// A consumer that computes for longer than its session's timeout.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type { Session } from '../../../../lib/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import type { ConsumeOptions, QueueItem } from '../../../../lib/recipes/index.js'
import { warningsLike } from '../../../support.js'
import { simulated, TIMEOUT_MS } from '../../client/simulated.js'

const JOB_MS = 4 * TIMEOUT_MS

process.removeAllListeners('warning')

/** Gives the first job of the queue one crash. */
async function crashOnce(world: Ensemble, zk: Session): Promise<void> {
  const session = await zk.replica.openSession()
  new Queue(session, '/jobs').consume(() => new Promise(() => undefined)).catch(() => undefined)
  await world.advance(200)
  await world.expire(session)
}

/** `compute` blocks the thread of `session`. */
async function start(t: ExecutionContext, kind: 'replica' | 'client', resume = true) {
  const { world, machine, client, other } = await simulated(t, { resume })
  const session: Coordinator = kind === 'client' ? client : await world.join(3, { resume })
  const compute = async (): Promise<void> => {
    if (kind === 'client') machine.pause()
    else await world.pause(3)
    await world.advance(JOB_MS)
    if (kind === 'client') machine.resume()
    else await world.resume(3)
  }
  await new Queue(other, '/jobs').put('report')
  let runs = 0
  const consume = (
    job: (item: QueueItem<Coordinator>) => Promise<unknown>,
    options: ConsumeOptions = { attempts: 3 },
  ): Promise<unknown> =>
    new Queue(session, '/jobs')
      .consume(async (_, item) => {
        runs += 1
        await job(item)
      }, options)
      .catch((error: unknown) => error)
  /** Resolves with the number of unfinished jobs. */
  const left = async (): Promise<number> => {
    const { waiting, running, delayed } = await new Queue(other, '/jobs').counts()
    return waiting + running + delayed
  }
  return { world, other, session, compute, consume, left, runs: () => runs }
}

for (const kind of ['replica', 'client'] as const) {
  for (const resume of [true, false]) {
    test.serial(
      `a long job counts on a ${kind}, ${resume ? 'with' : 'without'} \`resume\``,
      async (t) => {
        const { world, compute, consume, left, runs } = await start(t, kind, resume)
        const warnings = warningsLike(t, /^a session has expired/)
        void consume(compute, { attempts: 3, concurrency: 2 })
        await world.advance(3 * JOB_MS)
        t.deepEqual([runs(), await left()], [1, 0])
        const [warning, ...more] = await warnings()
        const seconds = Number(
          /for up to ([\d.]+) s\. The option 'sessionTimeout'/.exec(warning!)![1],
        )
        t.true(seconds >= JOB_MS / 1000 && seconds < (JOB_MS + TIMEOUT_MS / 3) / 1000, warning)
        t.deepEqual(more, [])
      },
    )
  }

  for (const concurrency of [1, 2])
    test.serial(
      `with concurrency ${concurrency}, a ${kind} stores a late success before \`consume\` rejects`,
      async (t) => {
        const { world, compute, consume, left } = await start(t, kind, false)
        const ending = consume(compute, { concurrency })
        const leftAtEnd = ending.then(left)
        await world.advance(3 * JOB_MS)
        t.like(await ending, { code: 'SESSION_EXPIRED' })
        t.is(await leftAtEnd, 0)
      },
    )

  test.serial(`a long job keeps its result on a ${kind}`, async (t) => {
    const { other, session, compute } = await start(t, kind)
    let runs = 0
    const job = () => ((runs += 1), compute().then(() => runs))
    const queue = new Queue(other, '/reports')
    await queue.put('', { id: 'a' })
    void new Queue(session, '/reports').withResults().consume(job, { keepCompleted: { count: 1 } })
    t.deepEqual([await queue.result('a'), runs], [1, 1])
  })

  test.serial(
    `a job that has seen its loss on a ${kind} runs again, and its letter says why`,
    async (t) => {
      const { world, other, compute, consume, runs } = await start(t, kind)
      void consume((item) => compute().then(() => item.held), { attempts: 3, deaths: 2 })
      await world.advance(4 * JOB_MS)
      t.is(runs(), 2)
      const [letter] = await new Queue(other, '/jobs').deadLetters()
      t.regex(letter!.error, /^2 sessions have expired while processing this item. In 2 of these/)
    },
  )

  test.serial(
    `a new worker on a ${kind} goes on beside a second attempt that has blocked, and does not bury it`,
    async (t) => {
      const { world, other, compute, consume, left, runs } = await start(t, kind)
      const queue = new Queue(other, '/jobs')
      await crashOnce(world, other)
      const options = { attempts: 3, deaths: 2 }
      void consume(() => compute().then(() => world.advance(3 * JOB_MS)), options)
      await world.advance(2 * JOB_MS)
      await queue.put('later')
      void consume(() => Promise.resolve(), options)
      await world.advance(JOB_MS)
      t.is(runs(), 2)
      await world.advance(2 * JOB_MS)
      t.deepEqual([runs(), await queue.deadLetters(), await left()], [2, [], 0])
    },
  )

  for (const hasSeenLoss of [false, true])
    test.serial(
      `a ${kind} awaits its second attempt that ${hasSeenLoss ? 'gives up' : 'succeeds'} in the next session`,
      async (t) => {
        const { world, other, compute, consume, left, runs } = await start(t, kind)
        const queue = new Queue(other, '/jobs')
        await crashOnce(world, other)
        const job = async (item: QueueItem<Coordinator>): Promise<unknown> => {
          if (runs() > 1) return undefined
          await compute()
          await queue.put('later')
          await world.advance(JOB_MS)
          t.is(runs(), 2)
          return hasSeenLoss && item.held
        }
        void consume(job, { attempts: 3, deaths: 2, concurrency: 2 })
        await world.advance(2 * JOB_MS + 65_000)
        const reasons = (await queue.deadLetters()).map(({ error }) => error.slice(0, 23))
        t.deepEqual(reasons, hasSeenLoss ? ['2 sessions have expired'] : [])
        t.deepEqual([runs(), await left()], [2, 0])
      },
    )
}

test.serial(
  'a new worker does not wait for a second attempt that was lost in an outage',
  async (t) => {
    const { world, machine, client, other } = await simulated(t, { resume: true })
    const queue = new Queue(other, '/jobs')
    await queue.put('suspect')
    await crashOnce(world, other)
    const runs: string[] = []
    const job = (data: Buffer): Promise<void> => (
      runs.push(String(data)),
      String(data) === 'later' ? Promise.resolve() : new Promise(() => undefined)
    )
    const options = { attempts: 3, deaths: 2, onError: () => undefined }
    const work = (): unknown =>
      new Queue(client, '/jobs').consume(job, options).catch(() => undefined)
    work()
    await world.advance(500)
    machine.isolate()
    await world.advance(JOB_MS)
    machine.heal()
    await queue.put('later')
    await world.advance(JOB_MS)
    work()
    await world.advance(JOB_MS)
    t.deepEqual([runs, (await queue.deadLetters()).length], [['suspect', 'later'], 1])
  },
)

test.serial('an expiry without a block does not blame the thread', async (t) => {
  const { world, machine, client } = await simulated(t, { resume: true })
  const warnings = warningsLike(t, /^a session has expired/)
  const session = await world.join(3, { resume: true })
  const ids = [client.id, session.id]
  machine.isolate()
  await world.partition([1, 2], [3])
  await world.advance(JOB_MS)
  machine.heal()
  await world.heal()
  await world.until(() => client.alive && session.alive)
  t.false([client.id, session.id].some((id) => ids.includes(id)))
  t.deepEqual(await warnings(), [])
})

test.serial('a job that stops at its signal runs again', async (t) => {
  const { world, session, consume, left, runs } = await start(t, 'replica')
  void consume(async ({ signal }) => {
    if (runs() > 1) return
    await world.expire(session.current as never)
    await world.until(() => signal.aborted)
  })
  await world.advance(JOB_MS)
  t.is(runs(), 2)
  t.is(await left(), 0)
})

test.serial('a job that gives up in an outage runs again', async (t) => {
  const { world, session, consume, runs } = await start(t, 'replica')
  void consume(async () => {
    if (runs() > 1) return
    await world.partition([1, 2], [3])
    await world.until(() => !session.alive)
  })
  await world.advance(JOB_MS)
  await world.heal()
  await world.advance(JOB_MS)
  t.is(runs(), 2)
})

for (const isFenced of [false, true]) {
  const title = isFenced
    ? 'runs again if it has used its token'
    : 'does not run again in its process'
  test.serial(`a long job leaves the item to another consumer, and ${title}`, async (t) => {
    const { world, other, compute, consume, left, runs } = await start(t, 'client')
    void consume(async (item) => {
      if (isFenced) t.true(item.token > 0)
      if (runs() === 1) await compute()
    })
    await world.until(() => runs() === 1)
    const taken = await new Queue(other, '/jobs').takeLocked()
    await world.advance(2 * JOB_MS)
    t.deepEqual([taken.held, await left()], [true, 1])
    await taken.requeue()
    await world.advance(JOB_MS)
    t.deepEqual([runs(), await left()], [isFenced ? 2 : 1, 0])
  })
}

test.serial(
  'a job that gives up in an outage runs again, also after a harmless block',
  async (t) => {
    const { world, session, consume, runs } = await start(t, 'replica')
    void consume(async () => {
      if (runs() > 1) return
      await world.partition([1, 2], [3])
      await world.blockMainThread(3, 0.7 * session.timeout)
      t.true(session.alive)
      await world.until(() => !session.alive)
    })
    await world.advance(JOB_MS)
    await world.heal()
    await world.advance(JOB_MS)
    t.is(runs(), 2)
  },
)
