// The leader executes the wills in the locks of stored jobs, because they count crashes.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { pathOfWill } from '../../../../lib/core/protocol/will.js'
import { Restoration } from '../../../../lib/core/replica/restoration.js'
import { namesIn, scene } from '../support.js'

const NOBODY_CREATES = [{ scheme: 'world', id: 'anyone', perms: 1 + 2 + 8 + 16 }]
const WILL = '\0vivarium-will:begun'

/** A follower has two locks with wills. */
async function running(t: ExecutionContext) {
  const { world, sessions } = await scene(t)
  const zk = sessions.find(({ replica }) => replica.status().role === 'leading')!
  const worker = sessions.find((one) => one !== zk)!
  await worker.createPath('/jobs/locks')
  for (const name of 'ab') await worker.create(`/jobs/locks/${name}`, WILL, { ephemeral: true })
  const records = async (): Promise<string[]> => {
    await zk.sync()
    return namesIn(zk, '/jobs/begun')
  }
  await zk.sync()
  const unlocked = () => world.until(() => namesIn(zk, '/jobs/locks').length === 0)
  return { world, zk, worker, id: sessions.indexOf(worker) + 1, records, unlocked }
}

test('a will has a fixed format', (t) => {
  for (const [data, path] of [
    ['42\0vivarium-will:begun', '/q/begun/item@7'],
    ['42', undefined],
    ['vivarium-will:begun', undefined],
    ['\0vivarium-will:../x', undefined],
    ['\0vivarium-will:', undefined],
  ] as const)
    t.is(pathOfWill('/q/locks/item', Buffer.from(data), 7), path)
})

test('the leader records the jobs of a dead process before it unlocks them', async (t) => {
  const { world, zk, worker, id, records, unlocked } = await running(t)
  t.deepEqual(await records(), [])
  const expected = namesIn(zk, '/jobs/locks').map((name) => `${name}@${worker.id}`)
  let found: string[] = []
  zk.getChildrenSync('/jobs/locks', { watch: () => (found = namesIn(zk, '/jobs/begun')) })
  await world.kill(id)
  await unlocked()
  t.deepEqual(found.toSorted(), expected.toSorted())
})

test('a closed session leaves no record', async (t) => {
  const { worker, records, unlocked } = await running(t)
  await worker.close()
  await unlocked()
  t.deepEqual(await records(), [])
})

test('a restore executes the wills of the backup', async (t) => {
  const { zk } = await running(t)
  await zk.sync()
  const { tree } = zk.scope.core.localState
  const restoration = new Restoration()
  restoration.znodes(tree.walk(tree.lastZxid).next(Infinity))
  restoration.tail(tree.tail(tree.lastZxid))
  restoration.endSessions(0, 5000)
  const countIn = (folder: string) => restoration.tree.get(`/jobs/${folder}`)?.numChildren
  t.deepEqual([countIn('locks'), countIn('begun')], [0, 2])
})

test('a will creates nothing where a session without credentials may not', async (t) => {
  const { world, zk, id, records, unlocked } = await running(t)
  await zk.create('/jobs/begun', '', { acl: NOBODY_CREATES })
  await world.kill(id)
  await unlocked()
  t.deepEqual(await records(), [])
})

test('the wills of many ephemerals take several txns', async (t) => {
  const { world, zk, worker, id, records, unlocked } = await running(t)
  const create = (at: number) =>
    worker.create(`/jobs/locks/${'x'.repeat(500)}${at}`, WILL, { ephemeral: true })
  await Promise.all(Array.from({ length: 300 }, (_, at) => create(at)))
  await world.kill(id)
  await unlocked()
  const names = await records()
  t.is(names.length, 302)
  t.is(new Set(names.map((name) => zk.existsSync(`/jobs/begun/${name}`)!.czxid)).size, 3)
})
