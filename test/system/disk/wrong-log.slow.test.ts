/**
 * A log with a txn that differs from the decided one although its checksum is right, with real
 * processes and files.
 */
import { join } from 'node:path'
import test from 'ava'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { garbled } from '../../simulation/sim/garbled.js'
import { listed } from '../listed.js'
import { Remote, agreed, sorted } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** Flips one bit of the last data in the log of a stopped member. */
function garbleLog(dir: string, id: number): void {
  const path = join(dir, String(id), `${id}`)
  const identity = { replicaId: id, voterIds: [1, 2, 3] }
  const storage = new SqliteStorage({ path: `${path}.db`, lockPath: `${path}.lock`, identity })
  const { base, entries } = storage.open()
  const at = entries.findLastIndex((entry) => garbled(entry) !== entry)
  const wrong = entries.slice(at).map((entry, index) => (index === 0 ? garbled(entry) : entry))
  storage.write([
    { kind: 'truncate', after: entries[at - 1]?.zxid ?? base },
    { kind: 'append', entries: wrong },
  ])
  storage.close()
}

test('two of three replicas with wrong logs are restored by the third', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(dir, id))))
  const [keeper, ...others] = await sorted(remotes)
  await keeper.call('create', '/a', 'kept')
  // A follower can apply a txn before its disk has it. So each must acknowledge a later write.
  for (const remote of others) {
    remote.stop()
    await keeper.call('create', `/without-${remote.id}`, '')
    remote.continue()
  }
  await agreed(remotes)
  await Promise.all(others.map((remote) => remote.kill()))
  for (const { id } of others) garbleLog(dir, id)

  const back = await Promise.all(others.map(({ id }) => Remote.join(t, listed(dir, id))))
  await agreed([keeper, ...back])
  for (const remote of back) {
    t.is(await remote.call('data', '/a'), 'kept')
    await eventually('it tells of its refill', async () => {
      return (await remote.call('metrics'))['refills'] === 1
    })
  }
  // The data on their disks is right now, and counts: without the third they continue.
  await keeper.kill()
  await Promise.all(back.map((remote) => remote.kill()))
  const again = await Promise.all(back.map(({ id }) => Remote.join(t, listed(dir, id))))
  await again[0]!.call('setData', '/a', 'by two')
  await agreed(again)
  for (const remote of again) t.is((await remote.call('metrics'))['reloads'], 0)
})
