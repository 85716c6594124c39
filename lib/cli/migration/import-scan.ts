/**
 * The read-only first phase of `vivarium import`. It maps each line of the file to a path in the
 * target (the ensemble that is imported into), reads the znode that exists there, and checks that
 * each new znode can have its parent. import-plan.ts uses the result.
 */
import type { WireAcl, WireStat } from '../../shell/jute/records.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Retention } from '../../core/protocol/retention.js'
import { underChroot } from '../connect-string.js'
import { EXIT, Failure, failureOf } from '../failure.js'
import { chunksOf } from '../commands/read.js'
import { checkedPath, truncate } from './export-format.js'
import type { WantedZnode } from './export-format.js'
import type { ZnodeReader } from '../connection/znode-reader.js'

export interface FoundZnode {
  readonly stat: WireStat
  readonly hasSameData: boolean
  readonly acl: readonly WireAcl[]
  /**
   * Whether the znode is persistent, a container or has a TTL. `undefined` if it was read from a
   * server, which does not report this.
   */
  readonly retention: Retention | undefined
}

/**
 * One znode of the import: what the file asks for (`wanted`), and what exists in the target
 * (`found`).
 */
export interface ImportZnode {
  /** The absolute path in the target, including the chroot. */
  readonly path: string
  readonly wanted: WantedZnode
  readonly found: FoundZnode | undefined
  /** Its children in the file. */
  readonly children: ImportZnode[]
}

export interface Scan {
  /** All znodes in the order of the file. */
  readonly all: ReadonlyMap<string, ImportZnode>
  /**
   * The znodes whose parents are not in the file, sorted by depth, so that ancestors come first.
   */
  readonly roots: readonly ImportZnode[]
}

/**
 * @throws Failure with the file name and line number of the first znode that cannot be read, or
 *   cannot exist.
 */
export async function scanTarget(
  reader: ZnodeReader,
  root: string,
  znodes: readonly WantedZnode[],
): Promise<Scan> {
  const pathOf = ({ location, path }: WantedZnode): string => {
    return checkedPath(location, underChroot(root === '/' ? '' : root, path))
  }
  const all = new Map<string, ImportZnode>()
  const lines = znodes.map((wanted) => ({ path: pathOf(wanted), wanted }))
  for (const batch of chunksOf(lines)) {
    const scanned = batch.map(async ({ path, wanted }) => {
      const found = wanted.request ? undefined : await find(reader, path, wanted)
      return { path, wanted, found, children: [] }
    })
    for (const each of await allInOrder(scanned)) all.set(each.path, each)
  }
  const roots: ImportZnode[] = []
  const owners = new Map<string, WireStat['ephemeralOwner'] | undefined>()
  for (const each of all.values()) {
    const parentPath = parentOf(each.path)
    const parent = each.path === '/' ? undefined : all.get(parentPath)
    ;(parent?.children ?? roots).push(each)
    if (each.found !== undefined) continue
    if (parent !== undefined) owners.set(parentPath, parent.found?.stat.ephemeralOwner ?? 0)
    else if (!owners.has(parentPath)) owners.set(parentPath, await ownerOf(reader, parentPath))
    checkParent(each, owners.get(parentPath))
  }
  return { all, roots: roots.sort((a, b) => a.path.split('/').length - b.path.split('/').length) }
}

/**
 * Like `Promise.all`, but rejects with the first error in the order of the array, and not with the
 * one that happens first.
 */
export async function allInOrder<T>(promises: readonly Promise<T>[]): Promise<readonly T[]> {
  return (await Promise.allSettled(promises)).map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
}

/** Returns a failure whose message starts with the file name and line number of the znode. */
export function refusalAt({ location }: WantedZnode, code: string, message: string): Failure {
  return new Failure(EXIT.refused, code, `${location}: ${message}`)
}

async function find(
  reader: ZnodeReader,
  path: string,
  wanted: WantedZnode,
): Promise<FoundZnode | undefined> {
  try {
    const [{ data, stat }, { acl, retention }] = await Promise.all([
      reader.data(path),
      reader.settings(path),
    ])
    const hasSameData = Buffer.compare(data ?? Buffer.of(), wanted.data ?? Buffer.of()) === 0
    return { stat, hasSameData, acl, retention }
  } catch (error) {
    const { code } = failureOf(error)
    if (code === 'NO_NODE') return undefined
    if (code !== 'NO_AUTH') throw error
    throw refusalAt(
      wanted,
      code,
      `${truncate(path)} exists and may not be read: set VIVARIUM_AUTH, or use --dir`,
    )
  }
}

/** The session that owns a znode, or 0; `undefined` if the znode is missing. */
async function ownerOf(
  reader: ZnodeReader,
  path: string,
): Promise<WireStat['ephemeralOwner'] | undefined> {
  try {
    return (await reader.stat(path)).ephemeralOwner
  } catch (error) {
    const { code } = failureOf(error)
    if (code === 'NO_NODE') return undefined
    if (code === 'NO_AUTH') return 0
    throw error
  }
}

function checkParent(
  { path, wanted }: ImportZnode,
  owner: WireStat['ephemeralOwner'] | undefined,
): void {
  if (owner === 0) return
  const parent = `${truncate(parentOf(path))}, the parent of ${truncate(path)},`
  if (owner === undefined)
    throw refusalAt(wanted, 'NO_NODE', `${parent} neither exists nor is in the file`)
  throw refusalAt(wanted, 'NO_CHILDREN_FOR_EPHEMERALS', `${parent} is ephemeral`)
}
