/**
 * Runs the *final attempt* of an item that may be crashing processes. It runs *alone* if it can:
 * no other final attempt runs in its thread (turns.ts), and no other item of its queue runs in its
 * session (admission.ts). Only a crash of such an attempt makes a dead letter (retries.ts).
 *
 * Jobs can run for hours, and can wait for each other. So final attempts wait for each other only
 * for a time: one then starts beside the other, which *cedes* its right to run alone. The time
 * limits grow with each such attempt that crashes, so that a slow poison job is caught too.
 *
 * A *coordinated* attempt (`coordinateFinalAttempts`) also takes turns with those of other
 * processes. It can wait for minutes, so it holds up the jobs of its queue only for a time too.
 */
import { SESSION_ENDED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { abortable } from '../../common/requests.js'
import { waitFor } from '../../common/wait-for.js'
import type { Claim } from '../index/claim.js'
import { logJob } from '../queue-log.js'
import type { Admission, Run, RunningItems } from './admission.js'
import { cede, cededCount, deadLetterReason, excessCrashes, fetchCrashes } from './retries.js'
import type { RetryRules } from './retries.js'
import { POLL_MS } from './turns.js'
import type { Turn, Turns } from './turns.js'

/** How long a coordinated attempt holds back its queue, before or during its turn. */
const HOLD_MS = 2000
/**
 * How long an attempt with the turn waits for running jobs, and how long it keeps other final
 * attempts waiting.
 */
const PATIENCE_MS = 10_000
/** The factor for `HOLD_MS` after each ceded attempt, and for `PATIENCE_MS` after each crash. */
const GROWTH = 4
/** After each ceded attempt, an item asks this much later for the turn, so that others go first. */
const DEFERENCE_MS = 1000

/** What a final attempt needs of its `consume` call. */
export interface Worker {
  readonly rules: RetryRules
  readonly admission: Admission
  readonly turns: Turns
  /** Aborted when no further item may start. */
  readonly signal: AbortSignal
  readonly hasCapacity: () => boolean
  /**
   * Locks the item and starts it. With `bury`, its job is not called. Resolves with `undefined` if
   * the item was not started.
   */
  readonly start: (claim: Claim, how: Start) => Promise<Run | undefined>
}

export type Start = 'alone' | 'shared' | 'bury'

export class FinalAttempt {
  readonly #worker: Worker
  readonly #claim: Claim
  readonly #session: Coordinator
  readonly #patienceMs: number
  readonly #isCoordinated: boolean
  /** True if no other final attempt of the queue has come before it in this session. */
  readonly #isFirst: boolean
  #askedAt: number

  constructor(worker: Worker, claim: Claim) {
    this.#worker = worker
    this.#claim = claim
    this.#session = claim.session
    this.#patienceMs = PATIENCE_MS * GROWTH ** excessCrashes(worker.rules, claim.crashRecords)
    this.#isCoordinated = worker.rules.coordinateFinalAttempts
    this.#askedAt = claim.session.clock.mono()
    this.#isFirst = worker.admission.finalAttempts === 0
  }

  /** Resolves when the attempt has ended, or will not be made for now. */
  async run(): Promise<void> {
    const { rules, admission, turns, hasCapacity, signal, start } = this.#worker
    const claim = this.#claim.reserve()
    admission.finalAttempts += 1
    this.#reserve(true)
    try {
      const earlier = turns.runs.get(this.#itemPath)
      if (earlier?.maySucceedLate() === true) return await this.#awaitEarlier(earlier)
      const crashes = await abortable(fetchCrashes(claim), signal)
      if (deadLetterReason(rules, crashes) !== undefined)
        return await this.#awaitEnd(await start(claim, 'bury'))
      logJob(claim, 'waits for its turn to run alone, after %d crashes', crashes.length)
      const ceded = cededCount(crashes)
      while (this.#isWanted) {
        // The running jobs may wait for another final attempt, so this wait comes before the turn.
        if (this.#awaitsJobs) {
          await this.#awaitChange(admission, POLL_MS)
          this.#askedAt = this.#session.clock.mono()
          continue
        }
        const turn = await this.#takeTurn(ceded)
        if (turn === undefined) continue
        if (await this.#useTurn(turn, HOLD_MS * GROWTH ** ceded).finally(() => turn.end())) return
        // Without capacity, it would only keep the turn from others again.
        while (!admission.hasCapacity && this.#isWanted) {
          this.#reserve(true)
          await this.#awaitChange(admission, POLL_MS)
        }
        // Another `consume` call of this session can take the item.
        if (admission.hasCapacity && !hasCapacity()) return
      }
    } catch (error) {
      if (this.#session.endReason === undefined) throw error
      ignore(error, 'make a final attempt', SESSION_ENDED, signal)
      // While the queue is reserved, its consumers do not move on to the next session.
      if (!this.#isCoordinated)
        await abortable(admission.none(), signal).catch(ignoring('wait for running jobs', signal))
    } finally {
      admission.finalAttempts -= 1
      claim.release()
      this.#reserve(false)
    }
  }

  get #itemPath(): string {
    return this.#session.scope.toTreePath(this.#claim.path)
  }

  /**
   * Waits for the item's attempt that has outlived its session in this thread. Its delivery record
   * looks like a crash, but it may still succeed (late-results.ts). Other jobs go on meanwhile.
   */
  async #awaitEarlier({ work, maySucceedLate }: Run): Promise<void> {
    logJob(this.#claim, 'waits for its final attempt of an earlier session')
    this.#reserve(false)
    while (work.count > 0 && maySucceedLate() && this.#isWanted)
      await this.#awaitChange(work, POLL_MS)
  }

  /**
   * Later jobs of the queue wait. That keeps their order, and they may be poison jobs too, whose
   * crash would count against the attempt that has the turn. A coordinated attempt holds them back
   * only briefly, and only if it is the first one, so that the waits do not add up.
   */
  #takeTurn(ceded: number): Promise<Turn | undefined> {
    const { turns, hasCapacity, signal } = this.#worker
    const { clock } = this.#session
    const holdMs = Math.ceil(this.#askedAt + HOLD_MS - clock.mono())
    const state = { isNext: false, isHolding: this.#isFirst && holdMs > 0 }
    const update = (change: Partial<typeof state>): void => {
      const { isNext, isHolding } = Object.assign(state, change)
      if (this.#isCoordinated) this.#reserve((isNext || isHolding) && this.#isWanted)
    }
    const timer = clock.setTimer(Math.max(holdMs, 0), () => update({ isHolding: false }))
    const taking = turns.take({
      session: this.#session,
      queue: this.#claim.queue,
      isCoordinated: this.#isCoordinated,
      readyAt: this.#askedAt + ceded * DEFERENCE_MS,
      patientUntil: this.#askedAt + this.#patienceMs,
      patienceMs: this.#patienceMs,
      isWanted: () => this.#isWanted,
      hasCapacity,
      onNext: (isNext) => update({ isNext }),
    })
    return abortable(taking, signal, (late) => late?.end()).finally(() => clock.clearTimer(timer))
  }

  /** False if the worker stops, or the item is paused, gone or taken by another process. */
  get #isWanted(): boolean {
    const { index, entry, mayRun } = this.#claim
    return !this.#worker.signal.aborted && mayRun && index.isOpen(entry)
  }

  /** True while the attempt must not start, however long the running jobs of its queue take. */
  get #awaitsJobs(): boolean {
    return !this.#isCoordinated && this.#worker.admission.count > 0
  }

  #reserve(isReserved: boolean): void {
    this.#worker.admission.reserve(this, isReserved)
  }

  /** Resolves with false if the attempt is no longer wanted, or could not start. */
  async #useTurn(turn: Turn, holdMs: number): Promise<boolean> {
    const { admission, hasCapacity } = this.#worker
    const claim = this.#claim
    const mayStart = (): boolean => this.#isWanted && hasCapacity() && !this.#awaitsJobs
    const isReady = (): boolean => mayStart() && (!turn.isExclusive || admission.count === 0)
    this.#reserve(true)
    const waitMs = turn.isExclusive ? this.#patienceMs : PATIENCE_MS
    const end = this.#session.clock.mono() + waitMs
    while (!isReady() && this.#isWanted && this.#session.clock.mono() < end)
      await this.#awaitChange(admission, POLL_MS)
    if (!mayStart()) return false
    if (turn.isExclusive && admission.count === 0) {
      logJob(claim, 'runs alone')
      const run = await this.#start('alone')
      if (run !== undefined) await this.#keepAlone(run, turn, holdMs)
      await this.#awaitEnd(run)
      return true
    }
    logJob(claim, 'does not run alone, because other jobs take too long')
    await turn.pass()
    if (!mayStart()) return false
    const starting = this.#start('shared')
    if (this.#isCoordinated) this.#reserve(false)
    await this.#awaitEnd(await starting)
    return true
  }

  async #start(how: Start): Promise<Run | undefined> {
    const { turns, start } = this.#worker
    const path = this.#itemPath
    const run = await start(this.#claim, how)
    if (run?.work.count === 1) {
      turns.runs.set(path, run)
      run.work.listeners.add(() => {
        if (turns.runs.get(path) === run) turns.runs.delete(path)
      })
    }
    return run
  }

  /** Lets others run once they have waited long enough. Resolves when the turn is over. */
  async #keepAlone({ place, work }: Run, turn: Turn, holdMs: number): Promise<void> {
    const { clock } = this.#session
    const { index } = this.#claim
    const startedAt = clock.mono()
    for (let isAlone = true; work.count > 0; await this.#awaitChange(work, POLL_MS)) {
      const ranMs = clock.mono() - startedAt
      const hasJobs = index.free.size > 0 && !index.isPaused
      const holdsJobs =
        this.#isCoordinated && ranMs >= holdMs && hasJobs && this.#worker.admission.hasCapacity
      const holdsTurn = ranMs >= this.#patienceMs && (await turn.isAwaited())
      if (isAlone && (holdsJobs || holdsTurn)) {
        await cede(place)
        isAlone = false
        if (this.#isCoordinated) this.#reserve(false)
      }
      if (holdsTurn) return turn.pass()
    }
  }

  async #awaitEnd(run: Run | undefined): Promise<void> {
    if (run?.work.count === 1) await this.#awaitChange(run.work)
  }

  /**
   * Resolves when the count has changed, or after that time.
   *
   * @throws The error that ends the session.
   */
  #awaitChange(items: RunningItems, timeoutMs?: number): Promise<unknown> {
    const { count, listeners } = items
    const onEnd = (wake: () => void): (() => void) => {
      listeners.add(wake)
      return () => void listeners.delete(wake)
    }
    const hasChanged = (): true | undefined => items.count !== count || undefined
    return waitFor(this.#session, hasChanged, { wakers: [onEnd], timeoutMs })
  }
}
