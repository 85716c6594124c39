/**
 * Lets the final attempts of all queues of a thread take turns (final-attempt.ts).
 *
 * Coordinated attempts also take turns with those of other processes. For them, the turn is a lock
 * with a wait queue of ephemerals. Each thread has at most one of them, for the next of its
 * applicants. An attempt that goes on without the turn has a `running-` znode instead. Only the
 * holder of the turn creates such a znode, so a holder that sees none is the only coordinated
 * attempt that runs.
 *
 * If the server refuses these znodes, the final attempts of one thread still take turns. The wait
 * queue is polled, because it is rarely used, and most conditions of a wait have no event.
 */
import { withoutContext } from '../../../app/api/caller-context.js'
import { INTERRUPTED, ignore, ignoring, isOneOf } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { TimerHandle } from '../../../app/session/lifecycle/port.js'
import { deleteOwn, enter } from '../../common/contender-znodes.js'
import { contendersAmong } from '../../common/contenders.js'
import type { Contender } from '../../common/contenders.js'
import { fetchChildren } from '../../common/reads.js'
import { FINAL_ATTEMPTS, RUNNING_LABEL, TURN_LABEL } from '../znodes/queue-format.js'
import type { Run } from './admission.js'

export const POLL_MS = 100

/** A final attempt that waits for its turn. The times are monotonic. */
export interface Applicant {
  readonly session: Coordinator
  /** The path of its queue. */
  readonly queue: string
  /** False if it neither creates nor reads the znodes of the turns. */
  readonly isCoordinated: boolean
  /** It gets no turn before this time. */
  readonly readyAt: number
  /** Until this time, it also waits for the final attempts that run without the turn. */
  readonly patientUntil: number
  /** Unless it is coordinated, it does not wait for an attempt that has run for this long. */
  readonly patienceMs: number
  /** False if it no longer needs a turn. */
  isWanted(): boolean
  /** True if its worker could start it now. */
  hasCapacity(): boolean
  /** Called with true when its turn may be a round trip away, and with false when it must wait. */
  onNext(isNext: boolean): void
}

export interface Turn {
  /** True if no other final attempt runs. */
  readonly isExclusive: boolean
  /** True if another final attempt waits for the turn. */
  isAwaited(): Promise<boolean>
  /** Passes the turn on, while the attempt counts as running. Call it at most once. */
  pass(): Promise<void>
  /** Call it once, when the attempt has ended. */
  end(): void
}

/** The turns of one thread. */
export class Turns {
  /** The attempts whose jobs still run, also after the end of their session, by the item's path. */
  readonly runs: Map<string, Run> = new Map()
  /**
   * The applicants in the order in which they get the turn, each with the function that answers it.
   */
  readonly #waiting = new Map<Applicant, (turn: Turn | undefined) => void>()
  /** This thread's attempts that have passed the turn on and still run, and when each got it. */
  readonly #running = new Map<Applicant, number>()
  #isHeld = false
  #isServing = false

  static of({ origin, jobs }: Coordinator): Turns {
    const { threads } = origin.context.of(Threads)
    if (!threads.has(jobs.all)) threads.set(jobs.all, new Turns())
    return threads.get(jobs.all)!
  }

