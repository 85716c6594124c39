/** The state spaces: their initial states and their allowed actions. */
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { emptyImage, logOf, memberImage } from './images.js'
import type { Library } from './library.js'
import { VOTER_IDS } from './machine.js'
import { zabKind } from './zab-machine.js'
import { membersOf, runUntil } from './progress.js'
import { replicaKind } from './replica-machine.js'
import type { Action } from './action.js'
import { memberAt } from './pair.js'
import { World } from './world.js'
import type { Budget, Row, WorldOptions } from './row.js'

export interface Space {
  readonly name: string
  readonly about: string
  /** The space is explored once with each budget. */
  readonly budgets: readonly Partial<Budget>[]
  /** A budget for a run of a few seconds. */
  readonly small: Partial<Budget>
  /** True if liveness is checked from every state, not only from the final ones. */
  readonly checksEveryState?: true
  /** The maximum depth, for spaces that are too large to explore completely. */
  readonly depth?: number
  begin(library: Library): { readonly world: World; readonly starts: readonly Row[] }
}

export const NOTHING: Budget = { crashes: 0, breaks: 0, stalls: 0, asks: 0, elections: 0 }

function peers(library: Library, options: Partial<WorldOptions>): World {
  const { voterIds = VOTER_IDS } = options
  return new World({
    kind: zabKind(library, voterIds),
    voterIds,
    requests: ['a', 'b'],
    overlap: false,
    oracle: true,
    proposedOnce: ({ txn }) => (typeof txn === 'string' && txn.length === 1 ? txn : undefined),
    ...options,
  })
}

const AT_FIRST = { accepted: 1, current: 1 }

function act(world: World, row: Row, ...actions: Action[]): Row {
  let next = row
  for (const action of actions) next = world.after(next, world.number(action))
  return next
}

/** Makes `leader` lead and `followers` follow it. */
function elect(world: World, start: Row, leader: number, followers: readonly number[]): Row {
  const before = world.withBudget(start, { ...NOTHING, elections: 1 })
  let row = act(world, before, { kind: 'lead', member: leader })
  for (const member of followers) {
    const link = world.facts(row, member)?.links[leader] ?? 0
    row = act(world, row, { kind: 'follow', member, other: leader, link })
  }
  return row
}

function isServing(world: World, row: Row, ids: readonly number[]): boolean {
  return membersOf(world, row).every(([member, facts]) => !ids.includes(member) || facts.serving)
}

/** The first leads, and these follow, all of them up to date. */
function established(world: World, start: Row, leader: number, followers: readonly number[]): Row {
  const row = elect(world, start, leader, followers)
  return runUntil(world, row, (each) => {
    return isServing(world, each, [leader, ...followers]) && world.pending(each).length === 0
  })
}

/**
 * One member has a snapshot instead of a log, one has the whole log, and one only its beginning.
 */
function differentLogs(world: World): Row {
  const log = logOf('1:1', '1:2', '2:1')
  const epochs = { accepted: 2, current: 2 }
  const images = [
    memberImage(1, epochs, log, { base: log[1]?.zxid ?? 0 }),
    memberImage(2, epochs, log),
    memberImage(3, AT_FIRST, logOf('1:1')),
  ]
  return world.begin(images, log.slice(0, 2), NOTHING)
}

/**
 * The last member alone has logged a txn. The others have continued without it in the next epoch.
 */
function parted(world: World): Row {
  const log = logOf('1:1', '2:1')
  const epochs = { accepted: 2, current: 2 }
  const images = [
    memberImage(1, epochs, log),
    memberImage(2, epochs, log.slice(0, 1)),
    memberImage(3, AT_FIRST, logOf('1:1', '1:2')),
  ]
  return world.begin(images, log.slice(0, 1), NOTHING)
}

function beginLooking(world: World): Row {
  const logs = [logOf('1:1', '1:2'), logOf('1:1', '1:2'), logOf('1:1')]
  const images = logs.map((log, index) => memberImage(index + 1, AT_FIRST, log))
  return world.begin(images, logOf('1:1'), NOTHING)
}

/**
 * The first two members have the same zxids, but the log of the second is wrong. Its id would win
 * the election.
 */
