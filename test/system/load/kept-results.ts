/**
 * `npm run long -- kept-results [--minutes 60]`: twenty queues keep their results for an hour in a
 * state of 8 MiB, beside logins. Half of them use a client. The run fails at the first error.
 */
import { strict as assert } from 'node:assert'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { serve } from '../../../lib/gateway/index.js'
import { open } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { expectProgress } from '../../progress.js'

const LIMIT_BYTES = 8 * 2 ** 20
const QUEUES = 20
const ROUND_MS = 3000

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '60' } } })
const dir = mkdtempSync(join(tmpdir(), 'vivarium-results-'))
process.on('exit', () => rmSync(dir, { recursive: true, force: true }))

const errors: unknown[] = []
const options = { timeout: 60_000, onError: (error: unknown) => void errors.push(error) }
const server = await open({ ...options, dir, maxStateBytes: LIMIT_BYTES })
const { replica } = server.zk as Session
const gateway = await serve(replica, { port: 0 })
const client = await open({ ...options, connect: `127.0.0.1:${gateway.port}` })
const users = Array.from({ length: QUEUES }, (_, at) => {
  const shared = at % 2 === 0 ? server : client
  const queue = shared.queue<number>(`type-${at}`).withResults<string>()
  queue.work((length) => 'x'.repeat(length), { keepCompleted: { age: 3_600_000 } })
  return { queue, logins: shared.store('logins', { ttl: 120_000 }) }
})

let [jobs, peakBytes] = [0, 0]
for (let minute = 1; minute <= Number(values.minutes); minute++) {
  for (let round = 0; round < 60_000 / ROUND_MS; round++) {
    const calls = users.map(async ({ queue, logins }) => {
      const [id, length] = [String((jobs += 1)), (jobs * 7919) % 30_000]
      await Promise.all([logins.set(id, 'x'.repeat(1000)), queue.put(length, { id })])
      assert.equal((await queue.result(id)).length, length)
    })
    await Promise.all([...calls, sleep(ROUND_MS)])
    assert.deepEqual(errors, [])
    peakBytes = Math.max(peakBytes, replica.status().bytes)
  }
  const mib = (bytes: number): string => (bytes / 2 ** 20).toFixed(1)
  console.log(
    `minute ${minute}: ${jobs} jobs and logins, state ${mib(replica.status().bytes)} MiB, process ${mib(process.memoryUsage.rss())} MiB`,
  )
}
expectProgress('bytes of state', peakBytes, 0.55 * LIMIT_BYTES)
await client.close()
await gateway.close()
await server.close()
console.log('no call was refused, and no result was missing')
