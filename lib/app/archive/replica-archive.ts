/** Connects the archive to the replica of a real process: to its status, its files and its end. */
import { existsSync, readdirSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Epoch } from '../../core/protocol/zxid.js'
import { firstEpoch } from '../../core/replica/first-epoch.js'
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import { readBackup } from '../../shell/storage/backup-file.js'
import type { BackupOrigin } from '../../shell/storage/backup-format.js'
import { SlotLock, isLocked } from '../../shell/storage/slot-lock.js'
import { clearInterval, setInterval, setTimeout } from '../../shell/time/real-time.js'
import { systemClock } from '../../shell/time/system-clock.js'
import { warn } from '../api/warning.js'
import type { Status } from '../session/handle.js'
import type { TimerHandle } from '../session/port.js'
import { successorIdOf } from '../tools/restore-record.js'
import { backupDirectory } from '../tools/write-backup.js'
import { awaitDespiteRefusals } from '../../shell/platform/files.js'
import type { Archive } from './archive.js'
import { DirectoryArchive } from './directory-archive.js'
import { Founder } from './founder.js'
import type { Download } from './founder.js'
import { Saver } from './saver.js'
import type { LocalBackup, Surroundings } from './saver.js'
import { Transfers } from './transfers.js'

const TICK_MS = 1000
/** Giving up loses writes, so this is longer than the usual grace periods. */
const LAST_SAVE_MS = 120_000
/** An instance repeats a failed last save for this long. Other members keep their disks, and try once. */
const RETRIES_MS = 20_000
const RETRY_MS = 500
const WILL_SAVE = /^archiving-\d+\.lock$/

type Around = Surroundings & { readonly files: Transfers }

export class ReplicaArchive {
  readonly #archive: Archive
  readonly #dir: string
  readonly #service: string | undefined
  readonly #running = new AbortController()
  readonly #saver: Saver
  readonly #founder: Founder
  /** The last status in which a leader served this process. */
  #served: Status | undefined
  #timer: TimerHandle
  /** Tells the other processes of the directory that this one will make the last save if it ends after them. */
  #willSave: SlotLock | undefined
  /** Resolves when the folder for local backups is free. */
  #free: Promise<unknown> = Promise.resolve()