function beginWithWrongLog(world: World): Row {
  const log = logOf('1:1', '1:2')
  const images = [
    memberImage(1, AT_FIRST, log),
    { ...memberImage(2, AT_FIRST, log), needsSnapshot: true },
    memberImage(3, AT_FIRST, log.slice(0, 1)),
  ]
  return world.begin(images, log, NOTHING)
}

/** All links are up, and the first votes are in flight. The member `away` is down permanently. */
function looking(world: World, away: number | undefined, start = beginLooking(world)): Row {
  let row = world.withBudget(start, { ...NOTHING, crashes: 1 })
  if (away !== undefined) row = act(world, row, { kind: 'leave', member: away, kept: 0 })
  for (const pair of [0, 1, 2]) {
    for (const end of [0, 1] as const) {
      const kind = world.links(row, pair)[0]?.broken === true ? 'hearDown' : 'deliver'
      if (!world.isGone(row, pair, end)) row = act(world, row, { kind, pair, generation: 1, end })
    }
  }
  return row
}

/** Whole replicas; the last has a session, the others keep a short log. */
function replicas(library: Library, options: Partial<WorldOptions>): World {
  const short = { logBytesBeforeSnapshot: 3000, logBytesRetained: 0 }
  return peers(library, {
    kind: replicaKind(library, (id) => (id < 3 ? short : {})),
    proposedOnce: ({ txn }) => {
      const { origin } = txn as Txn
      return origin === undefined ? undefined : `request ${origin.session}/${origin.cxid}`
    },
    ...options,
  })
}

/** Delivers all messages except those to these members, which follow no leader. */
function settleWithout(world: World, start: Row, ...left: readonly number[]): Row {
  let row = start
  for (;;) {
    const next = world.pending(row).find((number) => {
      const action = world.actions.at(number)
      if ('member' in action) return !left.includes(action.member)
      return !('end' in action) || !left.includes(memberAt(action.pair, action.end)[0])
    })
    if (next === undefined) return row
    row = world.after(row, next)
  }
}

/** The last member has made a request whose txn was trimmed from the log. */
function behindSnapshot(world: World): Row {
  const images = [1, 2, 3].map((id) => memberImage(id, AT_FIRST, []))
  let row = established(world, world.begin(images, [], NOTHING), 0, [1, 2])
  const settle = (): void => {
    row = runUntil(world, row, (each) => world.pending(each).length === 0)
  }
  for (const member of [0, 2]) {
    row = act(world, row, { kind: 'request', member, request: 'session' })
    settle()
  }
  row = act(world, row, { kind: 'request', member: 2, request: 'r1' })
  row = settleWithout(world, row, 2)
  const last = world.facts(row, 2)?.lastZxid ?? 0
  row = act(world, world.withBudget(row, { ...NOTHING, breaks: 1 }), {
    kind: 'break',
    pair: 1,
    generation: 1,
  })
  row = act(world, row, { kind: 'hearDown', pair: 1, generation: 1, end: 1 })
  while (world.image(row, 0).base <= last || world.image(row, 1).base <= last) {
    row = act(world, row, { kind: 'request', member: 0, request: 'sync' })
    row = settleWithout(world, row, 2)
  }
  return row
}

/** The first of these voters leads; the other members observe. */
function changing(
  library: Library,
  voterIds: readonly number[],
  requests: readonly string[],
): ReturnType<Space['begin']> {
  const world = peers(library, { voterIds, requests })
  const log = logOf('1:1')
  const images = [1, 2, 3].map((id) => memberImage(id, AT_FIRST, log, { voterIds }))
  const row = world.begin(images, log, NOTHING)
  return { world, starts: [established(world, row, 0, [1, 2])] }
}

/**
 * Member 2 has accepted an epoch that the others do not know. They have removed it, and have a
 * leader.
 */
function removedWhileAway(world: World): Row {
  const change = { voterIds: [1, 3], removed: 2 }
  const removal = { zxid: makeZxid(2, 1), txn: 'voters 1,3', registration: change }
  const log = [...logOf('1:1'), removal]
  const images = VOTER_IDS.map((id) => {
    if (id === 2) return memberImage(id, { accepted: 5, current: 1 }, log.slice(0, 1))
    return memberImage(id, { accepted: 2, current: 2 }, log)
  })
  const row = world.begin(images, log, NOTHING)
  return settleWithout(world, elect(world, row, 2, [0]), 1)
}

