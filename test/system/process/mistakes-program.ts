/**
 * A worker whose replica fails. Its arguments are the directory, and the way in which it works and
 * reacts.
 */
import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { gracefulShutdown, join, open } from 'vivarium'
import { Cache, schedule } from 'vivarium/recipes'

const [dir = '', way] = process.argv.slice(2)
const idle = (): void => undefined
const started = once(process, 'worker')
const shared =
  way === 'open' || way === 'onError'
    ? await open({ dir, onError: way === 'onError' ? idle : undefined })
    : undefined
const listening = way === 'onChange' || way === 'stopped' ? await open({ dir }) : undefined
const running = listening?.store('carts').onChange(idle)
if (way === 'stopped') await running?.stop()
const zk = (shared ?? listening)?.zk ?? (await join({ dir }))
shared?.queue('mails').work(idle)
shared?.singleton('poller', idle)
shared?.shards('orders', 2, idle)
shared?.topic('news').subscribe(idle)
shared?.store('carts').onChange(idle)
await shared?.settings('flags', { initial: {} })
await shared?.store('carts').set('a', 1, { ttl: 60_000 })
await shared?.queue('mails').put('later', { delay: 60_000 })
new Cache(zk, '/app').on('change', idle)
const scheduling = schedule(zk, 'report', '* * * * *', idle)
if (way === 'catch' || (shared ?? listening) !== undefined) scheduling.catch(idle)
if (way === 'listener') zk.on('state', idle)
if (way === 'once') zk.once('state', idle)
await zk.sync()

const [thread] = (await started) as [Worker]
await thread.terminate()
await zk.nextSession().catch(idle)
if (way === 'close') await zk.close()
if (way === 'closeReplica') await zk.replica.close()
if (way === 'drain') await zk.drain()
if (way === 'shutdown') gracefulShutdown(zk)()
if (way === 'again') await (await join({ dir })).close()
if (way === 'elsewhere') await (await join({ dir: `${dir}/other` })).close()
if (way === 'exitCode') process.exitCode = 0
