/**
 * An archive that is slow and can fail, and the real code that saves to it and restores from it. A
 * backup is a copy of a disk.
 */
import { Founder } from '../../../lib/app/archive/founder.js'
import { fingerprintsOf } from '../../../lib/app/archive/fingerprint.js'
import { Ownership } from '../../../lib/app/archive/ownership.js'
import { Saver } from '../../../lib/app/archive/saver.js'
import type { LocalBackup } from '../../../lib/app/archive/saver.js'
import type { ArchivingState, ArchiveEnv } from '../../../lib/app/archive/archive-env.js'
import { familyOf } from '../../../lib/app/tools/restore-record.js'
import type { Random } from '../../../lib/core/base/random.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import type { Disk } from '../../../lib/testing/disk.js'
import { demand } from '../sim/observation.js'
import type { InstanceHost } from './instance-host.js'
import type { Platform } from './platform.js'

interface Parts {
  readonly founder: Founder
  readonly ownership: Ownership
  readonly secret: string
}

export class SimulatedArchive {
  readonly files: Map<string, string | Disk> = new Map()
  /** The share of the calls that fail. Half of those still take effect. */
  fails = 0
  isReadOnly = false
  /** That of the instances that start from now on. */
  secret = 'first'
  /** What the directory of each disk remembers. */
  readonly remembered: WeakMap<Disk, ArchivingState | undefined> = new WeakMap()
  /** The warnings of all savers. */
  readonly warnings: string[] = []
  /** The first deletion that has taken the last copy of an acknowledged write from the archive. */
  #loss: string | undefined
  /** The reasons with which starts have failed. */
  readonly refusals: string[] = []
  readonly #platform: Platform
  readonly #random: Random
  readonly #parts = new WeakMap<InstanceHost, Parts>()

  constructor(platform: Platform) {
    this.#platform = platform
    this.#random = platform.world.random('archive')
  }

