/** The phases of a replica's life in which the sweep makes calls fail. */
import { eventually, pause } from '../../support.js'
import type { Trial } from './trial.js'

export interface Phase {
  /** True if the phase begins without any files. */
  readonly isEmpty?: true
  /** True if the subject has an archive. */
  readonly hasArchive?: true
  /** True if the phase needs the only voter, and does the same on a slow disk. */
  readonly isAlone?: true
  /** Runs before the calls are counted. */
  readonly before?: (trial: Trial) => Promise<unknown>
  readonly during: (trial: Trial) => Promise<unknown>
  /** Runs when the fault has ended. */
  readonly after?: (trial: Trial) => Promise<unknown>
  /** Calls that the phase must make. Otherwise it no longer does what its name says. */
  readonly makes: RegExp
}

const joinSubject = (trial: Trial): Promise<void> => trial.join(trial.lane.subject)
const joinNeighbour = (trial: Trial): Promise<void> => trial.join(trial.lane.neighbour)

async function start(trial: Trial): Promise<void> {
  if (await trial.mayReject(joinSubject(trial))) await trial.write()
}

export const PHASES = {
  'first-start': { isEmpty: true, during: start, makes: /^create N.db/ },
  restart: { during: start, makes: /^read N.db-wal/ },
  writes: {
    before: joinSubject,
    async during(trial) {
      await trial.write()
      await Promise.all([trial.write(), trial.write(), trial.write()])
      // The replica checks its files five times a second.
      await pause(250)
      await trial.write()
    },
    makes: /^sync N.db-wal/,
  },
  checkpoint: {
    before: joinSubject,
    async during(trial) {
      await trial.lane.subject.call('overwrite', 3)
      await eventually('a checkpoint', () => trial.hasCalled(/^sync N.db$|^!/), trial.lane.hangMs)
      await trial.write()
    },
    makes: /^write N.db$/,
  },
  snapshot: {
    async before(trial) {
      await joinSubject(trial)
      await trial.lane.subject.call('overwrite', 16)
    },
    async during(trial) {
      const { subject, hangMs } = trial.lane
      await subject.call('overwrite', 1)
      const hasSnapshot = async (): Promise<boolean> => (await subject.call('status')).snapshots > 0
      await eventually('a snapshot', () => trial.hasCalled(/^!/) || hasSnapshot(), hangMs)
      await trial.write()
    },
    makes: /^write N.db-wal/,
  },
  backup: { before: joinSubject, during: (trial) => trial.backUp(), makes: /^rename .*backup/ },
  /** The voter's process is killed, and the subject is the only other one in its directory. */
  takeover: {
    async before(trial) {
      await joinNeighbour(trial)
      await joinSubject(trial)
    },
    async during(trial) {
      await trial.lane.neighbour.kill()
      await trial.write()
    },
    makes: /^read N.db/,
  },
  /** The subject joins a running voter. As a listed member, it dials one that restarts. */
  dial: {
    before: (trial) => (trial.layout === 'shared' ? joinNeighbour(trial) : joinSubject(trial)),
    async during(trial) {
      if (trial.layout === 'shared') return start(trial)
      await trial.lane.peer.leave()
      await pause(300)
      await trial.join(trial.lane.peer)
      return trial.write()
    },
    makes: /^connect/,
  },
  /** Another process joins the subject. */
  accept: {
    before: joinSubject,
    async during(trial) {
      await joinNeighbour(trial)
      await trial.write(trial.lane.neighbour)
    },
    makes: /^accept/,
  },
  close: { before: joinSubject, during: (trial) => trial.close(), makes: /^close N.db/ },
  restore: {
    isAlone: true,
    async before(trial) {
      await joinSubject(trial)
      await trial.backUp()
      await trial.close()
      trial.loseDirectory()
    },
    during: (trial) => trial.mayReject(trial.restore()),
    // A restore that has failed is either complete, or not in the way of the next one.
    async after(trial) {
      if (!trial.hasRejected) return
      await trial.restore().catch((error: Error) => {
        if (!trial.hasTwoFaults || !error.message.includes('NOT_EMPTY')) throw error
      })
    },
    makes: /^read state.backup/,
  },
  /** If `close` resolves, the archive alone must have every write. */
  'archive-save': {
    isAlone: true,
    hasArchive: true,
    before: joinSubject,
    during: (trial) => trial.close(),
    after: async (trial) => trial.hasRejected || trial.loseDirectory(),
    makes: /^sync .*backup/,
  },
  'archive-restore': {
    isAlone: true,
    hasArchive: true,
    async before(trial) {
      await joinSubject(trial)
      await trial.close()
      trial.loseDirectory()
    },
    during: start,
    makes: /^read archiving-restore/,
  },
} satisfies Record<string, Phase>

export type PhaseName = keyof typeof PHASES
