/**
 * The successor of the only voter starts from the tree of its process, and loads the disk if it
 * cannot.
 */
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { Remote } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

const SMALL_LOG = { bounds: { logBytesBeforeSnapshot: 20_000, logBytesRetained: 2000 } }
const COLD = /cannot start from this tree/

async function begin(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const options = { internals: SMALL_LOG, env: { DEBUG: 'vivarium:adoption' } }
  const joinOne = () => Remote.join(t, { dir, sessionTimeout: 60_000 }, options)
  const voter = await joinOne()
  await voter.call('create', '/a', 'kept')
  await voter.call('setMany', '/a', 500, 200)
  return { dir, joinOne, voter, successor: await joinOne() }
}

for (const way of ['kill', 'drain', 'exit'] as const) {
  test(`${way}: the successor loads nothing, keeps its id, and leaves two usable databases`, async (t) => {
    const { joinOne, voter, successor } = await begin(t)
    // The successor has joined by a snapshot. Its log must get a txn that the voter's disk knows
    // to be decided, and a write stores that only about earlier txns.
    for (const path of ['/b', '/c', '/d']) await successor.call('create', path, '')
    await (way === 'kill' ? voter.kill() : voter.call(way))
    if (way === 'exit') await voter.ended
    await successor.call('setMany', '/a', 500, 200)
    await eventually('it hosts', async () => (await successor.call('status')).adopted.length > 0)
    t.like(await successor.call('status'), { id: 2, role: 'observing', leader: 1, adopted: [1] })
    t.notRegex(successor.output, COLD)
    await successor.call('exit')
    t.like(await successor.ended, { code: 0 })
    const [first, second] = [await joinOne(), await joinOne()]
    t.like(await first.call('setData', '/a', ''), { version: 1001 })
    t.like(await second.call('metrics'), { reloads: 0, refills: 0 })
  })
}

test('a successor that is too far behind loads the voter’s disk', async (t) => {
  const { voter, successor } = await begin(t)
  successor.stop()
  await eventually('it is dropped', async () => (await voter.call('status')).connected.length === 0)
  for (let round = 0; round < 5; round++) await voter.call('setMany', '/a', 500, 200)
  await voter.kill()
  successor.continue()
  t.like(await successor.call('setData', '/a', ''), { version: 3001 })
  t.regex(successor.output, COLD)
})

test('a voter’s database that does not say how much is decided is loaded from disk', async (t) => {
  const { dir, voter, successor } = await begin(t)
  successor.stop()
  await voter.close()
  const database = connect(join(dir, '1.db'), {})
  database.exec('UPDATE position SET decided = NULL')
  database.close()
  successor.continue()
  t.like(await successor.call('setData', '/a', ''), { version: 501 })
  t.regex(successor.output, COLD)
})

test('a voter moves to a thread of its own when the state takes a third of the heap', async (t) => {
  const dir = temporaryDirectory(t)
  const options = { execArgv: ['--max-old-space-size=64'], env: { DEBUG: 'vivarium:adoption' } }
  const joinOne = () => Remote.join(t, { dir, sessionTimeout: 60_000 }, options)
  const [voter, successor] = [await joinOne(), await joinOne()]
  await voter.kill()
  const parent = await successor.call('create', `/${'p'.repeat(4000)}`, '')
  t.notRegex(successor.output, COLD)
  for (let first = 0; first < 4000; first += 500)
    await successor.call('createMany', parent, first, 500, 0)
  await eventually('the slot is loaded from disk', () => COLD.test(successor.output))
  await successor.call('create', '/after', '')
  t.is((await successor.call('children', parent)).length, 4000)
})