/**
 * Member 1 alone has logged the removal of member 4. Member 3 leads the others in the next epoch,
 * and has removed member 1. Member 2 has adopted that epoch, but has not received the removal.
 */
function twoLists(world: World): Row {
  const { voterIds } = world.options
  const log = logOf('1:1')
  const change = { voterIds: [1, 2, 3], removed: 4 }
  const longer = [...log, { zxid: makeZxid(1, 2), txn: 'voters 1,2,3', registration: change }]
  const images = voterIds.map((id) => {
    return memberImage(id, AT_FIRST, id === 1 ? longer : log, { voterIds })
  })
  const row = elect(world, world.begin(images, log, NOTHING), 2, [1, 3])
  const led = world.withBudget(settleWithout(world, row, 0), { ...NOTHING, asks: 1, breaks: 1 })
  const parted = act(
    world,
    led,
    { kind: 'ask', member: 2 },
    { kind: 'break', pair: 2, generation: 1 },
    { kind: 'hearDown', pair: 2, generation: 1, end: 0 },
  )
  return settleWithout(world, parted, 0, 1)
}

export const SPACES: readonly Space[] = [
  {
    name: 'wiped-voter',
    about: 'a wiped voter gets its vote back, beside a leader that may be stale',
    budgets: [
      { elections: 1, breaks: 1, asks: 1 },
      { elections: 1, crashes: 1, asks: 1 },
    ],
    small: { elections: 1, breaks: 1 },
    begin: (library) => {
      const world = peers(library, {})
      const log = logOf('1:1')
      const voters = [1, 2].map((id) => memberImage(id, AT_FIRST, log))
      const row = world.begin([...voters, emptyImage(3, 'b')], log, NOTHING)
      // The wiped member has not contacted the leader yet.
      return { world, starts: [settleWithout(world, elect(world, row, 0, [1]), 2)] }
    },
  },
  {
    name: 'bootstrap',
    about: 'a bootstrap that stops half-way',
    budgets: [
      { elections: 2, crashes: 1 },
      { elections: 2, breaks: 1 },
      { elections: 2, stalls: 1 },
    ],
    small: { elections: 1, crashes: 1 },
    begin: (library) => {
      const world = peers(library, {})
      const images = [1, 2, 3].map((id) => emptyImage(id))
      return { world, starts: [world.begin(images, [], NOTHING)] }
    },
  },
  {
    name: 'new-leader',
    about: 'a leader between NEWLEADER and UPTODATE, with a longer log than its followers',
    budgets: [
      { elections: 1, crashes: 1, asks: 1 },
      { elections: 1, breaks: 1, asks: 1 },
      { elections: 1, stalls: 1 },
    ],
    small: { crashes: 1 },
    begin: (library) => {
      const world = peers(library, {})
      const logs = [logOf('1:1', '1:2'), logOf('1:1'), logOf('1:1')]
      const images = logs.map((log, index) => memberImage(index + 1, AT_FIRST, log))
      const row = elect(world, world.begin(images, logOf('1:1'), NOTHING), 0, [1, 2])
      const start = runUntil(world, row, (each) => {
        return world.facts(each, 0)?.stage === 'synchronization'
      })
      return { world, starts: [start] }
    },
  },
  {
    name: 'lost-ack',
    about:
      'a link breaks after its proposals were logged, and the members reconnect with equal logs',
    budgets: [
      { elections: 1, breaks: 1, asks: 2 },
      { elections: 0, stalls: 1, asks: 2 },
    ],
    small: { breaks: 1, asks: 1 },
    begin: (library) => {
      const world = peers(library, { overlap: true })
      const images = [1, 2, 3].map((id) => memberImage(id, AT_FIRST, logOf('1:1')))
      const row = world.begin(images, logOf('1:1'), NOTHING)
      return { world, starts: [established(world, row, 0, [1, 2])] }
    },
  },
  {
    name: 'resubmission',
    about: 'requests of a replica that is caught up by SNAP (whole replicas)',
    budgets: [
      { elections: 1, crashes: 1 },
      { elections: 1, breaks: 1, asks: 1 },
    ],
    small: { asks: 1 },
    begin: (library) => {
      const world = replicas(library, { requests: ['r2'] })
      return { world, starts: [behindSnapshot(world)] }
    },
  },
  {
    name: 'synchronization',
    about: 'logs that differ, under either leader: DIFF, TRUNC across epochs, SNAP',
    budgets: [
      { elections: 1, crashes: 1, asks: 1 },
      { elections: 1, breaks: 1, asks: 1 },
      { elections: 1, stalls: 1, asks: 1 },
      { elections: 2, asks: 2 },
    ],
    small: { elections: 1, asks: 1 },
    begin: (library) => {
      const world = peers(library, {})
      const starts = [differentLogs(world), parted(world)]
      return { world, starts }
    },
  },
  {
    name: 'new-voter',
    about: 'one of two voters is removed, and another one is added',
    budgets: [
      { elections: 1, asks: 2 },
      { elections: 1, crashes: 1, asks: 1 },
      { elections: 1, breaks: 1, asks: 1 },
      { stalls: 1, asks: 1 },
    ],
    small: { asks: 2 },
    begin: (library) => changing(library, [1, 2], ['remove 2', 'add 3']),
  },
  {
    name: 'removed-leader',
    about: 'a voter is added to two, and their leader is removed',
    budgets: [
      { elections: 1, asks: 2 },
      { elections: 1, crashes: 1, asks: 1 },
      { elections: 1, breaks: 1, asks: 1 },
      { stalls: 1, asks: 1 },
    ],
    small: { asks: 2 },
    begin: (library) => changing(library, [1, 2], ['add 3', 'remove 1']),
  },
  {
    name: 'removed-voters',
    about: 'two of three voters are removed',
    budgets: [
      { elections: 1, asks: 2 },
      { breaks: 1, asks: 2 },
    ],
    small: { asks: 2 },
    begin: (library) => changing(library, [1, 2, 3], ['remove 3', 'remove 2']),
  },
  {
    name: 'promised-voter',
    about:
      'a voter that has accepted a newer epoch is removed while it is away, and is added again',
    budgets: [{ elections: 1, asks: 1 }, { breaks: 1 }],
    small: { asks: 1 },
    begin: (library) => {
      const world = peers(library, { requests: ['add 2'] })
      return { world, starts: [removedWhileAway(world)] }
    },
  },
  {
    name: 'two-lists',
    about: 'of four voters, two leaders of different epochs remove one each',
    budgets: [{ elections: 1 }],
    small: { elections: 1 },
    begin: (library) => {
      const voterIds = [1, 2, 3, 4]
      const world = peers(library, { voterIds, requests: ['remove 1'] })
      return { world, starts: [twoLists(world)] }
    },
  },
  {
    name: 'elections',
    about: 'real elections of any two, with different logs, while the third is away',
    budgets: [{ crashes: 1 }, { breaks: 1 }, { crashes: 1, stalls: 1 }],
    checksEveryState: true,
    small: { crashes: 1 },
    begin: (library) => {
      const world = peers(library, { oracle: false })
      return { world, starts: [0, 1, 2].map((away) => looking(world, away)) }
    },
  },
  {
    name: 'wrong-log',
    about:
      'a member with a wrong log and one with a correct log elect a leader, while the third is away',
    budgets: [{ crashes: 1 }, { breaks: 1 }, { stalls: 1 }],
    checksEveryState: true,
    small: { breaks: 1 },
    begin: (library) => {
      const world = peers(library, { oracle: false })
      return { world, starts: [looking(world, 2, beginWithWrongLog(world))] }
    },
  },
  {
    name: 'late-member',
    about: 'a member joins by a real election when the two others already have a leader',
    budgets: [{}],
    small: {},
    begin: (library) => {
      const world = peers(library, { oracle: false })
      return {
        world,
        starts: [0, 1, 2].map((late) => settleWithout(world, beginLooking(world), late)),
      }
    },
  },
  {
    name: 'elections-of-three',
    about: 'real elections of three members, up to a maximum depth',
    budgets: [{}],
    depth: 22,
    small: {},
    begin: (library) => {
      const world = peers(library, { oracle: false })
      return { world, starts: [looking(world, undefined)] }
    },
  },
]
