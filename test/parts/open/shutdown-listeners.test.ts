/** Which listeners are called while a shutdown waits for a job. */
import test from 'ava'
import { finishWork } from '../../../lib/app/shutdown/phases.js'
import { services } from './support.js'

const TIMEOUT_MS = 60_000

test('a shutdown calls only those listeners whose longest call still fits', async (t) => {
  const { world, one, two } = await services(t, 'replicas')
  const { clock, jobs } = one.zk
  const calls: number[] = []
  for (const callMs of [1, TIMEOUT_MS]) {
    const listener = (): Promise<void> => {
      calls.push(callMs)
      return new Promise((resolve) => clock.setTimer(callMs, resolve))
    }
    one.topic('t').subscribe(listener)
    one.store('s').onChange(listener)
  }
  const callsAfterEvents = async (): Promise<number[]> => {
    await Promise.all([two.topic('t').publish(1), two.store('s').add('k')])
    await world.advance(TIMEOUT_MS + 1000)
    return calls.splice(0)
  }
  await world.advance(1000)
  t.is((await callsAfterEvents()).length, 4)
  const end = jobs.begin({ name: 'a job' })
  const finished = finishWork({
    servers: () => [],
    jobs: () => [jobs],
    timeoutMs: TIMEOUT_MS,
    drained: new Promise(() => undefined),
    onError: () => t.fail(),
  })
  t.deepEqual(await callsAfterEvents(), [1, 1])
  end()
  t.like(await finished, { isFinished: true })
})
