/**
 * Shards that are spread over the living processes, and taken over when one dies: node
 * dist/examples/recipes/shards.js
 */
import { once } from 'node:events'
import { join } from 'vivarium'
import { shards } from 'vivarium/recipes'
import { Workers, dir, isWorker, say } from './workers.js'

const COUNT = 24

if (isWorker) {
  const zk = await join({ dir, size: 3, resume: true })
  await shards(zk, 'example', COUNT, async (signal, { shard, token }) => {
    say({ owns: shard, token })
    if (!signal.aborted) await once(signal, 'abort')
  })
} else {
  await Workers.run(import.meta.url, async (workers) => {
    /**
     * Reports of two workers about a shard may arrive in any order. The later owner has the greater
     * token.
     */
    const sizes = (): number[] => {
      const taken = workers.facts.filter(({ owns }) => owns !== undefined)
      const inOrder = taken.toSorted((one, next) => Number(one['token']) - Number(next['token']))
      const owners = new Map(inOrder.map(({ owns, worker }) => [owns, worker]))
      return [0, 1, 2].map((id) => [...owners.values()].filter((worker) => worker === id).length)
    }
    const spread = (expected: string): Promise<unknown> =>
      workers.until(
        () => true,
        () => sizes().join() === expected,
      )
    await spread('8,8,8')
    console.log(`${COUNT} shards, owned by the workers ${sizes().join(', ')}; worker 1 is killed`)
    await workers.kill(1)
    await spread('12,0,12')
    console.log(`its shards have passed on: ${sizes().join(', ')}`)
  })
}
