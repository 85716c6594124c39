/**
 * A script is a seeded list of a library's public calls. It runs against the library's own store
 * and against ours.
 */
import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { inspect } from 'node:util'
import type { Foreign } from '../../../../lib/adapters/peer.js'
import type { Random } from '../../../../lib/core/base/random.js'
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'

/**
 * Scripts wait for whole units, and all lifetimes end in the middle of one. So the time that calls
 * take changes no result.
 */
export interface Plan {
  readonly unitMs: number
  readonly workers: number
  readonly mayWait: boolean
}

export type Step<Call> =
  | { readonly worker: number; readonly call: Call }
  | { readonly waitUnits: number }

/** Both parts are JSON, so that another process can get them. */
export interface Script<Settings, Call> {
  readonly settings: Settings
  readonly steps: readonly Step<Call>[]
}

export interface Target {
  readonly zk: Coordinator
  readonly path: string
}

export type Worker<Call> = (call: Call) => Promise<unknown>

export interface Library<Settings = Foreign, Call = Foreign> {
  scriptOf(random: Random, plan: Plan): Script<Settings, Call>
  /** Without a target, the worker has the library's own store. */
  open(settings: Settings, unitMs: number, target?: Target): Promise<Worker<Call>>
  /**
   * Each of these occurs in the results of the first seeds. Otherwise the scripts would prove
   * little.
   */
  readonly expected: readonly RegExp[]
}

const STEPS = 60

/** @param next Gives the calls for a random worker. They may name other workers too. */
export function stepsOf<Call>(
  random: Random,
  { workers, mayWait }: Plan,
  next: (worker: number) => Step<Call>[],
): Step<Call>[] {
  let worker = 0
  return Array.from({ length: STEPS }, (): Step<Call>[] => {
    if (mayWait && random.chance(0.08)) return [{ waitUnits: random.range(1, 2) }]
    if (random.chance(0.4)) worker = random.integer(workers)
    return next(worker)
  }).flat()
}

export function lifetimeOf(random: Random, { unitMs }: Plan): number {
  return random.pick([1.5, 2.5, 4.5]) * unitMs
}

/** Rounds to half units. */
export function unitsOf(ms: number, unitMs: number): number {
  return Math.round((2 * ms) / unitMs) / 2
}

export function textOf(value: unknown): string {
  return inspect(value, { depth: null, breakLength: Infinity, compact: true })
}

/**
 * A request and its response for a middleware of Express. They need no socket, so no virtual time
 * passes.
 */
export function exchange(): [IncomingMessage, ServerResponse] {
  const request = Object.assign(new IncomingMessage(new Socket()), { method: 'GET', url: '/' })
  return [request, new ServerResponse(request)]
}
