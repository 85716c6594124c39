// No session gets so many ephemerals that Apache ZooKeeper cannot read the txn of its end.
import { cpSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'ava'
import { connect } from 'vivarium/client'
import type { Client } from 'vivarium/client'
import { codeOf } from '../../../lib/core/base/kind.js'
import { op } from 'vivarium'
import { Lock } from 'vivarium/recipes'
import { temporaryDirectory } from '../../support.js'
import { startZooKeeper, zooKeeperMissing } from './apache-zookeeper.js'

const withApache = zooKeeperMissing() === undefined ? test.serial : test.serial.skip
const NAME = 'é'.repeat(1500)
const EPHEMERAL = { ephemeral: true } as const

/** Asks for locks with 2.4 MB of paths, and returns the codes of the refusals. */
async function lockMany(client: Client): Promise<Set<unknown>> {
  const codes = new Set<unknown>()
  const calls = Array.from({ length: 800 }, (_, at) =>
    new Lock(client, `/${NAME}/${at}`)
      .acquire()
      .catch((error: unknown) => codes.add(codeOf(error))),
  )
  await Promise.all(calls)
  return codes
}

withApache('ZooKeeper starts again after a session that took all the locks it could', async (t) => {
  const server = await startZooKeeper()
  t.teardown(() => server.stop())
  const client = await connect(`127.0.0.1:${server.port}`, { sessionTimeout: 60_000 })
  t.teardown(() => client.close())
  t.deepEqual([...(await lockMany(client))], ['QUOTA_EXCEEDED'])
  t.true(Buffer.byteLength((await client.getEphemerals()).join('')) > 0.99 * 2 ** 21)
  await client.close({ timeout: 60_000 })
  const dir = temporaryDirectory(t)
  cpSync(server.dataDir, dir, { recursive: true })
  await (await startZooKeeper([`dataDir=${dir}`])).stop()
})

withApache('a client finds a greater jute.maxbuffer by itself, and stays within it', async (t) => {
  const buffer = 'jute.maxbuffer=1500000'
  const server = await startZooKeeper([buffer])
  t.teardown(() => server.stop())
  const client = await connect(`127.0.0.1:${server.port}`, { sessionTimeout: 60_000 })
  t.teardown(() => client.close())
  const states: string[] = []
  client.on('state', (state) => void states.push(state))
  t.is((await lockMany(client)).size, 0)
  const more = Array.from({ length: 300 }, (_, at) => client.create(`/${NAME}${at}`, '', EPHEMERAL))
  await t.throwsAsync(Promise.all(more), { code: 'QUOTA_EXCEEDED' })
  t.deepEqual(states, [])
  t.true(Buffer.byteLength((await client.getEphemerals()).join('')) > 0.99 * 3_000_000)
  await client.close({ timeout: 60_000 })
  const dir = temporaryDirectory(t)
  cpSync(server.dataDir, dir, { recursive: true })
  await (await startZooKeeper([buffer, `dataDir=${dir}`])).stop()
})

withApache(
  'deletions and a greater `maxRequestBytes` provide capacity for ephemerals',
  async (t) => {
    const server = await startZooKeeper()
    t.teardown(() => server.stop())
    const address = `127.0.0.1:${server.port}`
    const small = await connect(address, { sessionTimeout: 60_000, maxRequestBytes: 16_384 })
    const large = await connect(address, { sessionTimeout: 60_000, maxRequestBytes: 2 ** 24 })
    t.teardown(() => Promise.all([small.close(), large.close()]))
    const create = (at: number): Promise<string> => small.create(`/${NAME}${at}`, '', EPHEMERAL)
    const paths = await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(create))
    await t.throwsAsync(create(8), { code: 'QUOTA_EXCEEDED', message: /'maxRequestBytes'/ })
    await small.multi([op.create(`/${NAME}`, '', EPHEMERAL), op.delete(`/${NAME}`)])
    await Promise.all([small.delete(paths[0]!), create(8)])
    await large.delete(paths[1]!)
    await sleep(1100)
    await create(9)
    await t.throwsAsync(create(10), { code: 'QUOTA_EXCEEDED' })
    t.is((await lockMany(large)).size, 0)
  },
)
