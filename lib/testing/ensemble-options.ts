/** The options of `ensemble` and of its methods, and their checks. */
import type { ReplicaBounds } from '../core/replica/options.js'
import { randomInt } from 'node:crypto'
import {
  badArguments,
  checkBoolean,
  checkDuration,
  checkOptions,
  checkSignal,
  describe,
} from '../app/api/arguments.js'
import type { OptionSet } from '../core/base/option-set.js'
import { SESSION_TIMEOUT_MS_DEFAULT } from '../app/api/lease.js'
import type { WorldOptions } from './world.js'

/** The options of `ensemble`. */
export interface EnsembleOptions {
  /**
   * The number of voters, from 1 to 99. Their ids are 1 to `size`.
   *
   * @default 3
   */
  readonly size?: number | undefined
  /**
   * The number of observers, from 0 to 99: further replicas that do not vote. Their ids follow
   * those of the voters.
   *
   * @default 0
   */
  readonly observers?: number | undefined
  /**
   * The seed for all random choices, a safe integer. In virtual time, the same seed, options and
   * calls give the same run, within one version of the library. By default the seed is random, and
   * the ensemble's `seed` has its value.
   */
  readonly seed?: number | undefined
  /**
   * `'real'`: time follows the machine's clock, as `setTimeout` and `Date.now` do.
   *
   * `'virtual'`: simulated time, which passes as fast as possible whenever the test waits, also for
   * something else than the ensemble. After the last call it continues for twice the longest
   * session timeout plus 5 s, at most 125 s, and then stops until the next call.
   *
   * Fake timers of a test runner affect neither kind of time.
   *
   * @default 'real'
   */
  readonly time?: 'virtual' | 'real' | undefined
  /**
   * The timeout of the sessions that `join` opens, in ms.
   *
   * @default 10000
   */
  readonly sessionTimeout?: number | undefined
  /**
   * If true, all replicas run on one simulated machine, so they notice the death of a process at
   * once. Otherwise the ephemeral znodes and locks of a killed process last until its session times
   * out.
   *
   * @default false
   */
  readonly sameMachine?: boolean | undefined
  /**
   * The average network delay of a message in ms, from 0 to 1000.
   *
   * @default 1
   */
  readonly networkLatency?: number | undefined
  /**
   * The average duration of an fsync in ms, from 0 to 1000.
   *
   * @default 1
   */
  readonly diskLatency?: number | undefined
  /**
   * Called with one line of text for each event in the ensemble, such as a message or a disk write.
   * Pass `console.log` to debug a run.
   */
  readonly trace?: ((line: string) => void) | undefined
}

/** Options of an ensemble's `join`. */
export interface ReplicaJoinOptions {
  /** The session timeout in ms. The default is the ensemble's option `sessionTimeout`. */
  readonly sessionTimeout?: number | undefined
  /**
   * If true, the session object continues in a new session after an expiry, as with `join` in
   * production.
   *
   * @default false
   */
  readonly resume?: boolean | undefined
  /** Aborts a pending `join`. The signal has no effect once the session is open. */
  readonly signal?: AbortSignal | undefined
}

/** The options of an ensemble's `until`. */
export interface UntilOptions {
  /**
   * The longest wait, in ms of the ensemble's time. After it, `until` rejects.
   *
   * @default 60000
   */
  readonly timeout?: number | undefined
}

export interface CheckedEnsemble extends Pick<WorldOptions, 'timingOf' | 'blocksOnDisk'> {
  readonly size: number
  readonly observers: number
  readonly seed: number
  readonly time: 'virtual' | 'real'
  readonly sessionTimeoutMs: number
  readonly sameMachine: boolean
  readonly networkLatencyMs: number
  readonly diskLatencyMs: number
  /** Only the tests of this library override these limits. */
  readonly bounds?: Partial<ReplicaBounds> | undefined
  /** Only the tests of this library let a single voter publish its zxid (world.ts). */
  readonly publishes?: boolean | undefined
  /** Only the tests of this library limit the size of the state. */
  readonly stateLimitBytes?: number | undefined
  readonly trace: ((line: string) => void) | undefined
}

type Given = { readonly [Name in keyof EnsembleOptions]?: unknown }

