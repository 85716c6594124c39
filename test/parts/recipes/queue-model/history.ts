/**
 * What a run records for the replay: the calls and jobs of the program, and the committed changes,
 * in one order.
 */
import type { ListedItem } from '../../../../lib/recipes/index.js'
import type { Commit } from './changes.js'
import { nameIn } from './large-jobs.js'
import type { AnyState, Completion, NewJob, Notice, PutOptions, Retention } from './model.js'

/** The data of each put is unique, so it names the put and its item. */
export type Request =
  | { readonly name: 'put'; readonly data: string; readonly options: PutOptions }
  | {
      readonly name: 'putAll'
      readonly jobs: readonly NewJob[]
      readonly maxLength: number | undefined
    }
  | { readonly name: 'update'; readonly update: string }
  | {
      readonly name: 'cancel' | 'purge' | 'runNow'
      readonly id: string
      readonly running?: boolean
    }
  | { readonly name: 'get' | 'result'; readonly id: string }
  | { readonly name: 'counts' | 'isPaused' | 'resume' | 'take' }
  | { readonly name: 'pause'; readonly duration: number | undefined }
  | { readonly name: 'list'; readonly state: AnyState; readonly jobName: string | undefined }
  | {
      readonly name: 'clear' | 'retryAll'
      readonly state: AnyState
      readonly filter: ((data: string) => boolean) | undefined
    }
  /** The methods of a dead letter. Their result is `undefined`, or the code of their error. */
  | { readonly name: 'retry' | 'delete'; readonly data: string }

export type Call = Request & {
  readonly number: number
  /** Stands for a session, also for one that resumes. */
  readonly caller: number
  readonly beganAt: number
  endedAt: number
  /**
   * A call with an unknown outcome may take effect at any later time, or never. A withdrawn one
   * must have no effect.
   */
  outcome: 'resolved' | 'unknown' | 'withdrawn'
  result?: unknown
}

export type Put = Extract<Call, { name: 'put' }>

/** Returns a call as the puts that it has tried. */
export function putsOf(call: Call): Put[] {
  if (call.name !== 'putAll') return call.name === 'put' ? [call] : []
  // A job with an id may have been a duplicate.
  return call.jobs.map((job, at) => {
    const result = call.result === 'added' && job.options.id === undefined ? true : undefined
    return { ...call, ...job, name: 'put', number: call.number + at / call.jobs.length, result }
  })
}

/** The value of a job is its data and, after an `update`, a tilde and the text of that. */
export function partsOf(value: Buffer | string): { data: string; update: string | undefined } {
  const [data = '', update] = nameIn(value).split('~')
  return { data, update }
}

export type Listed = Pick<ListedItem, 'id' | 'key' | 'priority' | 'attempts'> & {
  readonly state: AnyState
  readonly data: string
  readonly update: string | undefined
  readonly name: string | undefined
  readonly dueAt: number | undefined
  readonly progress: unknown
  readonly completion: { readonly [Field in keyof Completion]: unknown } | undefined
}

/** A `consume` call, or a loop that takes items manually. */
export interface Consumer {
  readonly caller: number
  readonly concurrency: number
  readonly usesConsume: boolean
  /** The names whose jobs it takes, unless it takes all. */
  readonly names?: readonly string[] | undefined
  /** The interval of its option `rate`, or 0. */
  readonly rateMs: number
  readonly keepCompleted?: Retention | undefined
  readonly timeoutMs?: number | undefined
  /** True for the last consumer, which has no `retryDelay`. */
  readonly isDraining?: boolean
}

/** The program has got a locked item. */
export interface Run {
  readonly consumer: Consumer
  readonly data: string
  readonly update: string | undefined
  readonly name: string | undefined
  readonly id: string | undefined
  readonly key: string | undefined
  /** Counts the runs. */
  readonly number: number
  /** Most jobs do not read it, because their success would then not count after a loss. */
  readonly token: number | undefined
  readonly attempt: number
  readonly createdAt: number
  readonly startedAt: number
  /** A number stands for `requeue` with `atEnd` and that delay. */
  ending?: 'done' | 'fail' | 'bury' | 'unlock' | number
  /** When its function has ended or timed out, or has given up the item. */
  endedAt: number
  /** When its function has ended, if that was after its timeout. */
  overranUntil?: number
  /** Set if it is done because its function has returned. */
  returned?: Pick<Completion, 'result'>
  error?: unknown
  /** Its calls of `item.progress` before `endedAt`. Each value is unique. */
  readonly reports: { readonly value: string; readonly at: number }[]
  /** When its signal was aborted with `JOB_CANCELLED`. It is missing unless the job listens. */
  cancelledAt?: number
}

/** A listener for the outcomes of all jobs. */
export interface Watch {
  readonly caller: number
  readonly isOnReplica: boolean
  readonly notices: Notice[]
}

export type Event =
  /** A watch is called, has read the queue, or is about to be stopped. */
  | { readonly kind: 'watch' | 'watching' | 'unwatch'; readonly watch: Watch }
  | { readonly kind: 'call' | 'return'; readonly call: Call }
  | { readonly kind: 'start'; readonly run: Run }
  | { readonly kind: 'commit'; readonly commit: Commit }
  /** A consumer begins to ask for items, has taken one manually, or aborts its call. */
  | { readonly kind: 'ask' | 'cease' | 'abort'; readonly consumer: Consumer }
  /** All faults are over, and the sessions that they have hit have ended. */
  | { readonly kind: 'calm' | 'end' }

export class History {
  /** `at` is the virtual time. */
  readonly events: (Event & { readonly at: number })[] = []
  /** The callers by the ids of their sessions. */
  readonly callers: Map<number, number> = new Map()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  add(event: Event): void {
    this.events.push({ ...event, at: this.#now() })
  }

  /** Returns one line for each event. */
  describe(): string[] {
    return this.events.map((event) => `${event.at.toFixed(1).padStart(9)}  ${this.#text(event)}`)
  }

  #text(event: Event): string {
    switch (event.kind) {
      case 'call':
        return describeCall(event.call)
      case 'return':
        return `${describeCall(event.call)} ${event.call.outcome} ${show(event.call.result)}`
      case 'start': {
        const { data, attempt, consumer, ending } = event.run
        return `session ${consumer.caller} starts ${data}, attempt ${attempt}, which ends with ${ending}`
      }
      case 'commit': {
        const { batch, session = 0, changes } = event.commit
        return `    commit of session ${this.callers.get(session)} at ${batch?.time}: ${show(changes)}`
      }
      case 'ask':
      case 'cease':
      case 'abort':
        return `${event.kind} ${show(event.consumer)}`
      default:
        return 'watch' in event ? `${event.kind} of session ${event.watch.caller}` : event.kind
    }
  }
}

export function describeCall(call: Call): string {
  const { name, number, caller, beganAt: _, endedAt: __, outcome: ___, ...rest } = call
  return `session ${caller}'s call ${number} ${name}${show({ ...rest, result: undefined })}`
}

export function show(value: unknown): string {
  const replacer = (_: string, part: unknown): unknown =>
    part instanceof RegExp ? part.source : part
  return JSON.stringify(value, replacer)?.replaceAll('"', '') ?? 'undefined'
}

/** The real queue has done what the model does not allow. */
export class Violation extends Error {}

export function ensure(condition: unknown, message: () => string): asserts condition {
  if (!condition) throw new Violation(message())
}