  /** Resolves with `undefined` if the applicant no longer wants the turn. */
  take(applicant: Applicant): Promise<Turn | undefined> {
    return new Promise((resolve) => {
      applicant.onNext(!this.#isHeld && this.#waiting.size === 0)
      this.#waiting.set(applicant, resolve)
      if (!this.#isServing) void withoutContext(() => this.#serve(applicant.session))
    })
  }

  async #serve({ clock }: Coordinator): Promise<void> {
    this.#isServing = true
    // The loop below can wait for hours, and an applicant holds its queue until it is dismissed.
    let timer: TimerHandle
    const sweep = (): void => {
      this.#firstWanted()
      timer = clock.setTimer(POLL_MS, sweep)
    }
    timer = clock.setTimer(POLL_MS, sweep)
    for (let first; (first = this.#firstWanted());) {
      const reader = [...this.#waiting.keys()].find(({ isCoordinated }) => isCoordinated)
      const contenders = await fetchContenders(reader ?? first)
      const next = [...this.#waiting.keys()].find((applicant) =>
        this.#mayStart(applicant, applicant.isCoordinated ? contenders : []),
      )
      await (next === undefined ? this.#pause(first.session) : this.#offer(next))
    }
    clock.clearTimer(timer)
    this.#isServing = false
  }

  /** Dismisses the applicants that no longer want a turn, and returns the first of the others. */
  #firstWanted(): Applicant | undefined {
    for (const [applicant, answer] of this.#waiting) {
      if (applicant.isWanted()) continue
      this.#waiting.delete(applicant)
      answer(undefined)
    }
    return this.#waiting.keys().next().value
  }

  #isClear(contenders: readonly Contender[] | undefined): boolean {
    return this.#running.size === 0 && contenders?.every(isForTurn) === true
  }

  #mayStart(applicant: Applicant, contenders: readonly Contender[] | undefined): boolean {
    const { session, isCoordinated, readyAt, patientUntil, patienceMs } = applicant
    const now = session.clock.mono()
    // Otherwise each final attempt of a queue would wait anew for the same long one.
    const isFutile = !isCoordinated && now >= Math.max(...this.#running.values()) + patienceMs
    return now >= readyAt && (this.#isClear(contenders) || now >= patientUntil || isFutile)
  }

  #pause({ clock }: Coordinator, pauseMs = POLL_MS): Promise<void> {
    for (const applicant of this.#waiting.keys()) applicant.onNext(false)
    return new Promise((resolve) => void clock.setTimer(pauseMs, resolve))
  }

  /** Gets the turn for the applicant, and resolves when this thread no longer has it. */
  async #offer(applicant: Applicant): Promise<void> {
    const { session } = applicant
    const own = await createContender(applicant, TURN_LABEL)
    // The first pauses are short, so that short attempts follow each other quickly.
    for (let pauseMs = 1; applicant.isWanted(); pauseMs = Math.min(pauseMs + 1, POLL_MS)) {
      const contenders = await fetchContenders(applicant)
      const isBehind = (other: Contender): boolean =>
        own !== undefined && isForTurn(other) && other.sequence < own.sequence
      if (!this.#waiting.has(applicant)) break
      if (contenders === undefined || contenders.some(isBehind)) await this.#pause(session, pauseMs)
      else if (this.#mayStart(applicant, contenders))
        return this.#grant(applicant, own, this.#isClear(contenders))
      else break
    }
    deleteContender(session, own)
  }

  #grant(applicant: Applicant, own: Contender | undefined, isExclusive: boolean): Promise<void> {
    const { session } = applicant
    const answer = this.#waiting.get(applicant)!
    this.#waiting.delete(applicant)
    for (const [other, answerOther] of Array.from(this.#waiting)) {
      other.onNext(false)
      // A queue that waits for its turn is held back, so other queues go first now.
      if (other.queue === applicant.queue && this.#waiting.delete(other))
        this.#waiting.set(other, answerOther)
    }
    this.#isHeld = true
    const grantedAt = session.clock.mono()
    return new Promise((resolve) => {
      let end = (): void => {
        deleteContender(session, own)
        this.#isHeld = false
        this.#firstWanted()?.onNext(true)
        resolve()
      }
      const isAwaited = async (): Promise<boolean> => {
        if ([...this.#waiting.keys()].some(demandsTurn)) return true
        const contenders = (await fetchContenders(applicant)) ?? []
        return contenders.some((other) => isForTurn(other) && other.name !== own?.name)
      }
      const pass = async (): Promise<void> => {
        const running = await createContender(applicant, RUNNING_LABEL)
        this.#running.set(applicant, grantedAt)
        end()
        end = (): void => {
          deleteContender(session, running)
          this.#running.delete(applicant)
        }
      }
      answer({ isExclusive, isAwaited, pass, end: () => end() })
    })
  }
}

class Threads {
  /** By `jobs.all`, because separate clients of the same servers act like separate processes. */
  readonly threads = new WeakMap<object, Turns>()
}

/** A busy worker has capacity only while it has the turn, and holds its other jobs back. */
function demandsTurn(applicant: Applicant): boolean {
  const isOverdue = applicant.session.clock.mono() >= applicant.patientUntil
  return applicant.isWanted() && (applicant.hasCapacity() || isOverdue)
}

function isForTurn({ label }: Contender): boolean {
  return label.endsWith(TURN_LABEL)
}

/** Resolves with `undefined` if the applicant needs no znode, or the server refuses it. */
function createContender(
  { session, isCoordinated }: Applicant,
  label: string,
): Promise<Contender | undefined> {
  if (!isCoordinated) return Promise.resolve(undefined)
  const creating = async (): Promise<Contender> =>
    enter({ session: session.whole, path: FINAL_ATTEMPTS, label }, undefined)
  const refusals = ['NO_AUTH', 'QUOTA_EXCEEDED', 'OVERLOADED'] as const
  return creating().catch(ignoring('announce a final attempt', refusals, INTERRUPTED))
}

function deleteContender(session: Coordinator, own: Contender | undefined): void {
  if (own === undefined) return
  deleteOwn(session.whole, own.path).catch(ignoring('end a final attempt', INTERRUPTED))
}

/** Resolves with `undefined` if the read was interrupted, and with none if it was refused. */
async function fetchContenders({
  session,
  isCoordinated,
}: Applicant): Promise<Contender[] | undefined> {
  if (!isCoordinated) return []
  try {
    const names = await fetchChildren(session.whole, FINAL_ATTEMPTS)
    return contendersAmong(FINAL_ATTEMPTS, names, [TURN_LABEL, RUNNING_LABEL])
  } catch (error) {
    ignore(error, 'list the final attempts', 'NO_AUTH', INTERRUPTED)
    return isOneOf(error, INTERRUPTED) ? undefined : []
  }
}
