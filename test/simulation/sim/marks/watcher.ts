/**
 * The base class of a group of marks. Its methods are called when the events happen, and must not
 * change the world.
 */
import type { Zxid } from '../../../../lib/core/protocol/zxid.js'
import type { LoadedReplica } from '../../../../lib/core/replica/loaded-replica.js'
import type { Effect, Write } from '../../../../lib/core/replica/effect.js'
import type { Input } from '../../../../lib/core/replica/input.js'
import type { Message } from '../../../../lib/core/replica/message.js'
import type { Process } from '../../../../lib/testing/process.js'
import type { ViewHost } from '../../../../lib/testing/view-host.js'
import type { World } from '../../../../lib/testing/world.js'
import type { SnapshotTail } from '../../../../lib/core/tree/record.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import type { AnyRole } from '../../../../lib/core/zab/member.js'
import type { Entry } from '../../../../lib/core/zab/entry.js'
import type { Decided } from '../decided.js'
import type { Observation } from '../observation.js'
import type { Standing } from './standing.js'
import type { MarkName } from './table.js'

/** One input that a replica has taken. */
export interface Step {
  readonly process: Process
  readonly input: Input
  readonly effects: readonly Effect[]
  /** The replica after the step. */
  readonly loaded: LoadedReplica
  /** The role after the step. */
  readonly role: AnyRole<Txn>
  /** The state before the step. */
  readonly before: Standing
}

export interface Setting {
  readonly world: World
  readonly decided: Decided
  readonly hit: (mark: MarkName) => void
}

export abstract class Watcher {
  protected readonly setting: Setting

  constructor(setting: Setting) {
    this.setting = setting
  }

  stepped(_step: Step): void {
    // Optional hook.
  }

  /** One of the step's effects. */
  sent(_step: Step, _link: number, _message: Message): void {
    // Optional hook.
  }

  /** One of the step's effects: a transaction of the disk. */
  wrote(_step: Step, _writes: readonly Write[]): void {
    // Optional hook.
  }

  /** The step has left the role of `before`. */
  left(_step: Step): void {
    // Optional hook.
  }

  /** A process has died. Each of its pending writes is on the disk or lost. */
  ended(_process: Process, _core: LoadedReplica, _before: Standing): void {
    // Optional hook.
  }

  decided(_entry: Entry<Txn>): void {
    // Optional hook.
  }

  snapshotTaken(_process: Process, _tail: SnapshotTail): void {
    // Optional hook.
  }

  established(_process: Process, _epoch: number): void {
    // Optional hook.
  }

  viewAdvanced(_view: ViewHost, _from: Zxid): void {
    // Optional hook.
  }

  observed(_observation: Observation): void {
    // Optional hook.
  }

  /** The run is over. */
  finished(): void {
    // Optional hook.
  }
}
