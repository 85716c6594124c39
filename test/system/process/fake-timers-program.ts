/**
 * Replaces the timers and the clock before or after it loads the library, and then uses a real and
 * a simulated ensemble.
 */
import { mock } from 'node:test'

const [dir = '', when] = process.argv.slice(2)
const fake = (): void =>
  mock.timers.enable({
    apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'],
    now: Date.parse('2020-01-01T00:00:00Z'),
  })

if (when === 'before') fake()
const { join } = await import('vivarium')
const { schedule } = await import('vivarium/recipes')
const { serve } = await import('vivarium/gateway')
const { connect } = await import('vivarium/client')
const { ensemble } = await import('vivarium/testing')
if (when === 'after') fake()

const zk = await join({ dir, sessionTimeout: 60_000 })
mock.timers.tick(3_600_000)
console.log(zk.alive ? 'alive' : 'not alive')

const gateway = await serve(zk.replica, { host: '127.0.0.1', port: 0 })
const client = await connect(`127.0.0.1:${gateway.port}`)
mock.timers.tick(3_600_000)
console.log(client.state)
await client.close()
await gateway.close()

const stop = new AbortController()
const onTime = (_: AbortSignal, { time }: { time: Date }): void => {
  console.log(time.getUTCFullYear() > 2020 ? 'real time' : 'fake time')
  stop.abort()
}
await schedule(zk, 'job', '* * * * * *', onTime, { signal: stop.signal }).catch(() => undefined)
await zk.close()

for (const time of ['virtual', 'real'] as const) {
  const world = await ensemble({ time })
  await (await world.join(1)).create('/a')
  await world.advance(20)
  await world.close()
}
console.log('simulated')