  onStart(host: InstanceHost): void {
    const { process } = host
    const around = this.#around(host, this.secret, () => process.isAlive)
    const download = async (file: string) => {
      const disk = await this.#call(() => this.files.get(file) as Disk)
      const own = this.#random.uint32().toString(16).padEnd(24, '0')
      const clusterId = own + familyOf(disk.meta.clusterId)
      return { file, clusterId, manualEpoch: () => 0, earlierEpoch: 0 }
    }
    const founder = new Founder(around, download)
    const ownership = this.#ownershipOf(host.machine.disk)
    this.#parts.set(host, { founder, ownership, secret: this.secret })
    const saver = new Saver(around, ownership, (use) => use(this.#backupOf(host, process.applied)))
    const tick = (): void => {
      if (!process.isAlive) return
      const leads = host.status?.leader === host.id && process.applied > 0
      saver.tick(leads ? { clusterId: host.clusterId, zxid: process.applied } : undefined)
      this.#platform.world.scheduler.after(1000, tick)
    }
    tick()
  }

  onStatus(host: InstanceHost): void {
    const { leader, clusterId = '', epoch = 0, epochEnds = [], base, voters } = host.status ?? {}
    if (leader === undefined) return
    const beginning = base === undefined ? undefined : { leader, base }
    const hasAllVoters = voters?.join() === String(host.id)
    this.#parts
      .get(host)
      ?.ownership.onServed({ clusterId, epoch, epochEnds, beginning, hasAllVoters })
  }

  /**
   * Runs the saver of an ensemble that was restored by hand from this instance's present state,
   * with the same settings.
   *
   * @returns A function that restarts its process, or ends it with a last save.
   */
  startDrill(host: InstanceHost): (goesOn: boolean) => void {
    const disk = host.machine.disk.copy(this.#random)
    const clusterId = 'd'.repeat(24) + familyOf(host.clusterId)
    const zxid = disk.lastZxid + makeZxid(1000, 0)
    const upload = (name: string): Promise<void> =>
      this.#call(() => void this.files.set(name, disk))
    const backup = { clusterId, zxid, upload }
    const around = this.#around(host, this.secret, () => true)
    const start = (): Saver => new Saver(around, this.#ownershipOf(disk), (use) => use(backup))
    let saver: Saver | undefined = start()
    const tick = (): void => {
      saver?.tick(backup)
      if (saver !== undefined) this.#platform.world.scheduler.after(1000, tick)
    }
    tick()
    return (goesOn) => {
      saver?.saveLast(backup, 1, 1).catch((error: unknown) => around.warn(String(error)))
      saver = goesOn ? start() : undefined
    }
  }

  /** The znodes that some backup has. */
  paths(): Set<string> {
    return new Set([...this.files.values()].flatMap(pathsIn))
  }

  checkPruning(): void {
    demand(this.#loss === undefined, 'pruning', () => String(this.#loss))
  }

  async ask(host: InstanceHost, isFirst: boolean): Promise<void> {
    const { process, machine } = host
    const answer = await this.#parts.get(host)!.founder.answer(isFirst)
    if (!process.isAlive) return
    if (answer.kind === 'fail') {
      this.refusals.push(answer.reason)
      this.#platform.kill(host)
      return void this.#platform.start({ machine })
    }
    if (answer.kind !== 'restore') return process.input({ kind: 'archive', verdict: answer })
    const { snapshot, entries } = this.files.get(answer.file) as Disk
    const restoration = new Restoration()
    for (const nodes of snapshot?.nodes ?? []) restoration.znodes(nodes)
    if (snapshot !== undefined) restoration.tail(snapshot.tail)
    restoration.log(entries)
    restoration.endSessions(machine.wall(this.#platform.now), answer.epoch)
    const { tree } = restoration
    this.#platform.ledger.restored(process, answer.clusterId, tree.lastZxid)
    process.input({ kind: 'archive', verdict: { ...answer, kind: 'restored', tree } })
  }

  /** Call it right before an instance closes its replica. */
  onClose(host: InstanceHost): void {
    const { id, voterIds, hasData } = host
    if (!hasData || !voterIds.includes(id)) return
    const backup = this.#backupOf(host, Infinity)
    const { ownership, secret } = this.#parts.get(host)!
    const around = this.#around(host, secret, () => true)
    const saver = new Saver(around, ownership, (use) => use(backup))
    saver
      .saveLast(backup, id, voterIds.length)
      .catch((error: unknown) => around.warn(String(error)))
  }

  #ownershipOf(disk: Disk): Ownership {
    return new Ownership({
      read: async () => this.remembered.get(disk),
      write: async (remembered) => void this.remembered.set(disk, remembered),
      sourceOf: () => undefined,
      restoreCommand: (name) => `vivarium restore ${name}`,
    })
  }

  #delete(name: string): void {
    const paths = pathsIn(this.files.get(name))
    this.files.delete(name)
    if (paths.length === 0) return
    const left = this.paths()
    const lost = paths.find(
      (path) => !left.has(path) && this.#platform.ledger.everAcknowledged.has(path),
    )
    if (lost !== undefined) this.#loss ??= `${name} was deleted with the only copy of ${lost}`
  }

  #backupOf({ machine }: InstanceHost, upTo: Zxid): LocalBackup {
    const disk = machine.disk.copy(this.#random)
    disk.entries = disk.entries.filter(({ zxid }) => zxid <= upTo)
    const upload = (name: string): Promise<void> =>
      this.#call(() => void this.files.set(name, disk))
    return { clusterId: disk.meta.clusterId, zxid: disk.lastZxid, upload }
  }

  #around(
    { id, machine, options, warnings }: InstanceHost,
    secret: string,
    runs: () => boolean,
  ): ArchiveEnv {
    const [platform, { files }] = [this.#platform, this]
    const call = <T>(run: () => T): Promise<T> => (runs() ? this.#call(run) : new Promise(() => {}))
    return {
      service: options.service,
      fingerprints: fingerprintsOf(Buffer.from(secret)),
      clock: { mono: () => machine.mono(platform.now), wall: () => machine.wall(platform.now) },
      warn: (text) => {
        platform.note(`${id} warns: ${text}`)
        warnings.push(text)
        this.warnings.push(text)
      },
      files: {
        list: () => call(() => [...files.keys()]),
        read: (name) => call(() => files.get(name) as string),
        create: (name, text) =>
          this.isReadOnly
            ? Promise.reject(new Error('read-only'))
            : call(() => !files.has(name) && files.set(name, text).has(name)),
        delete: (name) => call(() => this.#delete(name)),
        copy: async (from, to) => {
          const disk = await call(() => files.get(from))
          if (disk === undefined) throw new Error(`${from} is missing`)
          await call(() => files.set(to, disk))
        },
      },
    }
  }

  #call<T>(run: () => T): Promise<T> {
    const { scheduler } = this.#platform.world
    return new Promise((resolve, reject) => {
      scheduler.after(this.#random.pick([1, 20, 200, 1000]), () => {
        scheduler.isTouched = true
        if (!this.#random.chance(this.fails)) return resolve(run())
        if (this.#random.chance(0.5)) run()
        reject(new Error('the archive has failed'))
      })
    })
  }
}

function pathsIn(file: string | Disk | undefined): string[] {
  if (typeof file !== 'object') return []
  const logged = file.entries.flatMap(({ txn: { body } }) => ('path' in body ? body.path : []))
  return [...logged, ...(file.snapshot?.nodes.flat().map(({ path }) => path) ?? [])]
}
