/** What the archive's rules take from a real or a simulated process. */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { Clock } from '../session/port.js'
import type { Source } from '../tools/restore-record.js'
import type { ArchiveFiles } from './listing.js'

export const BEAT_MS = 10_000
/** An ensemble counts as gone when it has written nothing for this long. */
export const SILENCE_MS: number = 3 * BEAT_MS

export interface Surroundings {
  readonly files: ArchiveFiles
  readonly service: string
  /** The names of the files that stand for this member's secrets. It writes the first one. */
  readonly fingerprints: readonly [string, ...string[]]
  readonly clock: Pick<Clock, 'mono' | 'wall'>
  readonly warn: (text: string) => void
}

/** What a member's directory remembers of its archive. It is a stored format, and goes back in time with a snapshot of that directory. */
export interface Remembered {
  /** The other fields count only for this ensemble. */
  readonly clusterId: string
  /** Set from the start of a leadership until the archive has been compared with it. */
  readonly unchecked?: Beginning | undefined
  /** The generation that this directory has last owned. */
  readonly generation?: number | undefined
  /** The owner's newest file when this ensemble first found the archive in other hands. */
  readonly firstSeen?: string | undefined
}

/** The id of a leader, and the last zxid before its epoch. */
export interface Beginning {
  readonly leader: number
  readonly base: Zxid
}

/** The member's directory, as the rules see it. No method rejects. */
export interface OwnDirectory {
  read(): Promise<Remembered | undefined>
  write(remembered: Remembered): Promise<void>
  /** The state from which that ensemble was restored, if it is known. */
  sourceOf(clusterId: string): Source | undefined
  /** The command that restores this backup into the directory. */
  restoreCommand(name: string): string
}
