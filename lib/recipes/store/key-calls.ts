/** An unsettled write of a store or rate limiter. ../log/log-calls.ts says why it is a class. */
import type { BatchedCall, TimeoutOptions } from '../common/timeouts.js'
import { CALL_LANE, NO_LANE } from '../log/log-calls.js'
import type { LogWrite } from '../log/log-calls.js'
import type { Upload } from '../log/uploads.js'
import type { Command } from './key-commands.js'
import type { Result } from './key-table.js'
import type { WriteGroup } from './pending-keys.js'
import type { ReadRound } from './read-round.js'

/** Converts a command's result into the caller's result, or throws the caller's error. */
export type Convert<T> = (result: Result, key: string) => T

export type Step = 'load' | 'update'

export interface CallOptions extends TimeoutOptions {
  /**
   * For a `take`: in a full set, keys are evicted. Other commands request eviction by
   * their `keyLimit`.
   */
  readonly evicts?: boolean | undefined
  /** For a `take` that evicts: the number of keys that may stay. */
  readonly maxKeys?: number | undefined
  /**
   * True if the calling object has the option `evict`. Its deletions may then empty a set that
   * overflows the heap.
   */
  readonly isOfCache?: boolean | undefined
  /** The call for which this write is one of several requests. */
  readonly stepOf?: Step | undefined
}

export class Write implements LogWrite {
  readonly command: Command
  readonly answer: BatchedCall<unknown>
  readonly evicts: boolean
  /** The number of keys beyond which this call evicts. */
  readonly maxKeys: number
  readonly isOfCache: boolean
  /** The write's number in `ReadOrder`, or 0 for that of a load; and its entry in `PendingKeys`. */
  serial = 0
  group: WriteGroup | undefined
  /** Has the text of a large value. */
  upload: Upload | undefined
  /** Set when the table has applied the write. */
  round: ReadRound | undefined
  readonly #convert: Convert<unknown>
  readonly #stepOf: Step | undefined

  constructor(
    command: Command,
    convert: Convert<unknown>,
    answer: BatchedCall<unknown>,
    options: CallOptions,
  ) {
    this.command = command
    this.answer = answer
    this.evicts = 'keyLimit' in command ? command.keyLimit.evicts : options.evicts === true
    const maxKeys = 'keyLimit' in command ? command.keyLimit.maxKeys : options.maxKeys
    this.maxKeys = this.evicts ? (maxKeys ?? Infinity) : Infinity
    this.isOfCache = options.isOfCache === true
    this.#convert = convert
    this.#stepOf = options.stepOf
  }

  /**
   * The writes of a load need no order, because each write of their key ends its claim. The calls
   * that must follow an update wait in its `UpdateOrder`, and a large value overtakes nothing.
   */
  get lanes(): number {
    const isFree = this.#stepOf === 'load' || (this.#stepOf === 'update' && this.upload)
    return isFree ? NO_LANE : CALL_LANE
  }

  settle(result: Result): void {
    try {
      this.answer.resolve(this.#convert(result, this.command.key))
    } catch (error) {
      this.answer.reject(error)
    }
  }
}
