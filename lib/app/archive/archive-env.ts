/**
 * The dependencies of the archive's logic (files, clock, warnings and local state), which a real or
 * a simulated process provides.
 */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { Clock } from '../session/lifecycle/port.js'
import type { Source } from '../tools/restore-record.js'
import type { ArchiveFiles } from './listing.js'

export const HEARTBEAT_MS = 10_000
/** An ensemble counts as gone when it has written nothing for this long. */
export const SILENCE_MS: number = 3 * HEARTBEAT_MS

export interface ArchiveEnv {
  readonly files: ArchiveFiles
  readonly service: string
  /**
   * The names of the fingerprint files for this member's secrets (fingerprint.ts). The member
   * writes only the first.
   */
  readonly fingerprints: readonly [string, ...string[]]
  readonly clock: Pick<Clock, 'mono' | 'wall'>
  readonly warn: (text: string) => void
}

/**
 * The contents of `archiving-state.json` in a member's directory. This is a stored format.
 * Restoring a disk snapshot of the directory also rolls this state back, which helps to detect the
 * snapshot.
 */
export interface ArchivingState {
  /** The other fields are valid only for this ensemble. */
  readonly clusterId: string
  /** Set from the start of a leadership until the archive has been compared with it. */
  readonly unchecked?: LeadershipStart | undefined
  /** The generation that this directory has last owned. */
  readonly generation?: number | undefined
  /**
   * The name of the owner's newest file when this ensemble first found that another history owns
   * the archive.
   */
  readonly firstSeen?: string | undefined
}

/** The id of a leader, and its `base`: the last zxid of its log when it began to lead. */
export interface LeadershipStart {
  readonly leader: number
  readonly base: Zxid
}

/** What ownership.ts needs from the member's directory. No method rejects. */
export interface OwnDirectory {
  read(): Promise<ArchivingState | undefined>
  write(state: ArchivingState): Promise<void>
  /** The state from which that ensemble was restored, if it is known. */
  sourceOf(clusterId: string): Source | undefined
  /** The command that restores this backup into the directory. */
  restoreCommand(name: string): string
}
