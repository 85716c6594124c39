/**
 * Properties of recipes with which processes meet: rendezvous, barriers, counters, persistent
 * ephemerals.
 */
import { codeOf } from '../../../../lib/core/base/kind.js'
import {
  Barrier,
  Counter,
  DoubleBarrier,
  PersistentEphemeral,
  Rendezvous,
} from '../../../../lib/recipes/index.js'
import type { Meeting } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import type { Property, Trial, User } from './frame.js'

const PATIENCE_MS_MAX = 1500

/**
 * Makes a call with a signal, and aborts it if it takes longer than `timeoutMs`.
 *
 * @returns `undefined` if the call was aborted.
 */
async function withTimeout<T>(
  user: User<Coordinator>,
  begin: (signal: AbortSignal) => Promise<T>,
  timeoutMs: number,
): Promise<T | undefined> {
  const abort = new AbortController()
  const doing = begin(abort.signal)
  doing.catch(() => undefined)
  let isDone = false
  void doing.then(
    () => (isDone = true),
    () => (isDone = true),
  )
  const end = user.now + timeoutMs
  try {
    while (!isDone && user.now < end && user.goesOn()) await user.sleep(10)
  } finally {
    if (!isDone) abort.abort('patience')
  }
  return doing.catch((error: unknown) => {
    const isOurs = error === 'patience' || codeOf(error) === 'OUTCOME_UNKNOWN'
    if (!isOurs || !abort.signal.aborted) throw error
    return undefined
  })
}

/** All processes get the same offer at one path, and one offer is accepted. */
const rendezvous: Property<Coordinator> = {
  name: 'rendezvous',
  clients: true,
  start: (trial) => {
    const met = new Map<string, Meeting>()
    const winners = new Map<string, number>()
    let round = 0
    const meet = (path: string, { data, token }: Meeting): void => {
      const before = met.get(path)
      if (before === undefined) met.set(path, { data, token })
      else if (before.token !== token || !before.data.equals(data)) {
        trial.fail(`met at ${path} at ${String(before.data)} and at ${String(data)}`)
      }
    }
    return {
      use: async (user) => {
        while (user.goesOn()) {
          const path = `/meet/${round}`
          const place = new Rendezvous(user.session, path)
          if (user.dice.integer(10) === 0) await user.session.patient.createPath(path)
          if (user.dice.integer(2) === 0) {
            const words = `${user.session.id} ${user.now}`
            const offer = await withTimeout(user, (signal) => place.offer(words, { signal }), 500)
            if (offer !== undefined) {
              meet(path, offer)
              if (offer.isMine) winners.set(path, (winners.get(path) ?? 0) + 1)
              if ((winners.get(path) ?? 0) > 1) trial.fail(`two offers won at ${path}`)
            }
          } else {
            const meeting = await withTimeout(user, (signal) => place.wait({ signal }), 500)
            if (meeting !== undefined) meet(path, meeting)
          }
          user.achieved += 1
          if (user.dice.integer(6) === 0) round += 1
          await user.sleep(user.dice.integer(40))
        }
      },
      violation: () => undefined,
      leftover: () => undefined,
    }
  },
}

/**
 * A `wait` that begins after the barrier was closed does not resolve before a process requests to
 * open it.
 */
