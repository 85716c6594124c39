// The books of a session, each alone: its jobs, its held writes and its queue of requests.
import test from 'ava'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { HeldWrites } from '../../../lib/app/session/requests/held-writes.js'
import { RequestQueue } from '../../../lib/app/session/requests/request-queue.js'
import { tick } from './fake-replica.js'

test('a standby job counts as busy only in a drain, and a pipeline delays no wait for current jobs', async (t) => {
  const jobs = new Jobs(new Jobs())
  const seen: string[] = []
  jobs.begin({ name: 'writes', isPipeline: true })
  const ends = [jobs.begin({ name: 'worker', isStandby: true }), jobs.begin({ name: 'lock' })]
  t.deepEqual(jobs.busyNames, ['writes', 'lock'])
  void jobs.currentEnded().then(() => seen.push('ended'))
  jobs.begin({ name: 'later', onDrain: () => seen.push('drain') })
  for (const owner of [jobs.all, jobs]) owner.drain(Promise.resolve())
  t.deepEqual(jobs.busyNames, ['writes', 'lock', 'later', 'worker'])
  for (const end of ends) {
    end()
    await tick()
    seen.push(`${jobs.all.size} left`)
  }
  t.deepEqual(seen, ['drain', '3 left', 'ended', '2 left'])
})

test('a drain also drains and awaits the jobs that it includes', async (t) => {
  const [jobs, other] = [new Jobs(), new Jobs()]
  const end = other.begin({ name: 'lock' })
  jobs.include(other)
  t.false(other.isShuttingDown)
  jobs.drain(Promise.resolve())
  await tick()
  t.deepEqual(
    [other.isShuttingDown, jobs.names],
    [true, ['the jobs of other sessions of this process']],
  )
  end()
  await tick()
  t.is(jobs.size, 0)
})

test('held writes are sent in the order of their calls, except that a read leaves those of `hold`', (t) => {
  type Step = 'collect' | 'hold'
  // The first write, the second, and what is sent by the second, by a read, and by a request.
  const rows: [Step, Step, string][] = [
    ['collect', 'collect', '1|2|'],
    ['collect', 'hold', '1||2'],
    ['hold', 'collect', '1|2|'],
    ['hold', 'hold', '||12'],
  ]
  for (const [first, second, expected] of rows) {
    const held = new HeldWrites()
    let sent = ''
    held[first](() => void (sent += '1'))
    held[second](() => void (sent += '2'))
    sent += '|'
    t.is(held.isCollecting, second !== 'hold')
    held.submitCollected()
    sent += '|'
    held.submitAll()
    t.is(sent, expected, `${first}, ${second}`)
  }
})

test('a request that overtakes held writes leaves them held, with those that it adds', (t) => {
  const held = new HeldWrites()
  const sent: string[] = []
  held.hold(() => void sent.push('earlier'))
  held.overtake(() => {
    held.submitAll()
    held.hold(() => void sent.push('added'))
  })
  t.is(sent.length, 0)
  held.submitAll()
  t.deepEqual(sent, ['earlier', 'added'])
})

test('the next session gets the requests that resume and may be repeated, with their reads', (t) => {
  const names = (all: readonly object[]) => all.map((one) => Reflect.get(one, 'name')).join()
  for (const [isCertain, removed, reads, kept] of [
    [true, 'plain', 'plain 0,plain 1,plain 2,plain 3', 'write,sync,unsent'],
    [false, 'write,plain', 'plain 0,resuming 0,plain 1,plain 2,plain 3', 'sync,unsent'],
  ] as const) {
    const budget = { bytesInFlight: 0 }
    const queue = new RequestQueue(budget)
    for (const [at, name] of ['write', 'sync', 'plain', 'unsent'].entries()) {
      queue.push({ name, body: { kind: name }, bytes: 1, resumes: name !== 'plain' } as never)
      if (name !== 'unsent') queue.takeNext(Infinity)
      queue.wait({ name: `plain ${at}` } as never)
      queue.wait({ name: `resuming ${at}`, resumes: true } as never)
    }
    const left = queue.restart(isCertain)
    t.deepEqual([left.requests, left.reads, queue.requests].map(names), [removed, reads, kept])
    t.deepEqual([budget.bytesInFlight, queue.takeReads()], [queue.length, []])
    t.is(queue.drain().flatMap((entry) => entry.reads).length, isCertain ? 4 : 3)
  }
})
