/** Batches for observers, with real threads, sockets and files. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { joinWith } from '../../../lib/app/join/join.js'
import { inspectDirectory } from '../../../lib/app/tools/inspect.js'
import { connect } from '../../../lib/client/index.js'
import { BURST_EVENTS } from '../../../lib/core/base/throttle.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'

/** A txn that waits for its batch does not arrive during a test. */
const pace = { batchMs: 3_600_000, observerMsMax: 3_600_000, diskMs: 3_600_000 }

async function start(t: ExecutionContext, base: string, id: number): Promise<Session> {
  const place = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock` }
  const peers = { 1: `unix:${base}/1.sock` }
  const options = { ...place, peers, observer: id !== 1, sessionTimeout: 60_000 }
  const zk = await joinWith(options, { timing: { pace } })
  t.teardown(() => zk.close())
  return zk
}

test('an observer gets what its threads and clients watch, and stores all when it closes', async (t) => {
  const base = temporaryDirectory(t)
  const [leader, observer] = await Promise.all([start(t, base, 1), start(t, base, 2)])
  const thread = await join({ port: observer.replica.attach(), sessionTimeout: 60_000 })
  const gateway = await serve(observer.replica, { host: '127.0.0.1', port: 0 })
  const client = await connect(`127.0.0.1:${gateway.port}`)
  for (const [path, zk] of Object.entries({ '/thread': thread, '/client': client })) {
    let fire = (): void => undefined
    const fired = new Promise<void>((resolve) => void (fire = resolve))
    await zk.exists(path, { watch: () => fire() })
    await zk.sync()
    for (let write = 0; write < 2 * BURST_EVENTS; write++) await leader.setData('/', path)
    t.true(observer.existsSync('/')!.version < leader.existsSync('/')!.version)
    await leader.create(path)
    await fired
    await zk.close()
  }
  await gateway.close()
  for (let write = 0; write < 2 * BURST_EVENTS; write++) await observer.setData('/', 'own')
  const { mzxid } = observer.existsSync('/')!
  await observer.close()
  const [database] = await inspectDirectory(`${base}/2`, {})
  t.true(database!.log!.last! >= mzxid)
})