const barrier: Property<Coordinator> = {
  name: 'barrier',
  clients: true,
  start: (trial) => {
    /**
     * The path of the present barrier. After a write with an unknown outcome there is a new one.
     */
    let path = '/barrier-0'
    let opening = 0
    /** True if the barrier was closed since the latest request to open it. */
    let isClosed = false
    let generation = 0
    const renew = (): void => {
      generation += 1
      path = `/barrier-${generation}`
      isClosed = false
      opening = 0
    }
    const surely = async (
      at: string,
      write: () => Promise<void>,
      done: () => void,
    ): Promise<void> => {
      try {
        await write()
        // This is checked at once, because `path` may change in the next tick.
        if (at === path) done()
      } catch (error) {
        if (at === path) renew()
        throw error
      }
    }
    return {
      use: async (user) => {
        while (user.goesOn()) {
          const at = path
          const it = new Barrier(user.session, at)
          const kind = user.dice.integer(6)
          if (kind === 0) {
            isClosed = false
            generation += 1
            opening += 1
            await surely(
              at,
              () => it.open(),
              () => (opening -= 1),
            )
          } else if (kind <= 2) {
            const since = opening === 0 ? generation : undefined
            await surely(
              at,
              () => it.close(),
              () => (isClosed ||= since === generation),
            )
          } else {
            const since = isClosed ? generation : undefined
            const pass = (signal: AbortSignal): Promise<true> =>
              it.wait({ signal }).then(() => {
                // This runs at the moment when `wait` resolves.
                if (since === generation && isClosed) trial.fail(`${at} was closed, and passed`)
                return true
              })
            await withTimeout(user, pass, user.dice.integer(PATIENCE_MS_MAX))
          }
          user.achieved += 1
          await user.sleep(user.dice.integer(60))
        }
      },
      violation: () => undefined,
      leftover: () => undefined,
    }
  },
}

/** One use of a double barrier by one session. */
interface Part {
  readonly session: Coordinator
  state: 'entering' | 'inside' | 'leaving' | 'gaveUp' | 'left'
}

/**
 * A member has entered only if the round has enough members. A member has left only if all living
 * members of the round have left.
 */
const doubleBarrier: Property<Coordinator> = {
  name: 'double-barrier',
  clients: true,
  start: (trial) => {
    const size = 2 + trial.dice.integer(2)
    const parts = new Map<Coordinator['id'], readonly Part[]>()
    const members = (session: Coordinator): Coordinator['id'][] => {
      const { data } = session.local.getDataSync('/double/ready', { encoding: 'json' })
      const ids = (data as string[]).map((name) => BigInt(/^-?\d+/.exec(name)?.[0] ?? 0))
      return ids.map((id) => (typeof session.id === 'bigint' ? id : Number(id)))
    }
    const entered = (session: Coordinator): Part[][] => {
      // The session may have ended meanwhile, and its user learns of that later.
      if (!session.alive) return []
      const round = members(session)
      if (new Set(round).size < size) trial.fail(`entered with ${round.length} of ${size}`)
      if (!round.includes(session.id)) trial.fail('entered a round of others')
      return round.map((id) => {
        const [now, before] = parts.get(id) ?? []
        if (now === undefined || now.state === 'left') trial.fail(`entered with ${id}: not there`)
        // A member that was counted and then aborted may be entering again by now.
        return [now, before?.state === 'gaveUp' ? before : undefined].filter((part) => !!part)
      })
    }
    const left = (round: readonly Part[][]): void => {
      for (const candidates of round) {
        const isIn = candidates.every(({ session, state }) => {
          return session.alive && (state === 'entering' || state === 'inside')
        })
        if (isIn) trial.fail(`left while ${candidates[0]?.session.id} is ${candidates[0]?.state}`)
      }
    }
    return {
      use: async (user) => {
        const { session, dice } = user
        const it = new DoubleBarrier(session, '/double', size)
        // A member that waits enters again in the next session. One that is inside has left with
        // its session.
        let present: Part | undefined
        let waitedIn: Coordinator[] = []
        session.on('resume', (next) => {
          if (present?.state !== 'entering') return
          waitedIn.push(next)
          const first = present
          parts.set(next.id, [
            {
              session: next,
              get state() {
                return first.state
              },
            },
          ])
        })
        while (user.goesOn()) {
          const part: Part = { session: session.current, state: 'entering' }
          parts.set(session.id, [part, ...(parts.get(session.id) ?? []).slice(0, 1)])
          present = part
          waitedIn = [part.session]
          const patience = dice.integer(4) === 0 ? dice.integer(300) : 8000
          let round: Part[][] = []
          const pass = (signal: AbortSignal): Promise<true> => {
            signal.addEventListener('abort', () => (part.state = 'gaveUp'))
            return it.enter({ signal }).then(() => {
              // The round may have begun with this member just before one of its sessions expired.
              const ids = session.alive ? members(session) : []
              round = entered(waitedIn.find(({ id }) => ids.includes(id)) ?? session.current)
              part.state = 'inside'
              return true
            })
          }
          if ((await withTimeout(user, pass, patience)) === undefined) {
            // If only two sessions are left, three members cannot meet. So an aborted attempt
            // counts as progress.
            if (size > 2) user.achieved += 1
            continue
          }
          await user.sleep(dice.integer(80))
          part.state = 'leaving'
          await it.leave().then(() => left(round))
          part.state = 'left'
          user.achieved += 1
          await user.sleep(dice.integer(40))
        }
      },
      violation: () => undefined,
      leftover: (session) => {
        if (session.existsSync('/double') === null) return undefined
        const names = session.getChildrenSync('/double').children.filter((name) => name !== 'ready')
        return names.length === 0 ? undefined : `members ${names.join(', ')}`
      },
    }
  },
}

