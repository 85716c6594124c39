/** Which databases of stopped processes are deleted after a reload, and which stay. */
import { copyFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { isCoveredBy, removeSpareDatabases } from '../../../lib/app/tools/spare-databases.js'
import { temporaryDirectory } from '../../support.js'
import { SECRET, addressIn } from '../../system/listed.js'
import { Remote } from '../../system/remote.js'

const filesOf = (dir: string, id: number): string[] =>
  readdirSync(dir).filter((name) => name.startsWith(`${id}.db`))

test('a database with a vote, a newer txn or another cluster is not spare', (t) => {
  const summary = { clusterId: 'a', voterIds: [1], hasVote: false, last: 7, decided: 5 }
  t.true(isCoveredBy(summary, 'a', 7))
  t.true(isCoveredBy({ ...summary, clusterId: '', last: 0 }, 'a', 7))
  t.false(isCoveredBy(summary, 'a', 6))
  t.false(isCoveredBy(summary, 'b', 7))
  t.false(isCoveredBy({ ...summary, hasVote: true }, 'a', 7))
})

for (const form of ['shared', 'listed']) {
  test.serial(
    `a killed observer's database is deleted only beside a running voter: ${form}`,
    async (t) => {
      t.timeout(120_000)
      const dir = temporaryDirectory(t)
      const listen = addressIn(dir, 1)
      const options =
        form === 'shared' ? { dir } : { dir, id: 1, listen, peers: { 1: listen }, secret: SECRET }
      const voter = await Remote.join(t, options)
      const observer = await Remote.join(t, options)
      const keeps = async (since = 0): Promise<boolean> => {
        await removeSpareDatabases(dir, since)
        return filesOf(dir, observer.id).length > 0
      }
      await observer.call('create', '/a', 'kept')
      t.true(await keeps(), 'it runs')
      await observer.kill()
      t.true(await keeps(Date.now() + 60_000), 'it is older than the reload')
      t.false(await keeps())

      const next = await Remote.join(t, options)
      t.is(next.id, observer.id)
      t.is(await next.call('data', '/a'), 'kept')
      await next.kill()
      await voter.kill()
      t.true(await keeps(), 'no voter runs')
    },
  )
}

test.serial('databases that are damaged or have a vote stay', async (t) => {
  t.timeout(120_000)
  const dir = temporaryDirectory(t)
  await (await Remote.join(t, { dir })).close()
  copyFileSync(join(dir, '1.db'), join(dir, '2.db'))
  writeFileSync(join(dir, '3.db'), 'other bytes')
  await Remote.join(t, { dir })
  await removeSpareDatabases(dir, 0)
  t.deepEqual([...filesOf(dir, 2), ...filesOf(dir, 3)], ['2.db', '3.db'])
})