const NAMES: OptionSet<EnsembleOptions> = {
  size: true,
  observers: true,
  seed: true,
  time: true,
  sessionTimeout: true,
  sameMachine: true,
  networkLatency: true,
  diskLatency: true,
  trace: true,
}
const SIZE_MAX = 99
const SEED_MAX = 2 ** 32
const LATENCY_MS_MAX = 1000
const UNTIL_MS_DEFAULT = 60_000

/** @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. The message names the option. */
export function checkEnsembleOptions(options: unknown): CheckedEnsemble {
  checkOptions(options as EnsembleOptions, NAMES)
  const given: Given = options ?? {}
  const {
    size = 3,
    observers = 0,
    seed = randomInt(SEED_MAX),
    time = 'real',
    sameMachine = false,
    trace,
  } = given
  if (!isInteger(size) || size < 1 || size > SIZE_MAX) {
    throw badArguments(
      `option 'size' must be an integer from 1 to ${SIZE_MAX}, not ${describe(size)}`,
    )
  }
  if (!isInteger(observers) || observers < 0 || observers > SIZE_MAX) {
    throw badArguments(
      `option 'observers' must be an integer from 0 to ${SIZE_MAX}, not ${describe(observers)}`,
    )
  }
  if (!isInteger(seed)) {
    throw badArguments(`option 'seed' must be a safe integer, not ${describe(seed)}`)
  }
  if (time !== 'virtual' && time !== 'real') {
    throw badArguments(`option 'time' must be 'virtual' or 'real', not ${describe(time)}`)
  }
  if (typeof sameMachine !== 'boolean') {
    throw badArguments(`option 'sameMachine' must be a boolean, not ${describe(sameMachine)}`)
  }
  if (!isTrace(trace)) {
    throw badArguments(`option 'trace' must be a function, not ${describe(trace)}`)
  }
  const sessionTimeoutMs = checkTimeout(given.sessionTimeout) ?? SESSION_TIMEOUT_MS_DEFAULT
  const networkLatencyMs = checkLatency('networkLatency', given.networkLatency)
  const diskLatencyMs = checkLatency('diskLatency', given.diskLatency)
  return {
    size,
    observers,
    seed,
    time,
    sessionTimeoutMs,
    sameMachine,
    networkLatencyMs,
    diskLatencyMs,
    trace,
  }
}

export function checkReplicaJoinOptions(options: unknown): {
  readonly timeout: number | undefined
  readonly resume: boolean | undefined
  readonly signal: AbortSignal | undefined
} {
  checkOptions(options as ReplicaJoinOptions, { sessionTimeout: true, resume: true, signal: true })
  const given: { readonly [Name in keyof ReplicaJoinOptions]?: unknown } = options ?? {}
  checkBoolean('resume', given.resume)
  checkSignal(given.signal)
  return { timeout: checkTimeout(given.sessionTimeout), resume: given.resume, signal: given.signal }
}

/** Returns the timeout in ms. */
export function checkUntilOptions(options: unknown): number {
  checkOptions(options as UntilOptions, { timeout: true })
  const given: { readonly [Name in keyof UntilOptions]?: unknown } = options ?? {}
  const ms = given.timeout ?? UNTIL_MS_DEFAULT
  checkDuration('timeout', ms, 0, Number.MAX_SAFE_INTEGER)
  return Number(ms)
}

/**
 * Throws unless `value` is a non-negative number of ms. `name` is the method that got the value.
 */
export function checkMs(name: string, value: unknown): asserts value is number {
  if (typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER) return
  throw badArguments(`${name}() needs a non-negative number of ms, not ${describe(value)}`)
}

function checkTimeout(value: unknown): number | undefined {
  if (value === undefined) return undefined
  checkDuration('sessionTimeout', value, 1, Number.MAX_SAFE_INTEGER)
  return Number(value)
}

function checkLatency(name: string, value: unknown = 1): number {
  checkDuration(name, value, 0, LATENCY_MS_MAX)
  return Number(value)
}

function isInteger(value: unknown): value is number {
  return Number.isSafeInteger(value)
}

function isTrace(value: unknown): value is ((line: string) => void) | undefined {
  return value === undefined || typeof value === 'function'
}
