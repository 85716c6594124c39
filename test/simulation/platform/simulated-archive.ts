/** An archive that is slow and can fail, and the real code that saves to it and restores from it. A backup is a copy of a disk. */
import { Founder } from '../../../lib/app/archive/founder.js'
import { Saver } from '../../../lib/app/archive/saver.js'
import type { LocalBackup, Surroundings } from '../../../lib/app/archive/saver.js'
import { familyOf } from '../../../lib/app/tools/restore-record.js'
import type { Random } from '../../../lib/core/base/random.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import type { Disk } from '../../../lib/testing/disk.js'
import type { InstanceHost } from './instance-host.js'
import type { Platform } from './platform.js'

export class SimulatedArchive {
  readonly files: Map<string, string | Disk> = new Map()
  /** The share of the calls that fail. Half of those still take effect. */
  fails = 0
  /** The reasons with which starts have failed. */
  readonly refusals: string[] = []
  readonly #platform: Platform
  readonly #random: Random
  readonly #founders = new WeakMap<InstanceHost, Founder>()

  constructor(platform: Platform) {
    this.#platform = platform
    this.#random = platform.world.random('archive')
  }

  onStart(host: InstanceHost): void {
    const { process } = host
    const around = this.#around(host, () => process.isAlive)
    const download = async (file: string) => {
      const disk = await this.#call(() => this.files.get(file) as Disk)
      const own = this.#random.uint32().toString(16).padEnd(24, '0')
      return { file, clusterId: own + familyOf(disk.meta.clusterId), manualEpoch: () => 0 }
    }
    this.#founders.set(host, new Founder(around, download))
    const saver = new Saver(around, (use) => use(this.#backupOf(host, process.applied)))
    const tick = (): void => {
      if (!process.isAlive) return
      const leads = host.status?.leader === host.id && process.applied > 0
      saver.tick(leads ? { clusterId: host.clusterId, zxid: process.applied } : undefined)
      this.#platform.world.scheduler.after(1000, tick)
    }
    tick()
  }

  async ask(host: InstanceHost, isFirst: boolean): Promise<void> {
    const { process, machine } = host
    const answer = await this.#founders.get(host)!.answer(isFirst)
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
    const around = this.#around(host, () => true)
    const saver = new Saver(around, (use) => use(backup))
    saver
      .saveLast(backup, id, voterIds.length)
      .catch((error: unknown) => around.warn(String(error)))
  }

  #backupOf({ machine }: InstanceHost, upTo: Zxid): LocalBackup {
    const disk = machine.disk.copy(this.#random)
    disk.entries = disk.entries.filter(({ zxid }) => zxid <= upTo)
    const upload = (name: string): Promise<void> =>
      this.#call(() => void this.files.set(name, disk))
    return { clusterId: disk.meta.clusterId, zxid: disk.lastZxid, upload }
  }

  #around({ id, machine, options, warnings }: InstanceHost, runs: () => boolean): Surroundings {
    const [platform, { files }] = [this.#platform, this]
    const call = <T>(run: () => T): Promise<T> => (runs() ? this.#call(run) : new Promise(() => {}))
    return {
      service: options.service,
      clock: { mono: () => machine.mono(platform.now), wall: () => machine.wall(platform.now) },
      warn: (text) => {
        platform.note(`${id} warns: ${text}`)
        warnings.push(text)
      },
      files: {
        list: () => call(() => [...files.keys()]),
        read: (name) => call(() => files.get(name) as string),
        create: (name, text) => call(() => !files.has(name) && files.set(name, text).has(name)),
        delete: (name) => call(() => files.delete(name)),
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
