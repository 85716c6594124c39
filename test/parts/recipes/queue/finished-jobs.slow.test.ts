// Once a job has resolved, the later calls of its process see it as finished.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import { simulated } from '../../client/simulated.js'
import { codeOf } from '../support.js'

type Look = (queue: Queue<Coordinator>, item: QueueItem<Coordinator>) => Promise<boolean>

const LOOKS: Record<string, Look> = {
  put: async (queue, { id }) =>
    (await queue.put('next', { id: id!, delay: 3_600_000 })) !== undefined,
  get: async (queue, { id }) => (await queue.get(id!)) === undefined,
}
const JOBS = 60

for (const kind of ['replica', 'second session', 'client']) {
  for (const [name, look] of Object.entries(LOOKS)) {
    if (kind === 'second session' && name !== 'put') continue
    test(`${name} through a ${kind} sees a job as finished right after it has resolved`, async (t) => {
      const { world, client, other } = await simulated(t)
      const session: Coordinator = kind === 'client' ? client : other
      const caller = kind === 'second session' ? await other.replica.openSession() : session
      const queue = new Queue(session, '/jobs')
      const callers = new Queue(caller, '/jobs')
      for (let at = 0; at < JOBS; at++) await queue.put(String(at), { id: String(at) })
      const seen: boolean[] = []
      const stop = new AbortController()
      const job = async (data: Buffer, item: QueueItem<Coordinator>) => {
        // The replacement makes this job's result fail, which must not delay the others.
        const isReplaced = Number(data) % 10 === 0
        if (isReplaced) await queue.put('-1', { id: item.id!, replace: true })
        await new Promise<void>((resolve) => void session.clock.setTimer(Number(data) % 3, resolve))
        if (!isReplaced)
          session.clock.afterTurn(() => void look(callers, item).then((is) => seen.push(is)))
      }
      const ending = codeOf(queue.consume(job, { concurrency: 10, signal: stop.signal }))
      await world.until(() => seen.length === JOBS)
      stop.abort('stopped')
      t.is(await ending, 'stopped')
      t.false(seen.includes(false))
    })
  }
}
