/**
 * The property `store-model`: `shared.store` behaves like its model (model.ts) under random calls
 * and faults. Odd seeds have one voter that publishes its zxid, and two observers, as in a shared
 * directory. Even seeds have three voters. In every third seed, the values of one key are in
 * chunks.
 *
 *   npm run long -- recipes --recipe store-model --seeds 500
 *   VIVARIUM_HISTORY=1 npm run long -- recipes --recipe store-model --seed 7    prints the history
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import { start } from '../../../../lib/open/start.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import type { Property, Subject, Trial, User } from '../property/frame.js'
import { operationsOf } from '../queue-model/changes.js'
import { stepClock } from '../support.js'
import { History, describe } from './history.js'
import { limitRequests } from './large-key.js'
import type { Consistency } from './model.js'
import { replay } from './replay.js'
import { Workload, nameOf } from './workload.js'

const CONSISTENCIES: readonly Consistency[] = ['linearizable', 'local']
/** The time of all wall clocks when the run begins. */
const START = 1_700_000_000_000
/** All users begin their calls at the multiples of this time, so that few calls overlap often. */
const ROUND_MS = 400

export const storeModelProperty: Property<Coordinator> = {
  name: 'store-model',
  clients: true,
  // A replica that has fallen behind catches up by a snapshot.
  bounds: { logBytesBeforeSnapshot: 16_000, logBytesRetained: 2000 },
  optionsOf: (seed) => ({
    ...(seed % 2 === 1 ? { replicas: 1, observers: 2, publishes: true } : { replicas: 3 }),
    // The first compaction is due after 5 s.
    faultMs: 8000,
    resume: seed % 5 !== 0,
  }),
  start: (trial) => new StoreSubject(trial),
}

class StoreSubject implements Subject<Coordinator> {
  readonly counts = {
    compactions: 0,
    chunks: 0,
    'linearizable reads without a message': 0,
  }
  readonly #trial: Trial
  readonly #history: History
  readonly #callers = new Map<Coordinator, string>()
  /** A session that resumes has several ids. */
  readonly #callersById = new Map<unknown, string>()
  #lastZxid = 0

  constructor(trial: Trial) {
    this.#trial = trial
    this.#history = new History(() => START + trial.now())
    const { machines, listener } = insideOf(trial.ensemble!).world
    for (const machine of machines) machine.wallOffset = START
    const applied = listener.applied.bind(listener)
    listener.applied = (process, after, entry) => {
      applied(process, after, entry)
      if (entry.zxid <= this.#lastZxid) return
      this.#lastZxid = entry.zxid
      this.#onCommit(entry.txn)
    }
  }

  #onCommit(txn: Txn): void {
    const caller = this.#callersById.get(txn.origin?.session) ?? 'an unknown session'
    const violation = this.#history.commit(caller, txn)
    if (violation !== undefined) this.#trial.fail(violation)
    for (const operation of operationsOf(txn.body)) {
      if (operation.kind === 'create' && operation.path.includes('-chunk-')) this.counts.chunks += 1
      if (operation.kind === 'create' && /-keys-\d+$/.test(operation.path))
        this.counts.compactions = this.#history.compactions.push(this.#history.now())
    }
  }

  async use(user: User<Coordinator>): Promise<void> {
    const { session, dice } = user
    const caller = `user ${this.#callers.size + 1} on ${user.isClient ? 'client' : 'replica'} ${user.process}`
    this.#callers.set(session, caller)
    stepClock(session, START + Math.floor(user.now) - session.clock.wall())
    // `open` would first wait for an import, which takes real time.
    const timeout = dice.pick([undefined, 1000, Infinity])
    const shared = await start({ session, timeout, onError: () => undefined }, {})
    const hasLargeKey = this.#trial.seed % 3 === 0
    if (hasLargeKey) limitRequests(session)
    const workload = new Workload(shared, caller, this.#history, dice, hasLargeKey)
    if (dice.chance(0.6)) workload.listen()
    const consistencies = dice.chance(0.3) ? CONSISTENCIES : [dice.pick(CONSISTENCIES)]
    const calls: Promise<void>[] = []
    while (user.goesOn()) {
      const writeShare = dice.pick([0, 0.3, 0.6])
      for (let left = dice.integer(10); left > 0; left -= 1) {
        const call = this.#call(user, workload, dice.pick(consistencies), dice.chance(writeShare))
        calls.push(call)
        if (dice.chance(0.25)) await call
        else if (dice.chance(0.3)) await user.sleep(6 * dice.next())
      }
      await user.sleep(ROUND_MS - (user.now % ROUND_MS) + 10 * dice.next())
    }
    await Promise.all(calls)
  }

  async #call(
    user: User<Coordinator>,
    workload: Workload,
    consistency: Consistency,
    isWrite: boolean,
  ): Promise<void> {
    const calledAt = user.now
    try {
      await (isWrite ? workload.write(consistency) : workload.read(consistency))
      // A local read also succeeds during an outage, so it shows no progress.
      if (isWrite || consistency !== 'local') user.achieved += 1
      // Each message takes virtual time.
      if (user.now === calledAt && consistency !== 'local')
        this.counts[`${consistency} reads without a message`] += 1
    } catch (error) {
      if (user.isOver || ['TimeoutError', 'OUTCOME_UNKNOWN'].includes(nameOf(error))) return
      this.#trial.fail(`a user of process ${user.process} was refused: ${String(error)}`)
    }
  }

  /** Only notes the ids of the sessions. `explain` checks the whole history. */
  violation(): undefined {
    for (const [{ id }, caller] of this.#callers) this.#callersById.set(id, caller)
  }

  /** The stores of `open` end only with their session. The property `store` checks the cleanup. */
  async finish(sessions: readonly Coordinator[]): Promise<void> {
    await Promise.all(sessions.map((session) => session.close({ timeout: 0 })))
  }

  leftover(): undefined {
    return undefined
  }

  explain(): string | undefined {
    const violation = replay(this.#history)
    if (process.env['VIVARIUM_HISTORY'] === '1') {
      for (const call of this.#history.calls)
        console.log(`${(call.start.time - START).toFixed(1)} ms ${describe(call)}`)
    }
    return violation
  }
}