/** Each addition gets its own sum, and the final count is the number of additions. */
const counter: Property<Coordinator> = {
  name: 'counter',
  clients: true,
  start: (trial) => {
    const sums = new Set<number>()
    let began = 0
    return {
      use: async (user) => {
        const count = new Counter(user.session, '/deep/count')
        const addOne = async (): Promise<void> => {
          began += 1
          const sum = await user.unlessExpired(count.add(1))
          if (sum === undefined) return
          if (sums.has(sum)) trial.fail(`the sum ${sum} twice`)
          sums.add(sum)
          if (sum > began) trial.fail(`${sum} of ${began}`)
          user.achieved += 1
        }
        while (user.goesOn()) {
          await Promise.all(Array.from({ length: 1 + user.dice.integer(3) }, addOne))
          await user.sleep(user.dice.integer(60))
        }
      },
      violation: () => undefined,
      leftover: (session) => {
        const { value } = new Counter(session, '/deep/count')
        if (value >= sums.size && value <= began) return undefined
        return `${value} after ${sums.size} to ${began}`
      },
    }
  },
}

/** One object of a process. Its users change with the sessions of the process. */
interface Watched {
  user: User<Coordinator>
  readonly one: PersistentEphemeral<Coordinator>
  readonly isAlone: boolean
  /** The session that has been connected without interruption since `since`. */
  session: Coordinator | undefined
  since: number
  freeSince: number
}

/** The objects last as long as their replica, or as the client that they were made with. */
function ownerOf({ isClient, session }: User<Coordinator>): object {
  return isClient ? session : session.origin.context
}

const PATIENCE_FOR_ZNODE_MS = 2500
const PATIENCE_FOR_FREE_MS = 500
/** A run in real time is never calm, because its machine may be busy. */
const BUSY_FACTOR = 10

/**
 * A path has one holder at a time. If no other process wants the path, its znode exists when the
 * process has had a leader for a while.
 */
