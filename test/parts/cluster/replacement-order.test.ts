/** Which process a restart, a scaling or the memory limit stops next, and when. */
import { ScriptedWorkers } from './scripted-workers.js'
import type { ScriptedProcess } from './scripted-workers.js'
import test from 'ava'
import { outcomeOf } from '../../fake-process.js'

const leader = (...votersInSync: number[]) => ({ votes: [1], leads: true, voters: 3, votersInSync })
const VOTERS = /^enough voters to be in sync/
const maxMemory = 2 ** 24
const OVERSIZED = { excessiveBytes: 20 * 2 ** 20 + 1 }

test.serial(
  'surplus observers leave together, and voters one at a time, the leader last',
  async (t) => {
    const site = await new ScriptedWorkers(t, { workers: 6 }).started()
    for (const child of site.children) child.obeys = false
    for (const pid of [2, 3, 4]) site.child(pid).say({ votes: [pid], leads: pid === 2 })
    const scaled = site.supervisor.scale(1)
    for (const pids of [[5, 6], [3], [4], [2]]) {
      await site.advance(100)
      t.deepEqual(site.stopped, pids)
      for (const pid of pids) site.child(pid).exit(0)
      site.statuses.length = 0
    }
    t.is(await site.msOf(scaled), 0)
  },
)

test.serial('only a voter waits for another one that is stopping', async (t) => {
  for (const [own, other] of [
    [[1], [2]],
    [[], [2]],
    [[1], []],
  ] as const)
    for (const call of ['scale', 'restart']) {
      const site = await new ScriptedWorkers(t, { workers: 2, overlap: true }).started()
      site.child(1).say({ leads: true }).obeys = false
      site.child(2).say({ votes: own })
      if (call === 'restart') void site.supervisor.restart()
      await site.advance()
      site.child(1).say({ votes: other, failure: 'full' })
      if (call === 'scale') void site.supervisor.scale(1)
      site.setTimer(() => site.child(1).exit(0), 2000, false)
      const soonMs = call === 'scale' ? 0 : 500
      t.is(
        await site.msUntil(() => site.stopped.includes(2)),
        own.length + other.length === 2 ? 2000 : soonMs,
      )
    }
})

test.serial('a scaling judges only its new workers, and removes them if one fails', async (t) => {
  const site = await new ScriptedWorkers(t, { readyTimeout: 700 }).started()
  site.child().say({ inSync: false }).listen()
  const scaled = site.supervisor.scale(2)
  await site.advance(400)
  t.is(site.awaited, 'worker 2 to reach its minimum uptime')
  await site.advance(100)
  t.is(site.awaited, 'worker 2 to listen on a port')
  t.is(await site.msOf(scaled), 9500)
  site.program = undefined
  const failed = outcomeOf(site.supervisor.scale(4))
  t.is(await site.msUntil(() => failed() !== 'pending'), 700)
  t.deepEqual(
    [failed(), site.stopped],
    [
      'worker 3 was not ready within 700 ms: its program has not called open or join, or that call waits',
      [3, 4],
    ],
  )
})

test.serial('a replacement must serve only if the remaining workers have served', async (t) => {
  for (const pid of [1, 2]) {
    const site = await new ScriptedWorkers(t, { workers: 2, readyTimeout: 900 }).started()
    site.child(pid).listen()
    await site.supervisor.scale(1)
    const restarted = outcomeOf(site.supervisor.restart())
    await site.advance(900)
    t.regex(
      restarted(),
      pid === 1 ? /: it does not listen on a port and has not called/ : /^resolved$/,
    )
  }
})

test.serial(
  'a restart takes a stuck worker first, then observers, followers and the leader',
  async (t) => {
    const site = await new ScriptedWorkers(t, { workers: 4, minUptime: 700 }).started()
    site.child(1).say({ leads: true })
    site.child(2).say({ votes: [2] })
    site.child(4).say({ votes: [3], inSync: false })
    t.is(await site.msOf(site.supervisor.restart()), 10_000 + 4 * 700)
    t.deepEqual(site.stopped, [4, 3, 2, 1])
    t.deepEqual(
      site.supervisor.health().map(({ restarts }) => restarts),
      [0, 0, 0, 0],
    )
  },
)

