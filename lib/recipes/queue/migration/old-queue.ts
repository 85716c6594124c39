/**
 * Reads the jobs of a queue in the old format (old-format.ts), in the order in which a table must
 * adopt them. The znodes can be those of a session, or those of an export.
 */
import { SlotHeap } from '../../../core/base/slot-heap.js'
import { joinPath } from '../../../core/protocol/path.js'
import type { StatReader } from '../../../app/session/calls/tree-access.js'
import type { Parcel } from '../stored/parcels.js'
import type { Adoption } from '../table/adoption.js'
import { FAILURE, JOB_FOLDERS, PAUSED, PAUSED_FOR, RECORD_FOLDERS } from './old-format.js'
import { itemOf, parseItem, roleOf } from './old-format.js'
import type { Folder, JobFolder, RecordFolder } from './old-format.js'
import { parcelOfCompleted, parcelOfDeadLetter, parcelOfItem } from './old-jobs.js'
import type { Assumptions, OldZnode } from './old-jobs.js'

/** The limits of what is read at once. */
const READ_JOBS_MAX = 490
const READ_BYTES_MAX = 1024 * 1024

export interface ZnodeSource extends StatReader {
  /** A missing znode has no children. */
  list(paths: readonly string[]): Iterable<string>[] | Promise<Iterable<string>[]>
  read(path: string): Promise<OldZnode | undefined>
  /** Visits all values, and limits the number of pending visits. */
  forEach<T>(values: Iterable<T>, visit: (value: T) => Promise<unknown> | void): Promise<void>
  assume(): Assumptions
}

export interface OldJob extends Parcel {
  /** Its own znodes come first, and children before their parents. */
  readonly paths: readonly string[]
}

/** A job that has not been read. */
export interface Entry {
  readonly folder: JobFolder
  readonly name: string
  /** The czxid of its key marker, or else its own. */
  order: number
  bytes: number
  slot: number
}

export class OldQueue {
  readonly #source: ZnodeSource
  readonly #path: string
  readonly #entries = new SlotHeap<Entry>((left, right) => left.order - right.order)
  /** By the name of their item. */
  #records = new Map<string, (readonly [RecordFolder, string])[]>()

  constructor(source: ZnodeSource, path: string) {
    this.#source = source
    this.#path = path
  }

  /** The number of jobs that `scan` has found, and `next` has not returned. */
  get size(): number {
    return this.#entries.size
  }

  async scan(): Promise<void> {
    const source = this.#source
    const listings = await this.#list(JOB_FOLDERS)
    for (const [at, folder] of JOB_FOLDERS.entries())
      await source.forEach(listings[at]!, (name) =>
        roleOf(folder, name) === 'job' ? this.#add(folder, name) : undefined,
      )
    if (this.size > 0) await this.scanRecords()
  }

