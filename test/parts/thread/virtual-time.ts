/**
 * Virtual time and replaced modules for serial tests of the code in a replica's thread, which uses
 * the global timers. Import this file before any of lib/.
 */
import { syncBuiltinESMExports } from 'node:module'
import { FakeProcess, replace } from '../../fake-process.js'
import * as realTime from '../../../lib/shell/time/real-time.js'
import type { Scope } from '../../support.js'

export class VirtualTime extends FakeProcess {
  #blockedMs = 0

  constructor(scope: Scope) {
    super(scope)
    const { clearTimeout, performance } = realTime
    replace(scope, performance, 'now', () => this.now + this.#blockedMs)
    for (const [name, value] of Object.entries({
      // Like Node's timers, these wait at least 1 ms.
      setTimeout: (run: () => void, ms: number) => this.setTimer(run, Math.max(1, ms), false),
      setInterval: (run: () => void, ms: number) => this.setTimer(run, Math.max(1, ms), true),
      clearTimeout,
      clearInterval: clearTimeout,
      performance,
    }))
      replace(scope, globalThis, name, value)
  }

  /** Moves the clock, but not the timers. */
  block(ms: number): void {
    this.#blockedMs += ms
  }
}

/** Replaces an export of one of Node's modules until the test ends. */
export function replaceExport(scope: Scope, module: object, name: string, value: unknown): void {
  scope.teardown(syncBuiltinESMExports)
  replace(scope, module, name, value)
  syncBuiltinESMExports()
}

/** Returns a function that adds a line with its name and arguments to `calls`. */
export function noting(calls: string[], name: string): (...args: unknown[]) => undefined {
  return (...args) => void calls.push([name, ...args].join(' '))
}
