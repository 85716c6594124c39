/** A session without an ensemble, for tests that need exact times or rare answers. */
import { EventEmitter } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'

interface Timer {
  readonly at: number
  readonly fire: () => void
}

export class ManualClock {
  now = 0
  readonly timers: Set<Timer> = new Set()

  mono(): number {
    return this.now
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const timer = { at: this.now + delayMs, fire }
    this.timers.add(timer)
    return timer
  }

  clearTimer(timer: Timer): void {
    this.timers.delete(timer)
  }

  afterTurn(run: () => void): void {
    this.setTimer(0, run)
  }

  /** Fires the timers in their order, and lets promises settle before and after each. */
  async advance(ms: number): Promise<void> {
    const endAt = this.now + ms
    for (;;) {
      await turn()
      const [timer] = [...this.timers].sort((left, right) => left.at - right.at)
      if (timer === undefined || timer.at > endAt) break
      this.timers.delete(timer)
      this.now = Math.max(this.now, timer.at)
      timer.fire()
    }
    this.now = endAt
  }
}

export type FakeSession = Coordinator & { clock: ManualClock; emit: EventEmitter['emit'] }

/** Has only a clock, a context, events, and the given members of the session and its scope. */
export function fakeSession(members: object = {}, scope: object = {}): FakeSession {
  const parts = new Map<unknown, unknown>()
  const partOf = (key: unknown, make: () => unknown): unknown =>
    parts.get(key) ?? parts.set(key, make()).get(key)
  const session = new EventEmitter()
  return Object.assign(session, {
    id: 7,
    state: 'connected',
    alive: true,
    current: session,
    patient: session,
    clock: new ManualClock(),
    context: {
      of: (Part: new (...args: unknown[]) => unknown, ...args: unknown[]) =>
        partOf(Part, () => new Part(...args)),
      tableOf: (Part: unknown) => partOf(Part, () => new Map()),
    },
    scope: {
      toTreePath: (path: string) => path,
      held: { overtake: (send: () => unknown) => send() },
      ...scope,
    },
    ...members,
  }) as unknown as FakeSession
}

export function errorWith(code: string, cause?: unknown): Error {
  return Object.assign(new Error(code, { cause }), { code })
}

/** Returns the warnings of a synchronous function. Concurrent tests do not see them. */
export function warningsOf(run: () => unknown): string[] {
  const original: unknown = Reflect.get(process, 'emitWarning')
  const messages: string[] = []
  Reflect.set(process, 'emitWarning', (message: string) => messages.push(message))
  try {
    run()
  } finally {
    Reflect.set(process, 'emitWarning', original)
  }
  return messages
}
