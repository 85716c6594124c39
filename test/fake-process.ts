/**
 * Gives a serial test its own `process` and virtual time, for code that handles signals, exits, or
 * uses lib/shell/time/real-time.ts. That module keeps the timers that it finds when it is loaded,
 * so a test file must import this file before any of lib/. A shared process begins with it too.
 */
import assert from 'node:assert'
import diagnostics from 'node:diagnostics_channel'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
// The order of these two matters.
import { restoreTimers, running } from './switched-timers.js'
import { setTimeout } from '../lib/shell/time/real-time.js'
import { Scheduler } from '../lib/testing/scheduler.js'
import type { Scope } from './support.js'

assert.equal(setTimeout, timers.setTimeout, 'import fake-process.js before any file of lib/')
restoreTimers()

/** Replaces a property until the test ends. */
export function replace(scope: Scope, owner: object, name: PropertyKey, value: unknown): void {
  const before = Object.getOwnPropertyDescriptor(owner, name)
  Object.defineProperty(owner, name, { value, configurable: true, writable: true })
  scope.teardown(() => {
    if (before === undefined) Reflect.deleteProperty(owner, name)
    else Object.defineProperty(owner, name, before)
  })
}

/** An emitter that stands in for a `T`, and has only these members. */
export function emitterAs<T>(members: object = {}): T {
  return Object.assign(new EventEmitter(), members) as T
}

/** The returned function tells the outcome so far: `pending`, `resolved` or an error's message. */
export function outcomeOf(promise: Promise<unknown>): () => string {
  let outcome = 'pending'
  promise.then(
    () => (outcome = 'resolved'),
    (error: Error) => (outcome = error.message),
  )
  return () => outcome
}

export function errorWith(code: string, message: string = code): Error {
  return Object.assign(new Error(message), { code })
}

export const NEVER: Promise<never> = new Promise(() => undefined)

export class FakeProcess {
  readonly warnings: string[] = []
  /** The codes of `process.exit`, and the signals of `process.kill`. */
  readonly exits: unknown[] = []
  /** The messages to the parent process. */
  readonly sent: unknown[] = []
  readonly timers: Set<unknown> = new Set()
  readonly scope: Scope
  readonly #scheduler = new Scheduler()

  constructor(scope: Scope, members: object = {}) {
    this.scope = scope
    const own = emitterAs<object>({
      env: { ...process.env },
      ppid: 1,
      exitCode: undefined,
      connected: true,
      channel: undefined,
      stdout: new EventEmitter(),
      stderr: new EventEmitter(),
      emitWarning: (text: string) => this.warnings.push(text),
      exit: (code: unknown) => this.exits.push(code),
      kill: (_: number, signal: string) => this.exits.push(signal),
      send: (message: unknown) => this.sent.push(message),
      ...members,
    })
    const fake: unknown = Object.create(process, Object.getOwnPropertyDescriptors(own))
    replace(scope, globalThis, 'process', fake)
    for (const name of ['shutdown', 'supervision', 'lastSaves', 'openSessions'])
      replace(scope, globalThis, Symbol.for(`vivarium.${name}`), undefined)
    this.#scheduler.passUntil(6_000_000)
    running.fake = this
    scope.teardown(() => void (running.fake = undefined))
  }

  get now(): number {
    return this.#scheduler.now
  }

  emit(event: string, ...args: unknown[]): void {
    EventEmitter.prototype.emit.call(process, event, ...args)
  }

  async advance(ms: number = 0): Promise<void> {
    const end = this.now + ms
    for (;;) {
      await new Promise((resolve) => setImmediate(() => setImmediate(resolve)))
      if (this.#scheduler.nextAt > end) return this.#scheduler.passUntil(end)
      this.#scheduler.runNext()
    }
  }

  /** Returns the virtual time until the condition holds; `Infinity` if it exceeds `limitMs`. */
  async msUntil(isTrue: () => unknown, limitMs: number = 30_000): Promise<number> {
    const start = this.now
    for (await this.advance(); !isTrue(); await this.advance(this.#scheduler.nextAt - this.now))
      if (this.#scheduler.nextAt > start + limitMs) return Infinity
    return this.now - start
  }

  /** Like `msUntil`, until the promise settles. Rejects if the promise does. */
  async msOf(promise: Promise<unknown>, limitMs?: number): Promise<number> {
    const outcome = outcomeOf(promise)
    const ms = await this.msUntil(() => outcome() !== 'pending', limitMs)
    if (ms !== Infinity) await promise
    return ms
  }

  setTimer(run: () => void, ms: number, repeats: boolean): object {
    const timer = { unref: (): object => timer }
    const fire = (): void => {
      if (!this.timers.has(timer)) return
      if (repeats) this.#scheduler.after(ms, fire)
      else this.timers.delete(timer)
      run()
    }
    this.timers.add(timer)
    this.#scheduler.after(ms, fire)
    return timer
  }
}

// The subscriptions of a fake process end with it.
const { subscribe, unsubscribe } = diagnostics
diagnostics.subscribe = (name, listener) => {
  subscribe(name, listener)
  running.fake?.scope.teardown(() => void unsubscribe(name, listener))
}
syncBuiltinESMExports()