test.serial(
  'a restart waits ten seconds for a missing voter, or for a port of a young worker',
  async (t) => {
    for (const isYoung of [false, true]) {
      const site = await new ScriptedWorkers(t, { workers: 2 }).started()
      if (isYoung) site.child(1).listen()
      else site.child(1).say(leader(1, 2))
      site.child(2).say({ votes: [2] })
      void site.supervisor.restart()
      t.regex(site.awaited, isYoung ? /^worker 2 to listen on a port$/ : VOTERS)
      t.is(await site.msUntil(() => site.stopped.length), isYoung ? 9000 : 10_000)
    }
  },
)

test.serial(
  'a successor does not take over while the majority needs the old process',
  async (t) => {
    const site = await new ScriptedWorkers(t, { workers: 3, overlap: true }).started()
    for (const pid of [2, 3]) site.child(pid).say({ votes: [pid] })
    site.child(1).say(leader(1, 2, 3))
    site.program = (child) => child.say({ isPinged: false })
    void site.supervisor.restart()
    await site.advance(500)
    t.deepEqual(
      [site.awaited, site.child(4).received],
      ['the event loop of worker 2 to answer', ['ping']],
    )
    t.deepEqual(
      site.supervisor.status().map(({ pid }) => pid),
      [1, 2, 4, 3],
    )
    site.child(1).say(leader(1, 2))
    site.child(4).say({ isPinged: true })
    await site.advance(11_000)
    t.deepEqual(site.stopped, [])
    t.regex(site.awaited, VOTERS)
    site.child(1).say(leader(1, 2, 3))
    await site.advance()
    t.deepEqual([site.stopped, site.notices], [[2], []])
  },
)

const SUCCESSORS: [(child: ScriptedProcess) => unknown, number, RegExp][] = [
  [
    (child) => child.say().listen().listen(),
    500,
    /^resolved note: worker 1: the old process had announced/,
  ],
  [(child) => child.say({ serves: true }), 1500, /^resolved$/],
  [(child) => child.say().listen(), 900, /it listens on 1 of the 2 ports of the former process/],
  [(child) => child.say(), 900, /it does not listen on a port/],
  [(child) => child.exit(3), 0, /^worker 1 has died with exit code 3; see its output$/],
  [
    (child) => child.say({ serves: true, isPinged: false }),
    1400,
    /^the event loop of worker 1 was blocked for 900 ms$/,
  ],
]

test.serial(
  'the old process stays unless its successor serves as it does, and answers',
  async (t) => {
    for (const [program, ms, expected] of SUCCESSORS) {
      const site = await new ScriptedWorkers(t, { overlap: true, readyTimeout: 900 }).started()
      site.child().listen().listen().events.onReadyMessage()
      site.program = program
      const outcome = outcomeOf(site.supervisor.restart())
      t.is(await site.msUntil(() => outcome() !== 'pending'), ms)
      const notices = site.notices.filter((text) => !text.includes('no worker listens'))
      t.regex([outcome(), ...notices].join(' '), expected)
      t.deepEqual(
        site.supervisor.status().map(({ pid }) => pid),
        [outcome() === 'resolved' ? 2 : 1],
      )
    }
  },
)

test.serial('a stuck process gets an overlap only if it serves', async (t) => {
  for (const serves of [false, true]) {
    const site = await new ScriptedWorkers(t, { overlap: true }).started()
    site.child().say({ inSync: false, serves })
    void site.supervisor.restart()
    await site.advance(10_000)
    t.deepEqual(
      site.supervisor.status().map(({ pid }) => pid),
      serves ? [1, 2] : [2],
    )
  }
})

