// A put that a later request sends while its process is still loading a long queue.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Session } from '../../../../lib/index.js'
import { finished } from '../../../contracts/stage.js'
import { codeOf, namesIn } from '../support.js'
import { oneVoter } from './small-state.js'
import { PATH, putMany, queueOf, work } from './support.js'

const COUNT = 3000
const COMPACTED_MS = 60_000

async function longQueue(t: ExecutionContext) {
  const { world, zk } = await oneVoter(t, PATH, 4 * 1024 * 1024)
  await putMany(queueOf(zk), COUNT, (at) => ({ id: `job${at}` }))
  await world.advance(COMPACTED_MS)
  /** Puts a job in a new session, whose load takes longer than a write. */
  const putAhead = async (id: string, value = 'a'): Promise<string | undefined> => {
    const session = await zk.replica.openSession()
    const { clock } = session
    clock.afterTurn = (run) => void clock.setTimer(20, run)
    const putting = queueOf(session).put(value, { id })
    return (await finished(world, Promise.all([putting, session.setData('/', '')])))[0]
  }
  return { world, zk, putAhead }
}

async function fillQuota(zk: Session): Promise<void> {
  await zk.setQuota(PATH, { hardBytes: 1e9 })
  await zk.setQuota(PATH, { hardBytes: (await zk.getQuota(PATH))!.used.bytes })
}

test('a duplicate needs no space during a load', async (t) => {
  const { zk, putAhead } = await longQueue(t)
  await fillQuota(zk)
  t.is(await putAhead(`job${COUNT - 1}`), undefined)
})

test('completed jobs make way for a put during a load', async (t) => {
  const { world, zk, putAhead } = await longQueue(t)
  const options = { concurrency: 100, keepCompleted: { count: COUNT } }
  const { runs, stop } = work(queueOf(zk), () => 'result', options)
  await world.until(() => runs.length === COUNT)
  await stop()
  await world.advance(COMPACTED_MS)
  await fillQuota(zk)
  t.truthy(await putAhead('new'))
})

test('a put during a load is stored after an import has reset the sequence number', async (t) => {
  const { zk, putAhead } = await longQueue(t)
  const below = (path: string): string[] => namesIn(zk, path).map((name) => `${path}/${name}`)
  const paths = [PATH, ...below(PATH), ...below(`${PATH}/log`)]
  const znodes = paths.map((path) => [path, zk.getDataSync(path).data] as const)
  await zk.deleteRecursive(PATH)
  for (const [path, data] of znodes) await zk.create(path, data)
  t.is(await putAhead('new'), `${PATH}#${COUNT + 1}`)
})

test('a put during a load is refused if the table is full', async (t) => {
  const { world, zk, putAhead } = await longQueue(t)
  await queueOf(zk).clear('waiting')
  await Promise.allSettled(Array.from({ length: 3 * COUNT }, () => queueOf(zk).put('')))
  await world.advance(COMPACTED_MS)
  t.is(await codeOf(queueOf(zk).put('')), 'QUOTA_EXCEEDED')
  t.is(await codeOf(putAhead('new')), 'QUOTA_EXCEEDED')
})