  /** The end of a session deletes its locks, and creates delivery records. */
  async scanRecords(): Promise<void> {
    const listings = await this.#list(RECORD_FOLDERS)
    this.#records = new Map()
    for (const [at, folder] of RECORD_FOLDERS.entries())
      await this.#source.forEach(listings[at]!, (name) => {
        const item = itemOf(name)
        const known = this.#records.get(item)
        if (known === undefined) this.#records.set(item, [[folder, name]])
        else known.push([folder, name])
      })
  }

  /** Removes the first entries, and returns them. */
  next(): Entry[] {
    const entries: Entry[] = []
    let bytes = 0
    while (this.size > 0 && entries.length < READ_JOBS_MAX && bytes < READ_BYTES_MAX) {
      entries.push(this.#entries.shift()!)
      bytes += entries.at(-1)!.bytes
    }
    return entries
  }

  putBack(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.add(entry)
  }

  /** Leaves out the jobs that are gone. */
  async read(entries: readonly Entry[]): Promise<OldJob[]> {
    const assumed = this.#source.assume()
    const jobs = await Promise.all(entries.map((entry) => this.#read(entry, assumed)))
    return jobs.filter((job) => job !== undefined)
  }

  /** `paths` is empty if the queue is not paused. */
  async readPause(): Promise<Pick<Adoption, 'pausedUntil'> & Pick<OldJob, 'paths'>> {
    const paths = [PAUSED, PAUSED_FOR].map((name) => this.#pathOf('locks', name))
    const found = await Promise.all(paths.map((path) => this.#source.read(path)))
    const [untimed, timed] = found
    const end = timed && timed.stat.mtime + (Number(String(timed.data)) || 0)
    return { pausedUntil: untimed ? null : end, paths: paths.filter((_, at) => found[at]) }
  }

  #list(folders: readonly Folder[]): ReturnType<ZnodeSource['list']> {
    return this.#source.list(folders.map((folder) => joinPath(this.#path, folder)))
  }

  #pathOf(folder: Folder, name: string): string {
    return `${joinPath(this.#path, folder)}/${name}`
  }

  /** A job without a stat stays in the list, so that its read reports a lack of permission. */
  #add(folder: JobFolder, name: string): Promise<void> | void {
    const entry: Entry = { folder, name, order: 0, bytes: 0, slot: -1 }
    const keyMarker = name.includes('key=') ? parseItem(name)?.keyMarker : undefined
    const own = this.#source.withStat(this.#pathOf(folder, name), (stat) => {
      entry.order ||= stat?.czxid ?? 0
      entry.bytes = stat?.dataLength ?? 0
    })
    const key =
      keyMarker &&
      this.#source.withStat(this.#pathOf('temporary', keyMarker), (stat) => {
        entry.order = stat?.czxid ?? entry.order
      })
    if (own === undefined) return this.#entries.add(entry)
    return Promise.all([own, key]).then(() => this.#entries.add(entry))
  }

  async #read({ folder, name }: Entry, assumed: Assumptions): Promise<OldJob | undefined> {
    const source = this.#source
    const path = this.#pathOf(folder, name)
    if (folder === 'items' || folder === 'temporary') return this.#readItem(path, name, assumed)
    const childPath = `${path}/${FAILURE}`
    const [znode, child] = await Promise.all([
      source.read(path),
      folder === 'dead' ? source.read(childPath) : undefined,
    ])
    if (znode === undefined) return undefined
    const parcel =
      folder === 'dead' ? parcelOfDeadLetter(name, znode, child) : parcelOfCompleted(znode, assumed)
    return { ...parcel, paths: child ? [childPath, path] : [path] }
  }

  async #readItem(path: string, name: string, assumed: Assumptions): Promise<OldJob | undefined> {
    const parsed = parseItem(name)!
    const markers = [parsed.idMarker, parsed.keyMarker].flatMap((marker) =>
      marker === undefined ? [] : this.#pathOf('temporary', marker),
    )
    const records = this.#records.get(name) ?? []
    const recordPaths = records.map((record) => this.#pathOf(...record))
    const [znode, ...found] = await Promise.all(
      [path, ...markers, ...recordPaths].map((each) => this.#source.read(each)),
    )
    if (znode === undefined) return undefined
    const foundIn = (folder: RecordFolder): Map<string, OldZnode> =>
      new Map(
        records.flatMap((record, at) => {
          const one = found[markers.length + at]
          return record[0] === folder && one ? [[record[1], one]] : []
        }),
      )
    const retries = foundIn('retries')
    const item = {
      name,
      parsed,
      znode,
      marker: markers.length > 0 ? found[0] : undefined,
      lock: foundIn('locks').get(name),
      deliveries: foundIn('begun'),
      errorRecord: retries.get(name),
      backoffs: [...retries.keys()],
    }
    // A record that has vanished stays among the paths. Its deletion fails, and the job is read
    // again with the delivery record that may have replaced it.
    const paths = [path, ...markers.filter((_, at) => found[at]), ...recordPaths]
    const { job, value, note } = parcelOfItem(item, assumed)
    return { job, value, note, paths }
  }
}