test.serial(
  'an overlap warns of its memory, and a later restart drops its successor',
  async (t) => {
    const site = await new ScriptedWorkers(t, { workers: 2, overlap: true }).started()
    site.machine.overlapWarning = (sizes) => `sizes ${sizes.join()}`
    site.child(2).beat({ residentBytes: 5 })
    t.is(site.supervisor.overlapWarning(), 'sizes 5')
    const first = site.supervisor.restart()
    await site.advance(100)
    t.deepEqual([site.notices, site.supervisor.overlapWarning()], [['warning: sizes 5'], undefined])
    t.not(await site.msOf(Promise.all([first, site.supervisor.restart()])), Infinity)
    t.deepEqual(site.stopped, [3, 1, 2])
  },
)

test.serial('of two processes above maxMemory, the older one is replaced first', async (t) => {
  for (const [younger, older] of [
    [1, 2],
    [2, 1],
  ] as const) {
    const site = await new ScriptedWorkers(t, { workers: 3, maxMemory }).started()
    await site.msOf(site.supervisor.restart())
    site.child(3 + younger).exit(1)
    await site.advance(11_000)
    for (const pid of [3 + older, 7]) site.child(pid).say(OVERSIZED)
    await site.advance(2000)
    t.deepEqual(site.stopped.slice(3), [3 + older, 7])
    t.is(
      site.notices[0],
      `warning: worker ${older} is replaced: process ${3 + older} has exceeded its memory limit with 21 MiB`,
    )
    t.is(site.supervisor.health()[0]?.lastRestart?.cause, 'exceeding its memory limit with 21 MiB')
  }
})

test.serial(
  'maxMemory replaces a process after ten seconds, if the others can do without it',
  async (t) => {
    for (const [overlap, own, other, ms] of [
      [false, {}, {}, 9000],
      [false, {}, { inSync: false }, Infinity],
      [true, {}, { inSync: false }, 9000],
      [true, { inSync: false }, {}, Infinity],
      [true, leader(1, 2), { votes: [2, 3] }, Infinity],
    ] as const) {
      const site = await new ScriptedWorkers(t, { workers: 2, maxMemory, overlap }).started()
      site.child(1).say({ ...OVERSIZED, ...own })
      site.child(2).say(other)
      t.is(await site.msUntil(() => site.children.length > 2), ms)
    }
  },
)

test.serial('a warning names each queue job that maxMemory cuts off repeatedly', async (t) => {
  for (const overlap of [false, true]) {
    const site = await new ScriptedWorkers(t, { maxMemory, overlap }).started()
    const cutOff = (...items: string[]) => ({
      requests: 0,
      jobs: ['the consumer of /q', 'the lock /l', ...items.map((name) => `the item /q/${name}`)],
    })
    site.child().beat({ cutOff: cutOff('reloaded') })
    await site.msOf(site.supervisor.restart())
    for (const heartbeat of [
      { cutOff: cutOff('reloaded', 'huge') },
      { cutOff: cutOff('other') },
      // It is killed while the job still runs.
      { running: cutOff('huge', 'last') },
    ]) {
      const count = site.children.length
      site.child().say(OVERSIZED).beat(heartbeat)
      await site.msUntil(() => site.children.length > count)
      await site.advance(2000)
    }
    const named = site.notices.flatMap((text) => /has cut off (.*) again/.exec(text)?.[1] ?? [])
    t.deepEqual(named, ['the item /q/huge'])
  }
})

test.serial('a failed replacement for maxMemory is repeated after ten seconds', async (t) => {
  const site = await new ScriptedWorkers(t, { maxMemory, overlap: true }).started()
  site.child().say(OVERSIZED)
  site.program = (child) => child.pid === 2 && child.exit(3)
  t.is(await site.msUntil(() => site.children.length === 3), 19_000)
  await site.advance(1000)
  await site.msOf(site.supervisor.close())
  t.is(site.notices.length, 3)
  t.regex(
    site.notices[1]!,
    /^warning: process 1 keeps running above its memory limit: worker 1 has died/,
  )
})
