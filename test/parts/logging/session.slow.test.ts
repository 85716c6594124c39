// The debug log says what a session, a client and a shutdown wait for.
import test from 'ava'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { finishWork } from '../../../lib/app/shutdown/phases.js'
import { simulated } from '../client/simulated.js'
import { scene } from '../recipes/support.js'
import { logged } from './support.js'

test.serial(
  'a session logs its process, its suspension, its expiry and its resumption',
  async (t) => {
    const lines = logged(t, 'vivarium:session')
    const { world, sessions } = await scene(t)
    const session = await sessions[0].replica.openSession({ resume: true, timeout: 4000 })
    const name = `session ${session.id}`
    await world.partition([1], [2, 3])
    await world.advance(10_000)
    await world.heal()
    await session.sync()
    const text = lines.filter((line) => line.includes(name)).join('\n')
    t.true(text.includes(`is open in process ${process.pid}`))
    t.regex(text, /suspended until it reaches a leader/)
    t.regex(text, /may lose its locks.*resumes in a new session.*is expired/s)
  },
)

test.serial('a drain logs the jobs that it waits for', async (t) => {
  const lines = logged(t, 'vivarium:session')
  const {
    world,
    sessions: [session],
  } = await scene(t)
  const end = session.jobs.begin({ name: 'the lock /a' })
  const draining = session.drain()
  await world.advance(100)
  t.regex(lines.at(-1)!, /waits for the lock \/a$/)
  end()
  await draining
})

test.serial(
  'a client logs a reconnection and a lost answer, without data or password',
  async (t) => {
    const lines = logged(t, 'vivarium:client,vivarium:session')
    const { world, machine, client } = await simulated(t, { auth: 'user:secret' })
    machine.onWrite = () => {
      machine.onWrite = undefined
      machine.cut()
    }
    await t.throwsAsync(client.create('/a', 'secret'), { code: 'OUTCOME_UNKNOWN' })
    await world.until(() => client.state === 'connected')
    const text = lines.join('\n')
    t.regex(text, /lost its connection to .*create \/a: its outcome is unknown.*is connected to/s)
    t.notRegex(text, /secret/)
  },
)

test.serial('a shutdown logs its phases, and the jobs that outlast them', async (t) => {
  const lines = logged(t, 'vivarium:shutdown')
  const jobs = new Jobs()
  jobs.begin({ name: 'the lock /a' })
  await finishWork({
    servers: () => [],
    jobs: () => [jobs],
    timeoutMs: 0,
    drained: Promise.resolve(),
    onError: () => t.fail(),
  })
  t.regex(lines.join('\n'), /not ready.*stops accepting.*waits.*time is up for .*the lock \/a$/s)
})
