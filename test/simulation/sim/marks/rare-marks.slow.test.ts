/**
 * Reaches each mark that random seeds seldom reach. A scenario makes its mark likely with any seed,
 * so it survives changes of the timing and of the messages.
 */
import test from 'ava'
import type { Message } from '../../../../lib/core/replica/message.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import { ScriptedRun } from './scripted-run.js'
import type { Scenario } from './scripted-run.js'
import { MARKS } from './table.js'
import { RARE } from './unseen.js'

/** A scenario must reach its mark with one of this many seeds. */
const SEEDS_MAX = 20

/** Bounds with which the log is trimmed all the time. */
const SHORT_LOG = { logBytesBeforeSnapshot: 400, logBytesRetained: 0, snapshotSliceBytes: 150 }

/** Isolates a follower until it needs a snapshot. */
async function leaveBehind(run: ScriptedRun, leader: Machine, follower: Machine): Promise<void> {
  run.isolate(follower)
  await run.wait(2 * run.options.timing.silenceMs)
  await run.until(() => leader.disk.base > follower.disk.lastZxid)
  run.world.network.unblockAll()
}

function followerOf({ world }: ScriptedRun, leader: Machine): Machine {
  return world.machine(leader.id === 1 ? 2 : 1)
}

async function crashAt(run: ScriptedRun, kind: Message['kind']): Promise<void> {
  const receiver = await run.receiverOf(kind)
  if (receiver !== undefined) run.world.kill(receiver, 1)
}

const restartAlone: Scenario = {
  options: { size: 1 },
  bounds: { startsWithNewEpoch: 0 },
  async script(run, leader) {
    run.world.kill(leader, 1)
    await run.wait(100)
  },
}

function crashInSnapshot(kind: Message['kind']): Scenario {
  return {
    bounds: SHORT_LOG,
    async script(run, leader) {
      await leaveBehind(run, leader, followerOf(run, leader))
      await crashAt(run, kind)
    },
  }
}

/** A View sleeps until its session expires. It wakes while the disk delays the decision. */
const askAfterExpiry: Scenario = {
  options: { size: 1, sessionTimeoutsMs: [500], pipelineMax: 1000 },
  // Half of these znodes are ephemeral.
  mix: { createSequential: 100 },
  async script(run, leader) {
    const view = leader.process?.views[0]
    leader.stalledUntil = run.now + 2000
    await run.wait(300)
    view?.actor.pause()
    await run.wait(1500)
    view?.resume()
    await run.wait(500)
  },
}

const SCENARIOS: Readonly<Record<(typeof RARE)[number], Scenario>> = {
  'start-single-member': restartAlone,
  'epoch-kept': restartAlone,
  'old-leader-proposes': {
    // The leader sleeps through an election, and wakes with requests in its inbox.
    async script(run, leader) {
      run.isolate(leader)
      leader.process?.actor.pause()
      await run.until(() => run.leaders.length > 1)
      leader.process?.resume()
    },
  },
  'snap-cut-before-nodes': crashInSnapshot('snap'),
  'snap-cut-before-newleader': crashInSnapshot('snapEnd'),
  'snapshot-void': {
    bounds: { ...SHORT_LOG, snapshotSliceBytes: 1 },
    // The follower's own snapshot stands still while it falls behind, and is slow afterwards.
    async script(run, leader) {
      const follower = followerOf(run, leader)
      follower.slowUntil = Infinity
      await run.wait(1000)
      follower.process?.actor.pause()
      await leaveBehind(run, leader, follower)
      follower.process?.resume()
      await run.receiverOf('newLeader')
    },
  },
  trunc: {
    // Only the old leader gets requests, so the new one has no txn to put in their place.
    async script(run, leader) {
      for (const { process } of run.others(leader)) process?.views[0]?.actor.pause()
      await run.wait(100)
      run.isolate(leader)
      await run.until(() => run.leaders.some((each) => each !== leader))
      run.world.network.unblockAll()
      await run.wait(1000)
    },
  },
  'register-closes': {
    options: { size: 1, observers: 1 },
    // The observer restarts while the opening of one of its sessions is undecided.
    async script(run, leader) {
      const observer = followerOf(run, leader)
      await run.wait(500)
      leader.stalledUntil = run.now + 1000
      observer.process?.addView()
      await run.wait(200)
      run.world.kill(observer, 1)
      run.world.start(observer)
      await run.wait(800)
    },
  },
  'request-after-close-proposed': askAfterExpiry,
  'ephemeral-after-close-proposed': askAfterExpiry,
  // The expiry queues up behind the session's writes.
  'expiry-with-own-write': { ...askAfterExpiry, bounds: { outstandingProposalsMax: 4 } },
  'left-synchronization-some-acks': {
    options: { size: 5 },
    async script(run, leader) {
      run.world.kill(leader, 1)
      await crashAt(run, 'ackNewLeader')
    },
  },
  'left-synchronization-own-disk': {
    async script(run, leader) {
      run.world.kill(leader, 1)
      const next = await run.receiverOf('ackEpoch')
      if (next !== undefined) next.stalledUntil = run.now + 500
      await crashAt(run, 'ackNewLeader')
    },
  },
  'attach-proposed-twice': {
    options: { remotes: { count: 3, burstEveryMs: 60, move: 0.8 } },
    // The leader hears the requests, but nobody hears its proposals.
    async script(run, leader) {
      await run.wait(200)
      for (const { id } of run.others(leader)) run.world.network.block(leader.id, id)
      await run.wait(100)
      run.world.kill(leader, 1)
      await run.until(() => run.leaders.length > 0)
    },
  },
  'moved-by-snapshot': {
    options: { remotes: { count: 5, burstEveryMs: 150, move: 0.4 } },
    bounds: SHORT_LOG,
    async script(run, leader) {
      await run.wait(200)
      await leaveBehind(run, leader, followerOf(run, leader))
    },
  },
}

for (const mark of RARE) {
  test.serial(`every guarantee holds when ${MARKS[mark]} (${mark})`, async (t) => {
    t.timeout(120_000)
    for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
      const { violation, marks } = await ScriptedRun.play(seed, SCENARIOS[mark])
      t.is(violation, undefined, `seed ${seed}`)
      if (marks.counts.has(mark)) return
    }
    t.fail(`none of ${SEEDS_MAX} seeds has reached the mark`)
  })
}
