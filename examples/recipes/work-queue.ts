/**
 * Jobs that are done at least once, also when workers die: node dist/examples/recipes/work-queue.js
 */
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'vivarium'
import { Queue } from 'vivarium/recipes'
import type { QueueItem } from 'vivarium/recipes'
import { Workers, dir, isWorker, number, say } from './workers.js'

const JOBS = 60
const IMPOSSIBLE = '13'

async function work(job: string, { token, signal }: QueueItem): Promise<void> {
  say({ begins: job, token })
  // A process that has lost the job stops, because another process has taken it over.
  await delay(20, undefined, { signal })
  if (job === IMPOSSIBLE) throw new Error('nobody can do it')
  say({ did: job })
}

if (isWorker) {
  const zk = await join({ dir, size: 3, resume: true })
  const queue = new Queue(zk, '/jobs')
  if (number === '0') {
    for (let job = 0; job < JOBS; job += 1) await queue.put(String(job))
  }
  await queue.consume((data, item) => work(String(data), item), {
    attempts: 3,
    retryDelay: 50,
    onError: (error) => say({ failed: String(error) }),
  })
} else {
  await Workers.run(import.meta.url, async (workers) => {
    await workers.until(
      ({ begins }) => begins !== undefined,
      ({ length }) => length >= 15,
    )
    const victim = workers.facts.at(-1)?.worker ?? 0
    console.log(`worker ${victim} is killed in the midst of a job`)
    // The victim cannot be filling the queue: the worker that fills it takes jobs only afterwards.
    await workers.kill(victim)
    const did = await workers.until(
      ({ did }) => did !== undefined,
      (facts) => new Set(facts.map(({ did }) => did)).size === JOBS - 1,
    )
    const tries = await workers.until(
      ({ begins }) => begins === IMPOSSIBLE,
      ({ length }) => length >= 3,
    )
    const shares = [0, 1, 2].map((id) => did.filter(({ worker }) => worker === id).length)
    console.log(`${JOBS - 1} jobs are done, by the workers ${shares.join(', ')}`)
    console.log(`job ${IMPOSSIBLE} was tried ${tries.length} times, and is a dead letter`)
  })
}
