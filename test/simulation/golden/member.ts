/**
 * One member of a script's ensemble: a disk whose writes end when the script says so, and the
 * process on it, if it runs.
 */
import type { Random } from '../../../lib/core/base/random.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { Ticket } from '../../../lib/core/replica/input.js'
import type { Replica } from '../../../lib/core/replica/replica.js'
import { Disk } from '../../../lib/testing/disk.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import type { Meta } from '../../../lib/core/zab/entry.js'
import type { Client } from './client.js'

/** A transaction on its way to the disk. */
export interface PendingWrite {
  readonly sequence: number
  readonly ticket: Ticket
  readonly writes: readonly Write[]
}

export interface Identity {
  readonly clusterId: string
  readonly databaseId: string
  readonly empty: boolean
}

/** The state that ends with the process. */
export interface Process {
  /** The replica whose process hosts this one. A hosted replica has no View. */
  readonly host: number | undefined
  readonly replica: Replica
  readonly client: Client
  readonly incarnationKey: number
  identity: Identity
  pending: PendingWrite[]
  /** The durable variables in the last requested write. */
  meta: Meta
  /** True if the process is stopped or its event loop is blocked. */
  isPaused: boolean
  /** If set, the process dies after this many effects of its next step with effects. */
  effectsLeft: number | undefined
  /** Position of the state, as of its last step. */
  applied: Zxid
}

export class Member {
  readonly id: number
  readonly isVoter: boolean
  process: Process | undefined
  disk: Disk
  /** The voters in its options, if they differ from those of the others. */
  peers: readonly number[] | undefined
  /** Its next write fails. */
  isDiskFailing = false
  readonly #random: Random
  #disks = 0
  #backup: Disk | undefined

  constructor(id: number, isVoter: boolean, random: Random) {
    this.id = id
    this.isVoter = isVoter
    this.#random = random
    this.disk = new Disk(this.#nextRandom())
  }

  /** The database is lost; an empty one takes its place. */
  wipe(): void {
    this.disk = new Disk(this.#nextRandom())
  }

  backUp(): void {
    this.#backup = this.disk.copy(this.#nextRandom())
  }

  restore(): void {
    if (this.#backup === undefined) throw new Error(`no backup of ${this.id}`)
    this.disk = this.#backup.copy(this.#nextRandom())
  }

  #nextRandom(): Random {
    this.#disks += 1
    return this.#random.fork(`disk ${this.#disks}`)
  }
}
