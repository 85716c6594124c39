// `admin` with the result of `open`.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { admin } from '../../../lib/admin/index.js'
import type { Shared } from '../../../lib/index.js'
import { start } from '../../../lib/open/start.js'
import { inOneSlice } from '../admin/one-slice.js'
import { inBoth } from './support.js'

type Get = (url: string, token?: string) => Promise<[status: number, body: string]>

/** Calls the handler without a socket, so that virtual time goes on. */
function getterOf(t: ExecutionContext, shared: Shared): Get {
  const handler = admin(shared)
  t.teardown(() => handler.close())
  const get: Get = (url, token) =>
    new Promise((resolve) => {
      let status = 0
      const headers = { authorization: token && `Bearer ${token}` }
      const response = {
        writeHead: (code: number) => ((status = code), response),
        end: (body: unknown) => resolve([status, String(body)]),
      }
      const request = { method: 'GET', url, headers, socket: {} }
      handler(request as IncomingMessage, response as unknown as ServerResponse)
    })
  return (url, token) => inOneSlice(() => get(url, token))
}

inBoth(
  test,
  'admin tells health and queues, and takes its token from the variable',
  async (t, scene) => {
    const { world, one } = scene
    const shared = await start(
      { session: one.zk, onError: () => {} },
      { VIVARIUM_TOKEN: 'sesame\n' },
    )
    const get = getterOf(t, shared)
    await shared.queue('mails').put(1)
    await world.advance(7000)
    await shared.queue('mails').put(2)
    await shared.queue('mails').put(3, { delay: 60_000 })
    t.deepEqual([(await get('/status'))[0], (await get('/status', 'sesame'))[0]], [401, 200])
    const [, metrics] = await get('/metrics', 'sesame')
    t.regex(metrics, /^vivarium_queue_items{queue="\/queues\/mails",state="waiting"} 2$/m)
    t.regex(metrics, /^vivarium_queue_items{queue="\/queues\/mails",state="delayed"} 1$/m)
    t.regex(metrics, /^vivarium_queue_oldest_item_seconds{queue="\/queues\/mails"} [678]\b/m)
    t.notRegex((await get('/metrics'))[1], /mails/)
    t.notRegex(metrics, /schedules|completed_jobs/)
    await shared.queue('digests').schedule('ann', { every: 60_000 }, 1)
    t.regex((await get('/metrics'))[1], /^vivarium_queue_schedules 1$/m)
    t.deepEqual(await get('/readyz'), [200, 'ok\n'])
    t.regex(metrics, /^vivarium_established 1$/m)
    await world.partition([1], [2], [3])
    await world.advance(10_000)
    t.deepEqual([(await get('/readyz'))[0], (await get('/livez'))[0]], [503, 200])
    t.regex((await get('/metrics'))[1], /^vivarium_established 0$/m)
  },
)