const persistentEphemeral: Property<Coordinator> = {
  name: 'persistent-ephemeral',
  clients: true,
  start: (trial) => {
    const all = new Set<Watched>()
    const owned = new Map<object, Watched[]>()
    const make = (user: User<Coordinator>, path: string, isAlone: boolean): Watched => {
      const options = { sessionTimeout: 1500 }
      const one = new PersistentEphemeral(user.session, path, 'x', options)
      one.on('created', (_token, session) => {
        const stat = session.alive ? session.local.existsSync(path) : null
        if (stat !== null && stat.ephemeralOwner !== session.id) trial.fail('not its own')
      })
      one.on('failed', (error) => {
        const isOver = ['REPLICA_FAILED', 'SESSION_CLOSED'].includes(codeOf(error) ?? '')
        if (!isOver) trial.fail(`it failed: ${String(error)}`)
      })
      const watched = { user, one, isAlone, session: undefined, since: trial.now(), freeSince: 0 }
      all.add(watched)
      return watched
    }
    const close = async (user: User<Coordinator>): Promise<void> => {
      const { session } = user
      const made = owned.get(ownerOf(user)) ?? []
      owned.delete(ownerOf(user))
      for (const watched of made) all.delete(watched)
      const ids = made.map(({ one }) => one.session?.id)
      await Promise.all(made.map(({ one }) => one.close()))
      for (const { one } of made) {
        const stat = session.alive && !user.isClient ? session.local.existsSync(one.path) : null
        if (stat !== null && ids.includes(stat.ephemeralOwner)) trial.fail('closed, and there')
      }
    }
    return {
      use: async (user) => {
        const owner = ownerOf(user)
        const own = `/lasting/${user.process}`
        try {
          while (user.goesOn()) {
            if (!owned.has(owner)) {
              owned.set(owner, [make(user, own, true), make(user, '/lasting/shared', false)])
            }
            for (const watched of owned.get(owner) ?? []) watched.user = user
            await user.sleep(user.dice.integer(300))
            user.achieved += 1
            if (user.dice.integer(8) === 0) await user.session.delete(own).catch(() => undefined)
            if (user.dice.integer(80) === 0) await close(user)
          }
          if (!user.isStopping && !user.isOver) return
          // All faults have ended by now, and no user deletes the znode any more.
          const isMissing = ({ one, isAlone }: Watched): boolean =>
            isAlone && one.token === undefined
          const end = user.now + PATIENCE_FOR_ZNODE_MS * (trial.isCalm() ? 1 : BUSY_FACTOR)
          while (owned.get(owner)?.some(isMissing) === true) {
            await user.sleep(10)
            if (user.now > end) return trial.fail(`${own} did not come again`)
          }
        } finally {
          // In this phase no other user continues with the objects of the process, so they are
          // closed here.
          if (user.isStopping || user.isClient) await close(user)
        }
      },
      violation: () => missing(trial, all) ?? doubled(trial, all),
      leftover: (session) => {
        if (session.existsSync('/lasting') === null) return undefined
        const names = session.getChildrenSync('/lasting').children
        return names.length === 0 ? undefined : `ephemerals ${names.join(', ')}`
      },
    }
  },
}

function missing(trial: Trial, all: Iterable<Watched>): string | undefined {
  for (const watched of all) {
    const { one, isAlone, user } = watched
    const { session } = user
    const isConnected = session.state === 'connected' && session.alive
    // A client has no copy of the znode to compare with. Its user checks in the end that the znode
    // is there.
    const isWell = isConnected && trial.isCalm() && !user.isClient
    if (!isAlone || !isWell || session !== watched.session || one.token !== undefined) {
      watched.session = session
      watched.since = trial.now()
      watched.freeSince = trial.now()
      continue
    }
    // The path is free, and there is a session that can create the znode.
    const isFree = one.session?.state === 'connected' && session.local.existsSync(one.path) === null
    if (!isFree) watched.freeSince = trial.now()
    const isLate =
      trial.now() - watched.since > PATIENCE_FOR_ZNODE_MS ||
      trial.now() - watched.freeSince > PATIENCE_FOR_FREE_MS
    if (isLate) return `process ${user.process} has a leader and no znode at ${one.path}`
  }
  return undefined
}

function doubled(trial: Trial, all: Iterable<Watched>): string | undefined {
  const holders = [...all].filter(({ one, isAlone }) => !isAlone && one.token !== undefined)
  if (holders.length <= 1) return undefined
  return `held by ${holders.map(({ user }) => user.process).join(', ')} at ${trial.now()}`
}

export const COORDINATION_PROPERTIES: readonly Property<Coordinator>[] = [
  rendezvous,
  barrier,
  doubleBarrier,
  counter,
  persistentEphemeral,
]