  /** @param service `undefined` for a member that is no instance. */
  constructor(given: string | Archive, dir: string, service: string | undefined) {
    this.#archive = typeof given === 'string' ? new DirectoryArchive(given) : given
    this.#dir = dir
    this.#service = service
    const { signal } = this.#running
    const around = this.#aroundUntil(signal)
    this.#founder = new Founder(around, (name) => this.#download(around, name))
    this.#saver = new Saver(around, (use) =>
      this.#inFolder(async (file) => {
        const { clusterId, leader: id } = this.#served!
        const { zxid } = await backupDirectory(dir, file, { id, signal })
        await use({ clusterId, zxid, upload: (name) => around.files.upload(name, file) })
      }),
    )
  }

  readonly ask = (isFirst: boolean): Promise<ArchiveAnswer> => this.#founder.answer(isFirst)

  metrics(): Record<string, number> {
    return this.#saver.metrics()
  }

  /** Saves while this process runs the leader, until `stop`. */
  follow(statusNow: () => Status): void {
    const status = statusNow()
    const { id, leader, adopted, established, clusterId, lastZxid: zxid } = status
    const leads = established && zxid > 0 && [id, ...adopted].some((each) => each === leader)
    if (established) this.#onServed(status)
    this.#saver.tick(leads ? { clusterId, zxid } : undefined)
    if (status.error === undefined)
      this.#timer = systemClock.setTimer(TICK_MS, () => this.follow(statusNow))
    else this.#willSave?.release()
  }

  #onServed(status: Status): void {
    this.#served = status
    if (this.#willSave !== undefined) return
    try {
      const lock = new SlotLock(join(this.#dir, `archiving-${status.id}.lock`))
      if (lock.tryAcquire()) this.#willSave = lock
    } catch {
      // Without the lock, another process makes one save too many.
    }
  }

  /** Call it before the replica closes. */
  stop(status: Status): void {
    if (status.clusterId !== '' && status.lastZxid > 0) this.#served = status
    systemClock.clearTimer(this.#timer)
    this.#saver.tick(undefined)
    this.#running.abort()
  }

  /** Saves the files of a directory that still has a vote, if this was its last process. Never rejects. */
  async saveLast(): Promise<void> {
    const ending = new AbortController()
    const late = (): void => ending.abort(new Error(`it took more than ${LAST_SAVE_MS / 1000} s`))
    const timer = systemClock.setTimer(LAST_SAVE_MS, late)
    try {
      const own = this.#served?.voters.filter((id) => existsSync(join(this.#dir, `${id}.db`))) ?? []
      this.#willSave?.release()
      const others = readdirSync(this.#dir).filter((name) => WILL_SAVE.test(name))
      if (own.length === 0 || others.some((name) => isLocked(join(this.#dir, name)))) return
      const around = this.#aroundUntil(ending.signal)
      await this.#inFolder((file) =>
        this.#saveFiles(around, file, own.length > 1 ? undefined : own[0]),
      )
    } catch (error) {
      // A process that has started meanwhile saves in its turn.
      if (codeOf(error) !== 'SLOT_TAKEN')
        warn(`this voter ends without a last save to its archive: ${reasonOf(error)}`)
    } finally {
      systemClock.clearTimer(timer)
    }
  }

  async #saveFiles(around: Around, file: string, voter: number | undefined): Promise<void> {
    const { id, zxid, isStopped } = await backupDirectory(this.#dir, file, { id: voter })
    const { clusterId, voterIds } = originOf(file)
    if (!isStopped || !voterIds.includes(id)) return
    const backup: LocalBackup = {
      clusterId,
      zxid,
      upload: (name) => around.files.upload(name, file),
    }
    const saver = new Saver(around, (use) => use(backup))
    const endAt = systemClock.mono() + (this.#service === undefined ? 0 : RETRIES_MS)
    for (;;) {
      const beating = setInterval(() => saver.tick(backup), TICK_MS)
      try {
        return await saver
          .saveLast(backup, id, voterIds.length)
          .finally(() => clearInterval(beating))
      } catch (error) {
        if (codeOf(error) === 'FOREIGN_CLUSTER' || systemClock.mono() >= endAt) throw error
        await new Promise<void>((resolve) => setTimeout(resolve, RETRY_MS))
      }
    }
  }

  /** The replica's thread deletes the file when it has read it. */
  async #download({ files }: Around, name: string): ReturnType<Download> {
    const file = join(this.#dir, 'archiving-restore')
    try {
      await files.download(name, file)
      const { clusterId, time } = originOf(file)
      return {
        file,
        clusterId: successorIdOf(clusterId),
        manualEpoch: () => manualEpochOf(file, time),
      }
    } catch (error) {
      await awaitDespiteRefusals(() => rm(file, { force: true }))
      if (codeOf(error) !== 'DAMAGED') throw error
      throw new ZooKeeperError('DAMAGED', reasonOf(error).replace(file, name))
    }
  }

  /** The folder has the slot's id, so the slot's next process removes what a killed one has left. */
  #inFolder(use: (file: string) => Promise<void>): Promise<void> {
    const folder = join(this.#dir, `archiving-${this.#served?.id}`)
    const remove = (): Promise<void> =>
      awaitDespiteRefusals(() => rm(folder, { recursive: true, force: true }))
    const using = this.#free.then(remove).then(async () => {
      await mkdir(folder, { mode: 0o700 })
      try {
        await use(join(folder, 'backup'))
      } finally {
        await remove()
      }
    })
    this.#free = using.catch(() => undefined)
    return using
  }

  #aroundUntil(stop: AbortSignal): Around {
    const files = new Transfers(this.#archive, stop)
    return { files, service: this.#service ?? '', clock: systemClock, warn }
  }
}

/** Also verifies all checksums of the file. */
function originOf(file: string): BackupOrigin {
  for (const { part } of readBackup(file)) if (part.kind === 'about') return part.origin
  throw new ZooKeeperError('DAMAGED', `${file} is damaged: it has no header`)
}

function manualEpochOf(file: string, time: number): Epoch {
  let epoch = 0
  for (const { part } of readBackup(file)) if (part.kind === 'end') epoch = epochOf(part.end.zxid)
  const ageMs = systemClock.wall() - time
  return firstEpoch({ epoch, ageMs, isRecovery: false, earlierEpoch: 0, afterToken: undefined })
}
