/** The direct link with real processes. The test's own process is the observer. */
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import type { ExecutionContext } from 'ava'
import { join } from 'vivarium'
import { backup, restore } from 'vivarium/admin'
import { openLiveState } from '../../../lib/app/tools/live-state.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { onUnix as test } from '../../systems.js'
import { Remote } from '../remote.js'

const { serial } = test

async function observing(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const options = { dir, sessionTimeout: 60_000 }
  const voter = await Remote.join(t, options)
  const zk = await join(options)
  t.teardown(() => zk.close())
  await zk.create('/a')
  /** Writes until the View is ahead of its replica, and returns the last version. */
  const write = async (): Promise<number> => {
    await eventually('the link is open', async () => {
      await zk.setData('/a', 'x')
      return zk.replica.status().route === 'direct'
    })
    for (let made = 0; made < 100; made++) await zk.setData('/a', 'x')
    return zk.existsSync('/a')!.version
  }
  return { options, voter, zk, write }
}

async function versionIn(t: ExecutionContext, file: string): Promise<number | undefined> {
  const dir = temporaryDirectory(t)
  await restore(file, dir, { afterToken: 'none', voterIds: [1] })
  await using zk = await join({ dir })
  return zk.existsSync('/a')?.version
}

serial('a backup of an observer has each write that has resolved there', async (t) => {
  const { zk, write } = await observing(t)
  const file = pathOf(temporaryDirectory(t), 'backup')
  const version = await write()
  await backup(zk, file)
  t.is(await versionIn(t, file), version)
})

serial('the rescue of a deleted directory has each write that has resolved', async (t) => {
  const { options, voter, zk, write } = await observing(t)
  const version = await write()
  voter.stop()
  rmSync(options.dir, { recursive: true })
  await voter.kill()
  await eventually('the session has failed', () => zk.state === 'failed')
  const [file] = /\S+\.backup/.exec(zk.replica.status().error!.message)!
  t.is(await versionIn(t, file), version)
})

serial('writes on the link apply once, if the leader is paused and then killed', async (t) => {
  const { voter, zk, write } = await observing(t)
  const before = await write()
  const writes = Array.from({ length: 5 }, () => zk.setData('/a', 'x'))
  await writes[0]
  voter.stop()
  writes.push(...Array.from({ length: 5 }, () => zk.setData('/a', 'x')))
  await voter.kill()
  t.deepEqual(
    (await Promise.all(writes)).map(({ version }) => version - before),
    [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
  )
})

serial('the metrics count the requests that wait on the link', async (t) => {
  const { voter, zk, write } = await observing(t)
  await write()
  await eventually('nothing is pending', () => zk.replica.metrics()['requestsPending'] === 0)
  voter.stop()
  const writes = Array.from({ length: 5 }, () => zk.setData('/a', 'x'))
  await eventually('five are pending', () => zk.replica.metrics()['requestsPending']! >= 5)
  t.is(zk.replica.status().route, 'direct')
  await voter.kill()
  await Promise.all(writes)
})

/**
 * A voter and two observers, whose replicas get frequent writes only once a minute. Nobody notices
 * within a test that the voter is suspended.
 */
async function pacedSlowly(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const pace = { batchMs: 60_000, observerMsMax: 60_000, diskMs: 200 }
  const start = (): Promise<Remote> =>
    Remote.join(t, { dir, electionTimeout: 60_000 }, { internals: { timing: { pace } } })
  const [voter, bystander, observer] = [await start(), await start(), await start()]
  await voter.call('create', '/a', '')
  /** Suspends the voter while no other replica has the last write, and returns its zxid. */
  const suspendAfterWrites = async (): Promise<number> => {
    for (;;) {
      for (let made = 0; made < 100; made++) await observer.call('setData', '/a', 'earlier')
      const { mzxid } = await observer.call('setData', '/a', 'last')
      voter.stop()
      const live = (await openLiveState(dir, undefined, WAIT))!
      const statuses = await live.statuses().finally(() => live.close())
      if (statuses.length === 2 && statuses.every(({ state }) => state!.zxid < mzxid)) return mzxid
      voter.continue()
    }
  }
  const file = pathOf(temporaryDirectory(t), 'backup')
  return { dir, file, voter, bystander, observer, suspendAfterWrites }
}

const WAIT = { timeout: 1000 }

serial('no backup or read lacks a write that a blocked observer has resolved', async (t) => {
  const { dir, file, voter, bystander, observer, suspendAfterWrites } = await pacedSlowly(t)
  const resolved = await suspendAfterWrites()
  const gate = pathOf(temporaryDirectory(t), 'gate')
  const blocked = observer.call('blockUntil', gate)
  await eventually('the observer is blocked', () => existsSync(`${gate}.begun`))
  const live = (await openLiveState(dir, undefined, WAIT))!
  t.teardown(() => live.close())
  t.is(live.id, observer.id)
  const refused = { code: 'CONNECTION_LOSS' }
  await Promise.all([
    t.throwsAsync(live.znode('/a'), refused),
    t.throwsAsync(backup(dir, file, { ...WAIT, id: bystander.id }), refused),
    t.throwsAsync(backup(dir, file, WAIT), { ...refused, message: /replica 1 .* no answer/ }),
  ])
  t.false(existsSync(file))

  // Without a leader, the replica takes the txns from its View.
  const made = backup(dir, file, { id: observer.id })
  await voter.kill()
  t.true((await made).zxid >= resolved)
  writeFileSync(gate, '')
  await blocked
})
