/**
 * `vivarium ls`, `get` and `stat`, which read znodes from a server or a directory. Also has the
 * functions with which `rm`, `export` and `import` traverse a subtree.
 */
import type { WireStat } from '../../shell/jute/records.js'
import { joinPath } from '../../core/protocol/path.js'
import { isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, failureOf } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { table } from '../table.js'
import { timeText } from '../times.js'
import { openReader } from '../connection/open-reader.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import { dataText, encodingOf, hexText, statJson, statText } from '../znode-text.js'

/** The number of children of one parent that are read at the same time. */
const READ_BATCH_SIZE = 64

interface Listed {
  readonly path: string
  /** The name of the znode; with the option -R its path. */
  readonly shown: string
  readonly stat: WireStat | undefined
}

export async function ls(
  flags: Flags,
  [path = '/']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  return withReader(flags, output, async (reader) => {
    const [isRecursive, isLong] = [isSet(flags, 'recursive'), isSet(flags, 'stat')]
    let denied = 0
    const onDenied = (of: string): void => {
      denied += 1
      output.note(`${of}: NO_AUTH, this znode and its subtree are left out`)
    }
    const found = isRecursive ? walk(reader, path, onDenied) : list(reader, path, isLong)
    if (isLong && !output.isJson) {
      const rows: Listed[] = []
      for await (const each of found) rows.push(each)
      output.result(undefined, () => listTable(rows))
      return denied === 0 ? EXIT.ok : EXIT.refused
    }
    for await (const { path: of, shown, stat } of found) {
      output.result(
        isLong && stat !== undefined ? { path: of, stat: statJson(stat) } : { path: of },
        () => {
          return `${shown}\n`
        },
      )
    }
    return denied === 0 ? EXIT.ok : EXIT.refused
  })
}

function listTable(rows: readonly Listed[]): string {
  const titles = ['VERSION', 'BYTES', 'CHILDREN', 'MODIFIED', 'OWNER', 'NAME']
  return table(
    titles,
    rows.flatMap(({ shown, stat }) => {
      if (stat === undefined) return []
      const { version, dataLength, numChildren, mtime, ephemeralOwner } = stat
      const owner = ephemeralOwner === 0 ? '-' : hexText(ephemeralOwner)
      return [[version, dataLength, numChildren, timeText(Number(mtime)), owner, shown]]
    }),
  )
}

async function* list(reader: ZnodeReader, path: string, withStat: boolean): AsyncGenerator<Listed> {
  const { children } = await reader.children(path)
  const sorted = [...children].sort()
  for (const names of chunksOf(sorted)) {
    const stats = withStat
      ? await Promise.all(names.map((name) => ignoreMissing(reader.stat(joinPath(path, name)))))
      : []
    for (const [index, name] of names.entries()) {
      const stat = stats[index]
      if (withStat && stat === undefined) continue
      yield { path: joinPath(path, name), shown: name, stat }
    }
  }
}

/**
 * Iterates over the znode and its subtree, parents first. Skips znodes that are deleted meanwhile.
 *
 * @param onDenied Called for a descendant whose ACL forbids the read. Without this callback, the
 *   iteration fails there.
 */
export async function* walk(
  reader: ZnodeReader,
  path: string,
  onDenied?: (path: string) => void,
): AsyncGenerator<Listed> {
  const root = await reader.children(path)
  yield* walkBelow(reader, path, root, onDenied)
}

type Children = Awaited<ReturnType<ZnodeReader['children']>>

async function* walkBelow(
  reader: ZnodeReader,
  path: string,
  { children, stat }: Children,
  onDenied: ((path: string) => void) | undefined,
): AsyncGenerator<Listed> {
  yield { path, shown: path, stat }
  for (const names of chunksOf([...children].sort())) {
    const paths = names.map((name) => joinPath(path, name))
    const found = await Promise.all(
      paths.map((each) => ignoreMissing(reader.children(each), onDenied && (() => onDenied(each)))),
    )
    for (const [index, each] of found.entries()) {
      const child = paths[index]
      if (each !== undefined && child !== undefined) yield* walkBelow(reader, child, each, onDenied)
    }
  }
}

/**
 * Awaits a read, and tolerates a missing znode.
 *
 * @returns `undefined` if the znode does not exist, or if its ACL forbids the read and `onDenied`
 *   is given.
 */
export async function ignoreMissing<T>(
  read: Promise<T>,
  onDenied?: () => void,
): Promise<T | undefined> {
  try {
    return await read
  } catch (error) {
    const { code } = failureOf(error)
    if (code === 'NO_AUTH' && onDenied !== undefined) onDenied()
    else if (code !== 'NO_NODE') throw error
    return undefined
  }
}

/** Splits a list into batches whose items are read concurrently. */
export function* chunksOf<T>(items: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += READ_BATCH_SIZE)
    yield items.slice(at, at + READ_BATCH_SIZE)
}

export async function get(
  flags: Flags,
  [path = '/']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const encoding = encodingOf(flagValue(flags, 'encoding'))
  return withReader(flags, output, async (reader) => {
    const { data, stat } = await reader.data(path)
    if (encoding === 'raw' && !output.isJson) {
      output.result(undefined, () => data ?? '')
      return
    }
    // JSON cannot contain raw bytes.
    const used = encoding === 'raw' ? 'base64' : encoding
    const text = data === undefined ? undefined : dataText(data, used)
    const value = { path, data: text ?? null, encoding: used, stat: statJson(stat) }
    output.result(value, () => {
      return `${text ?? ''}\n${isSet(flags, 'stat') ? statText(stat) : ''}`
    })
  })
}

export async function stat(
  flags: Flags,
  [path = '/']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  return withReader(flags, output, async (reader) => {
    const found = await reader.stat(path)
    output.result({ path, stat: statJson(found) }, () => statText(found))
  })
}

async function withReader(
  flags: Flags,
  output: Output,
  work: (reader: ZnodeReader) => Promise<ExitCode | void>,
): Promise<ExitCode> {
  const reader = await openReader(flags, output)
  try {
    return (await work(reader)) ?? EXIT.ok
  } finally {
    await reader.close()
  }
}
