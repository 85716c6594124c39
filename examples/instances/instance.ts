/**
 * One of several identical instances. demo.ts starts them, and stands in for the platform and its
 * DNS.
 */
import { readFile } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { gracefulShutdown, open } from 'vivarium'
import type { Session } from 'vivarium'

const { LIST_FILE: list = '' } = process.env
// On a platform, VIVARIUM_DISCOVER=shop.internal:2888 replaces this function.
const shared = await open({
  discover: async () => (await readFile(list, 'utf8')).split('\n').filter(Boolean),
})
const visits = shared.store<number>('visits')

const serving = (async () => {
  while (!shared.zk.draining) {
    await shared.lock('visit', async () => {
      const count = ((await visits.get('count')) ?? 0) + 1
      await visits.set('count', count)
      process.send?.({ count })
    })
    await delay(50)
  }
})().catch((error: unknown) => {
  if (!shared.zk.draining) throw error
})

gracefulShutdown(shared, { cleanup: () => serving })

// On a platform, the readiness probe asks /readyz.
while ((shared.zk as Session).replica.status().settled !== true) await delay(20)
process.send?.({ isReady: true })
