/**
 * Reads a queue from the lines of an export that has a znode for each job
 * (recipes/queue/migration/old-format.ts). Lines have no stats. Their order stands in for that of
 * the czxids, and the field `due` is the end of a delay or of a timed pause.
 */
import { DATA_BYTES_MAX } from '../../core/base/limits.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { PAUSED_FOR, parseItem, roleOf } from '../../recipes/queue/migration/old-format.js'
import type { OldZnode } from '../../recipes/queue/migration/old-jobs.js'
import type { ZnodeSource } from '../../recipes/queue/migration/old-queue.js'
import type { WantedZnode } from './export-format.js'

/** The default of the option `retryDelay`. A running worker would not shorten a longer one. */
const RETRY_DELAY_MS = 1000

export interface Loss {
  /** That of the folder. */
  readonly path: string
  /** The first line with this loss. */
  readonly wanted: WantedZnode
  /** Completes the sentence "FOLDER does not keep …". */
  readonly what: string
  /** True if a complete export has what is lost. Otherwise no import can preserve it. */
  readonly isMissing: boolean
}

export function sourceOfLines(lines: readonly WantedZnode[], now: number): ZnodeSource {
  const znodes = new Map(lines.map((line, at) => [line.path, znodeOf(line, at + 1, now)]))
  const namesIn = (folder: string): string[] =>
    lines.flatMap(({ path }) => (parentOf(path) === folder ? nameOf(path) : []))
  return {
    list: (paths) => paths.map(namesIn),
    read: async (path) => znodes.get(path),
    withStat(path, use) {
      const found = znodes.get(path)
      use(found && { ...found.stat, dataLength: found.data.length })
    },
    async forEach(values, visit) {
      for (const value of values) await visit(value)
    },
    assume: () => ({ now, retryDelayMs: RETRY_DELAY_MS, noteBytesMax: DATA_BYTES_MAX }),
  }
}

function znodeOf(line: WantedZnode, czxid: number, now: number): OldZnode {
  const { path, version = 0, due } = line
  const data = Buffer.from(line.data ?? [])
  const waitMs = nameOf(path) === PAUSED_FOR ? Number(String(data)) || 0 : delayOf(path)
  const time = due === undefined ? now : due - waitMs
  // An error record counts as newer than its item.
  const mzxid = Number(nameOf(parentOf(path)) === 'retries')
  return { data, stat: { czxid, mzxid, ctime: time, mtime: time, version, ephemeralOwner: 0 } }
}

function delayOf(path: string): number {
  return parseItem(nameOf(path))?.delayMs ?? 0
}

/** Names each loss once for its folder. */
export function lossesOf(lines: readonly WantedZnode[]): Loss[] {
  const losses = new Map<string, Loss>()
  const counts = new Map<string, number>()
  for (const line of lines) {
    const folder = parentOf(line.path)
    const add = (what: string | undefined, isMissing: boolean): void => {
      if (what !== undefined && !losses.has(folder + what))
        losses.set(folder + what, { path: folder, wanted: line, what, isMissing })
    }
    add(timeLostBy(line), false)
    add(timeMissingIn(line), true)
    // Some exports are sorted by name instead of by creation. The names in `temporary` end in
    // `<zxid>.<count>`, and in such a file the counts of one producer do not always ascend.
    const [, zxid, count] = /\/temporary\/[^/]*?(\d+)\.(\d+),?$/.exec(line.path) ?? []
    if (zxid === undefined || delayOf(line.path) > 0 || nameOf(line.path).startsWith('id='))
      continue
    if (Number(count) < (counts.get(zxid) ?? 0))
      add('the order of its items, because the file lacks it', true)
    counts.set(zxid, Number(count))
  }
  return [...losses.values()]
}

function timeLostBy({ path, version = 0 }: WantedZnode): string | undefined {
  const folder = nameOf(parentOf(path))
  if (roleOf(folder, nameOf(path)) !== 'job') return undefined
  if (folder === 'dead') return 'the times of its dead letters: they get the time of the import'
  if (folder === 'completed')
    return 'the times at which its jobs were completed: they get the time of the import'
  if (delayOf(path) > 0 || version === 0) return undefined
  return 'the times of its failures: the delay before each retry begins again'
}

function timeMissingIn({ path, due }: WantedZnode): string | undefined {
  if (due !== undefined) return undefined
  if (nameOf(path) === PAUSED_FOR)
    return 'the end of its timed pause: without "due", the pause begins again'
  if (delayOf(path) === 0 || roleOf(nameOf(parentOf(path)), nameOf(path)) !== 'job')
    return undefined
  return 'the times of its delayed items: without "due", each delay begins again'
}
