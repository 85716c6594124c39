/**
 * Judges what the instances have told: no acknowledged write is lost or repeated, and the lock
 * never has two holders.
 */
import assert from 'node:assert/strict'
import { COUNTER } from './message.js'
import type { Hold, Write } from './message.js'

export class Ledger {
  writes = 0
  readonly holds: Hold[] = []
  /** The last acknowledged version of each znode. */
  readonly #versions = new Map<string, number>()

  onWrite({ path, count, version }: Write): void {
    assert.equal(version, count, `write ${count} of ${path} has the version ${version}`)
    this.#versions.set(path, version)
    this.writes += 1
  }

  /** Returns the least version that a read must find for each znode from now on. */
  acknowledged(): Map<string, number> {
    const count = this.holds.reduce((most, each) => Math.max(most, each.count), 0)
    return new Map(this.#versions).set(COUNTER, count)
  }

  checkHolds(): void {
    const holds = this.holds.toSorted((a, b) => a.from - b.from)
    for (const [index, next] of holds.entries()) {
      const last = holds[index - 1]
      if (last === undefined) continue
      const pair = JSON.stringify([last, next])
      assert.ok(last.until < next.from, `the lock had two holders: ${pair}`)
      assert.ok(last.token < next.token, `the token has not grown: ${pair}`)
      assert.ok(last.count < next.count, `a write under the lock is lost: ${pair}`)
    }
  }
}
