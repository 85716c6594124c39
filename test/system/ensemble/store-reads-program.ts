/** Opens a store, and makes the calls that store-reads.slow.test.ts sends. */
import { open } from 'vivarium'
import type { OpenOptions } from 'vivarium'
import type { Consistency } from '../../parts/recipes/store-model/model.js'

export type Request =
  | { readonly kind: 'leads' }
  | { readonly kind: 'add' | 'get'; readonly key: string; readonly consistency: Consistency }

const options = JSON.parse(process.argv[2]!) as OpenOptions & { readonly dir: string }
const shared = await open({ ...options, timeout: Infinity, sessionTimeout: 60_000 })
const plain = shared.store<number>('counters')

async function answer(request: Request): Promise<unknown> {
  if (request.kind === 'leads') {
    const { id, adopted, leader = 0 } = shared.zk.replica.status()
    return [id, ...adopted].includes(leader)
  }
  const { kind, key, consistency } = request
  const store =
    consistency === 'linearizable' ? plain : shared.store<number>('counters', { consistency })
  return kind === 'add' ? store.add(key) : ((await store.get(key)) ?? 0)
}

process.on('disconnect', () => process.exit())
process.on('message', ([id, request]: [number, Request]) => {
  void answer(request).then((result) => process.send!([id, result]))
})
process.send!([0])
