// How the tools choose among the running replicas of a directory, which are stand-ins here.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { openLiveState } from '../../../lib/app/tools/live-state.js'
import { backupDirectory } from '../../../lib/app/tools/write-backup.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'
import { standIn } from './stand-in.js'

const at = (zxid: number, more: object = {}): object => ({
  state: { zxid },
  lastCommitted: zxid,
  established: true,
  role: 'following',
  ...more,
})

/**
 * Each replica reports its status, or is silent without one. It has no znodes, and refuses a
 * backup.
 */
async function directoryOf(
  t: ExecutionContext,
  ...statuses: (object | undefined)[]
): Promise<string> {
  const dir = temporaryDirectory(t)
  for (const [index, status] of statuses.entries()) {
    const answers: Record<string, object> = {
      status: { status: { id: index + 1, ...status } },
      backup: { error: 'chosen' },
      znode: { znode: null },
      children: { children: null },
    }
    await standIn(t, dir, index + 1, ({ ask }) => status && answers[ask])
  }
  return dir
}

onUnix('the live state is that of the newest replica, or of the one that is named', async (t) => {
  const rows: [object[], number | undefined, unknown[]][] = [
    [[at(5), at(7), at(6)], undefined, [2, 7]],
    [[at(7), at(5)], undefined, [1, 7]],
    [[{}, at(0)], undefined, [2, 0]],
    [[at(0), {}], undefined, [1, 0]],
    [[{}], undefined, [1, undefined]],
    [[at(5), at(7)], 1, [1, 5]],
    [[at(5)], 2, [undefined, undefined]],
  ]
  for (const [statuses, id, expected] of rows) {
    const state = await openLiveState(await directoryOf(t, ...statuses), id)
    t.teardown(() => state?.close())
    t.deepEqual([state?.id, state?.zxid], expected)
    for (const read of state
      ? [state.znode('/a'), state.children('/a')].map((each) => t.throwsAsync<never>(each))
      : [])
      t.like(await read, { code: 'NO_NODE', message: 'no znode at /a', path: '/a' })
  }
})

onUnix(
  'a backup prefers a follower to the leader, and both to a replica without a quorum or a state',
  async (t) => {
    const ranked = [{}, at(5, { established: false }), at(5, { role: 'leading' }), at(5)]
    for (const [index, better] of ranked.slice(1).entries()) {
      for (const [id, statuses] of [
        [1, [better, ranked[index]]],
        [2, [ranked[index], better]],
      ] as const) {
        const dir = await directoryOf(t, ...statuses)
        await t.throwsAsync(backupDirectory(dir, join(dir, 'backup')), {
          code: 'CONNECTION_LOSS',
          message: `replica ${id} in ${dir}: chosen`,
        })
      }
    }
  },
)

onUnix(
  'a backup waits for a replica that is behind, says so once, and can be aborted',
  async (t) => {
    const dir = await directoryOf(t, at(5), at(6))
    const controller = new AbortController()
    const waits: string[] = []
    const onWait = (what: string): void => {
      if (!what.startsWith('an answer') && waits.push(what) === 1)
        setTimeout(() => controller.abort(new Error('enough')), 100)
    }
    await t.throwsAsync(
      backupDirectory(dir, join(dir, 'backup'), { id: 1, onWait, signal: controller.signal }),
      { message: 'enough' },
    )
    t.deepEqual(waits, ['replica 1 to catch up with the other replicas'])
  },
)

onUnix('a backup gives up on a replica that stays behind', async (t) => {
  const dir = await directoryOf(t, at(5), at(6))
  // The signal ends a backup that does not give up.
  const options = { id: 1, timeout: 3000, signal: AbortSignal.timeout(40_000) }
  await t.throwsAsync(backupDirectory(dir, join(dir, 'backup'), options), {
    code: 'CONNECTION_LOSS',
    message:
      'replica 1 did not catch up with the other replicas within 3000 ms, so no backup was made',
  })
})

onUnix('a backup whose connection ends fails with that cause, and not as a timeout', async (t) => {
  const dir = temporaryDirectory(t)
  const server = createServer((socket) => socket.once('data', () => socket.end()))
  t.teardown(() => server.close())
  await once(server.listen(join(dir, '1.ask')), 'listening')
  await t.throwsAsync(backupDirectory(dir, join(dir, 'backup')), {
    code: 'CONNECTION_LOSS',
    message: `replica 1 in ${dir}: the replica has closed the connection, so no backup was made`,
  })
})

onUnix('a silent replica is named with the time that it had', async (t) => {
  const dir = await directoryOf(t, undefined)
  const silent = `replica 1 in ${dir}: no answer within 20 ms (`
  await t.throwsAsync(openLiveState(dir, 1, { timeout: 20 }), {
    code: 'CONNECTION_LOSS',
    message: (text) => text.startsWith(silent),
  })
  t.is(await openLiveState(dir, 2, { timeout: 20 }), undefined)
  await t.throwsAsync(backupDirectory(dir, join(dir, 'backup'), { timeout: 20 }), {
    code: 'CONNECTION_LOSS',
    message: (text) => text.startsWith(silent) && text.endsWith('), so no backup was made'),
  })
})
