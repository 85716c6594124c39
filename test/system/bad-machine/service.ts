/**
 * A process that runs one service for each message, which has the options of `open`. A service
 * holds a lock of its own, writes all the time, and reports what happens to it.
 */
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { open } from 'vivarium'
import type { OpenOptions, Session } from 'vivarium'

const REST_MS = 100

export interface Order {
  readonly name: string
  readonly options: OpenOptions
}

export type Report =
  | { readonly kind: 'locked' | 'lost' }
  | { readonly kind: 'written'; readonly latencyMs: number }
  | { readonly kind: 'failed'; readonly error: string }
  /** `undefined` while the replica has no leader. */
  | { readonly kind: 'mode'; readonly mode: 'leader' | 'follower' | undefined }

async function serve({ name, options }: Order): Promise<void> {
  const report = (what: Report): void => void process.send?.({ name, ...what })
  const fail = (error: Error & { code?: unknown }): void =>
    report({ kind: 'failed', error: typeof error.code === 'string' ? error.code : error.name })
  const shared = await open(options)
  const store = shared.store<number>(name)

  shared
    .lock(name, async ({ lost }) => {
      report({ kind: 'locked' })
      if (!lost.aborted) await once(lost, 'abort')
      report({ kind: 'lost' })
    })
    // A lock that was never held shows as a start that does not end.
    .catch(() => undefined)

  // The first write has the default timeout. The second has none, so it measures any pause.
  void repeat((count) => store.set('default', count).catch(fail))
  let since: number | undefined
  void repeat((count) => {
    const from = (since ??= performance.now())
    return store.set('patient', count, { timeout: Infinity }).then(() => {
      since = undefined
      report({ kind: 'written', latencyMs: performance.now() - from })
    }, fail)
  })

  if (options.connect !== undefined) return
  setInterval(() => {
    const { id, leader } = (shared.zk as Session).replica.status()
    const mode = leader === id ? 'leader' : 'follower'
    report({ kind: 'mode', mode: leader === undefined ? undefined : mode })
  }, REST_MS)
}

async function repeat(step: (count: number) => Promise<unknown>): Promise<never> {
  for (let count = 0; ; count += 1) {
    await step(count)
    await delay(REST_MS)
  }
}

process.on('message', (order: Order) => void serve(order))
