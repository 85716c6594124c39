/**
 * With real processes, a read after a sync sees every resolved write, and costs no write itself.
 */
import { readdirSync, renameSync, statSync } from 'node:fs'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from 'vivarium/client'
import { serve } from 'vivarium/gateway'
import { join } from 'vivarium'
import type { JoinOptions, Session } from 'vivarium'
import { Store } from 'vivarium/recipes'
import { canPublish } from '../../parts/directory/publishing.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'
import { Remote } from '../remote.js'

const publishing = canPublish ? test.serial : test.serial.skip

async function joined(t: ExecutionContext, options: JoinOptions): Promise<Session> {
  const zk = await join({ ...options, sessionTimeout: 60_000 })
  t.teardown(() => zk.close())
  return zk
}

/** The times of all files change with each write, and with each read that leaves an access time. */
function timesIn(dir: string): string[] {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const stats = statSync(`${dir}/${name}`)
    return stats.isFile() ? `${name} ${stats.atimeMs} ${stats.mtimeMs} ${stats.ctimeMs}` : []
  })
}

/** Waits until an observer has stored its txns. */
async function quietTimesIn(dir: string): Promise<string[]> {
  for (let before: string[] = []; ; await pause(1000)) {
    const times = timesIn(dir)
    if (times.join() === before.join()) return times
    before = times
  }
}

for (const name of ['a shared directory', 'listed members']) {
  test.serial(`fresh reads of replicas and clients write to no disk, with ${name}`, async (t) => {
    const dir = temporaryDirectory(t)
    const peers = Object.fromEntries([1, 2, 3].map((id) => [id, `unix:${dir}/${id}.sock`]))
    const placeOf = (id: number): JoinOptions =>
      name === 'listed members' ? { dir: `${dir}/${id}`, id, listen: peers[id], peers } : { dir }
    const [zk] = await Promise.all([
      joined(t, placeOf(1)),
      ...[2, 3].map((id) => Remote.join(t, placeOf(id))),
    ])
    const gateway = await serve(zk.replica, { port: 0 })
    t.teardown(() => gateway.close())
    const client = await connect(`127.0.0.1:${gateway.port}`)
    t.teardown(() => client.close())
    await zk.create('/store')
    const stores = [zk, client].map((session) => new Store(session, '/store'))
    const read = (): Promise<unknown> => Promise.all(stores.map((store) => store.ready()))
    await read()
    const before = await quietTimesIn(dir)
    for (let round = 0; round < 100; round++) await read()
    t.deepEqual(timesIn(dir), before)
  })
}

/** Syncs until a sync needs no message. */
async function untilPublished(zk: Session): Promise<void> {
  await eventually('the published zxid is read', async () => {
    const syncing = zk.sync()
    // Two ticks are too short for an answer of another process.
    const tick = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
    const isQuick = await Promise.race([syncing.then(() => true), tick().then(tick)])
    await syncing
    return isQuick === true
  })
}

publishing('a sync needs no answer of a stopped voter, and lets timers run', async (t) => {
  const dir = temporaryDirectory(t)
  const voter = await Remote.join(t, { dir })
  const zk = await joined(t, { dir })
  await untilPublished(zk)
  await pause(50)
  await untilPublished(zk)
  voter.stop()
  let hasFired = false
  setTimeout(() => (hasFired = true), 50)
  const isWaiting = (): boolean => !hasFired
  while (isWaiting()) await zk.sync()
  t.true(zk.replica.status().established)
  voter.continue()
})

test.serial(
  'a read after a sync is fresh through kills, changes of the size and a move',
  async (t) => {
    const base = temporaryDirectory(t)
    let dir = `${base}/data`
    const first = await Remote.join(t, { dir })
    const writer = await Remote.join(t, { dir, observer: true })
    const zk = await joined(t, { dir, observer: true })
    await writer.call('create', '/n', '')
    let version = 0
    const check = async (): Promise<void> => {
      for (let write = 0; write < 150; write++) {
        ;({ version } = await writer.call('setData', '/n', ''))
        // Some writes are not read, so that the leader delays them, or stops publishing.
        if (write > 30 && write < 120) continue
        await zk.sync()
        t.is(zk.existsSync('/n')?.version, version)
      }
    }
    await check()
    await Promise.all([check(), first.kill()])
    for (const size of [3, 1]) await Promise.all([check(), writer.call('reconfigure', { size })])
    renameSync(dir, (dir = `${base}/moved`))
    await check()
  },
)
