/**
 * Small services on `open`. The first argument chooses one, and the variables choose its
 * deployment.
 */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { Keyv } from 'keyv'
import { open } from 'vivarium'
import type { Shared } from 'vivarium'
import { RateLimitStore } from 'vivarium/adapters/express-rate-limit'
import { KeyvStore } from 'vivarium/adapters/keyv'
import { ready } from 'vivarium/cluster'
import { serve } from 'vivarium/gateway'

const [name = '', argument = ''] = process.argv.slice(2)

/** The signal is heard before the line is printed. */
async function sayAndWait(line: string): Promise<void> {
  const signal = once(process, 'SIGUSR2')
  // A listener for a signal does not keep the process running.
  const timer = setInterval(() => undefined, 1000)
  console.log(line)
  await signal
  clearInterval(timer)
}

/** Resolves when each kind of work has run. */
async function startAllWork(shared: Shared): Promise<void> {
  const limit = shared.limit('calls', { limit: 5, interval: 60_000 })
  const [queue, store, topic] = [shared.queue('q'), shared.store('s'), shared.topic('t')]
  const settings = await shared.settings('flags', { initial: 0 })
  const starts: ((run: () => void) => unknown)[] = [
    (run) => queue.work(run),
    (run) => store.onChange(run),
    (run) => topic.subscribe(run),
    (run) => settings.onChange(run),
    (run) => shared.schedule('tick', '* * * * * *', run),
    (run) => shared.singleton('one', run),
    (run) => shared.shards('parts', 3, run),
  ]
  const runs = starts.map((start) => new Promise<void>((resolve) => void start(() => resolve())))
  await store.get('k')
  await queue.put('now')
  await queue.put('later', { delay: 3_600_000 })
  await store.set('k', 1, { ttl: 3_600_000 })
  await topic.publish(1)
  await settings.set(1)
  await limit.consume('k')
  await shared.lock('l', () => undefined)
  await new RateLimitStore(shared, 'hits').increment('k')
  await new Keyv({ store: new KeyvStore(shared, 'cache') }).set('k', 1, 3_600_000)
  await Promise.all(runs)
}

const programs: Record<string, () => Promise<unknown>> = {
  async drain() {
    const shared = await open()
    await startAllWork(shared)
    console.log(`drained: ${await shared.drain()}`)
  },

  async require() {
    const required = createRequire(import.meta.url)('vivarium') as { open: typeof open }
    console.log(`a second copy: ${required.open !== open}`)
    const shared = await required.open()
    await shared.store('s').set('k', 'stored')
    console.log(await shared.store('s').get('k'))
    console.log(`replica: ${shared.zk.hasWholeTree}`)
    await shared.close()
  },

  /** Its job blocks the thread for the ms of the argument. */
  async work() {
    const shared = await open()
    const queue = shared.queue('q')
    const { id } = shared.zk
    queue.work((_, { attempt }) => {
      console.log(`attempt ${attempt}`)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(argument))
    })
    await sayAndWait('working')
    await shared.zk.sync()
    console.log(`the same session: ${shared.zk.id === id}`)
    await shared.drain()
  },

  /** A worker without a listener for SIGTERM. Its session would outlast it by 40 s. */
  async member() {
    const { zk } = await open({ sessionTimeout: 40_000 })
    await zk.create(`/workers/${process.pid}`, '', { ephemeral: true })
    ready()
  },

  /** The primary forks two workers, which end with `close` and `drain`. */
  async serve() {
    if (cluster.isPrimary) {
      const workers = ['close', 'drain'].map((END) => cluster.fork({ END }))
      await Promise.all(workers.map((worker) => once(worker, 'message')))
      await sayAndWait('serving')
      for (const worker of workers) worker.send('end')
      await Promise.all(workers.map((worker) => once(worker, 'message')))
      await sayAndWait('ended')
      return cluster.disconnect()
    }
    const shared = await open()
    await serve(shared, { port: Number(argument) })
    process.send!('serving')
    await once(process, 'message')
    await (process.env['END'] === 'close' ? shared.close() : shared.drain())
    process.send!('ended')
  },
}

await programs[name]!()
