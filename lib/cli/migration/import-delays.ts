/**
 * Preserves the due times of a queue's delayed items across `vivarium import`.
 *
 * The name of an item's znode contains its delay, which counts from the znode's creation. Importing
 * the name unchanged would restart the delay. So the import is planned with the names from the
 * file, and each item is renamed to its remaining delay just before its create request is sent. A
 * timed pause of a queue stores its duration as its data, which is replaced by the remaining
 * duration in the same way. *Target* means the ensemble that is imported into.
 */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { itemNamePrefix, pauseEndOf } from '../../recipes/old-queue/znodes/queue-format.js'
import { chunksOf, ignoreMissing } from '../commands/read.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import type { Write } from './import-requests.js'
import type { Line } from './import-scan.js'
import { isTimedPause, itemAt } from './recipe-times.js'
import type { WantedZnode } from './export-format.js'

export class ImportedDelays {
  /** The due times of the items that the target does not have yet, by their paths in the file. */
  readonly #dueTimes = new Map<string, number>()
  /** For an item's path in the file, its path in the target. */
  readonly #paths = new Map<string, string>()
  readonly #pauseEnds = new Map<string, number>()
  #last = { folder: '', due: 0, restMs: 0 }

  /**
   * Returns the lines with the remaining duration in each timed pause. Drops a pause that is over,
   * or that would shorten one in the target.
   */
  async withRemainingPauses(reader: ZnodeReader, lines: readonly Line[]): Promise<readonly Line[]> {
    const kept: Line[] = []
    for (const line of lines) {
      const { path, wanted } = line
      if (wanted.due === undefined || !isTimedPause(path)) kept.push(line)
      else if (wanted.due > Math.max(Date.now(), await fetchPauseEnd(reader, path))) {
        this.#pauseEnds.set(path, wanted.due)
        // Do not restore the version and the sequence counter: no queue reads them, and each write
        // to raise the version would restart the pause.
        const rest = { data: pauseUntil(wanted.due), version: undefined, sequence: undefined }
        kept.push({ path, wanted: { ...wanted, ...rest } })
      }
    }
    return kept
  }

  /**
   * Finds the items that the target already has, whatever delay is in their names, so that a second
   * import does not duplicate them.
   */
  async find(reader: ZnodeReader, lines: readonly Line[]): Promise<void> {
    const delayed = lines.filter(({ path, wanted }) => wanted.due !== undefined && isDelayed(path))
    const existing = new Map<string, string>()
    for (const folder of new Set(delayed.map(({ path }) => parentOf(path)))) {
      const listing = await ignoreMissing(reader.children(folder), () => undefined)
      const paths = (listing?.children ?? []).map((name) => joinPath(folder, name))
      for (const path of paths.filter(isDelayed)) existing.set(withDelay(path, 0), path)
    }
    for (const batch of chunksOf(delayed)) {
      const finding = batch.map(async ({ path, wanted }) => {
        const existingPath = existing.get(withDelay(path, 0))
        if (existingPath !== undefined && (await isSameItem(reader, existingPath, wanted)))
          this.#paths.set(path, existingPath)
        else this.#dueTimes.set(path, wanted.due!)
      })
      await Promise.all(finding)
    }
  }

  /**
   * Maps a path in the file to its path in the target. A new item keeps its path until
   * `withRemainingDelay` has renamed it.
   */
  pathOf(path: string): string {
    if (this.#paths.size === 0 || path === '/') return path
    return this.#paths.get(path) ?? joinPath(this.pathOf(parentOf(path)), nameOf(path))
  }

  /**
   * Rewrites a request's paths, or the duration of a pause. The result depends on the clock, so
   * call this right before sending.
   */
  withRemainingDelay(request: Write): Write {
    const moved = <T extends { path: string }>(one: T): T => ({
      ...one,
      path: this.pathOf(one.path),
    })
    if (request.kind === 'multi') return { ...request, operations: request.operations.map(moved) }
    const { path } = request
    const pauseEnd = this.#pauseEnds.get(path)
    if (pauseEnd !== undefined && 'data' in request)
      return { ...request, data: pauseUntil(pauseEnd) }
    const due = this.#dueTimes.get(path)
    if (due !== undefined && request.kind.startsWith('create'))
      this.#paths.set(path, withDelay(path, this.#remainingMs(parentOf(path), due)))
    return moved(request)
  }

  /**
   * Returns an item's remaining delay. It is never shorter than that of the preceding item, because
   * requests differ in latency, and a shorter delay could make the item due before its predecessor.
   */
  #remainingMs(folder: string, due: number): number {
    const last = this.#last
    const leastMs = last.folder === folder && last.due <= due ? last.restMs : 1
    this.#last = { folder, due, restMs: Math.max(due - Date.now(), leastMs) }
    return this.#last.restMs
  }
}

/**
 * Returns when the target's timed pause ends, or 0 if there is none. If its ACL forbids the read,
 * import-scan.ts reports that later.
 */
async function fetchPauseEnd(reader: ZnodeReader, path: string): Promise<number> {
  const found = await ignoreMissing(reader.data(path), () => undefined)
  return found?.data === undefined ? 0 : pauseEndOf(found.data, Number(found.stat.mtime))
}

function pauseUntil(end: number): Uint8Array {
  return Buffer.from(String(Math.max(end - Date.now(), 0)))
}

/**
 * Compares the data, because the target's own queue may have given the same sequence number to a
 * different item.
 */
async function isSameItem(
  reader: ZnodeReader,
  path: string,
  { data }: WantedZnode,
): Promise<boolean> {
  const found = await ignoreMissing(reader.data(path))
  return found !== undefined && Buffer.compare(found.data ?? Buffer.of(), data ?? Buffer.of()) === 0
}

function isDelayed(path: string): boolean {
  return (itemAt(path)?.delayMs ?? 0) > 0
}

function withDelay(path: string, delayMs: number): string {
  const item = itemAt(path)!
  const [number] = /[\d.]+$/.exec(item.name)!
  return joinPath(parentOf(path), itemNamePrefix(item.priority, delayMs, item) + number)
}
