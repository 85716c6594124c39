/**
 * `vivarium export`: prints a subtree as JSON Lines: a header, the znodes, parents first, and an
 * end line, which a failed export lacks. export-format.ts defines the fields, and `vivarium import`
 * reads them. Ephemeral znodes and `/zookeeper` are omitted. `--plain` also omits versions,
 * sequence counters, quotas and due times.
 */
import { isUtf8 } from 'node:buffer'
import { queueOfSchedule } from '../../admin/queue-paths.js'
import type { WireStat } from '../../shell/jute/records.js'
import { joinPath, nameOf } from '../../core/protocol/path.js'
import {
  CONTAINER,
  KEPT,
  isCreatedAsImplicitParent,
  isStillImplicitParent,
} from '../../core/protocol/retention.js'
import { OPEN_ACL_TEXT, aclTexts } from '../acl-text.js'
import { isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { withoutChroot } from '../connect-string.js'
import { EXIT, Failure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { QUOTA_PATH, readQuotas } from './quota-znodes.js'
import type { QuotaLine } from './quota-znodes.js'
import { chunksOf, ignoreMissing } from '../commands/read.js'
import { dueOf, endedFoldersAmong, hasKeys, inQueueOrder, pauseDueOf } from './recipe-times.js'
import { sequenceOf, subtreeOf } from './subtree.js'
import { EXPORT_END, EXPORT_HEADER, sequenceAfter } from './export-format.js'
import { checkpointOf } from './export-keys.js'
import type { Counters, ExportLine } from './export-format.js'
import { openReader } from '../connection/open-reader.js'
import type { ZnodeReader } from '../connection/znode-reader.js'

/** The path of ZooKeeper's own znodes. They are not exported, because they cannot be created. */
const SYSTEM = '/zookeeper'
/** The maximum number of attempts to get a consistent read of a store (see `#readStore`). */
const STORE_READS_MAX = 50

interface Listing {
  readonly path: string
  readonly children: readonly string[]
  readonly stat: WireStat
  /** Set if the znode's data and ACL have been read already. */
  readonly content?: Content
}

/** A znode with the fields of its line that do not depend on its children. */
interface Content {
  readonly listing: Listing
  readonly fields: Omit<ExportLine, 'path'>
  readonly stat: WireStat
  /**
   * True for a parent that a recipe created only to hold its znodes, and that is deleted when it is
   * empty.
   */
  readonly isImplicitParent: boolean
}

export async function exportTree(
  rawFlags: Flags,
  [path = '/']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const { flags, root } = subtreeOf(rawFlags, path)
  const reader = await openReader(flags, output)
  const isServer = flagValue(flags, 'dir') === undefined
  const run = new Export(reader, output, root, { isServer, isPlain: isSet(flags, 'plain') })
  try {
    reader.checkHasState?.()
    await reader.sync?.()
    await run.printAll()
  } finally {
    await reader.close()
  }
  if (run.ephemerals > 0) output.note(`${run.ephemerals} ephemeral znodes are left out`)
  if (isServer) {
    output.note(
      'a server does not tell which znodes are containers or have a time to live: --dir does',
    )
  }
  return EXIT.ok
}

class Export {
  ephemerals: number = 0
  readonly #reader: ZnodeReader
  readonly #output: Output
  readonly #root: string
  readonly #isServer: boolean
  readonly #isPlain: boolean
  /** The quotas that are not printed yet. */
  #quotas: Map<string, QuotaLine> = new Map()

  constructor(
    reader: ZnodeReader,
    output: Output,
    root: string,
    { isServer, isPlain }: { readonly isServer: boolean; readonly isPlain: boolean },
  ) {
    this.#reader = reader
    this.#output = output
    this.#root = root
    this.#isServer = isServer
    this.#isPlain = isPlain
  }

  async printAll(): Promise<void> {
    const root = this.#root
    const listing = { path: root, ...(await this.#reader.children(root)) }
    if (!this.#isPlain) {
      const onDenied = (): never => {
        const message = `${QUOTA_PATH} may not be read: set VIVARIUM_AUTH, or add --plain to leave out quotas`
        throw new Failure(EXIT.refused, 'NO_AUTH', message)
      }
      this.#quotas = new Map((await ignoreMissing(readQuotas(this.#reader), onDenied))?.quotas)
    }
    this.#printLine(EXPORT_HEADER)
    await this.#print(this.#exported([listing]))
    for (const path of this.#quotas.keys()) {
      if (root !== '/' && !path.startsWith(`${root}/`)) continue
      const message = `${path} has a quota, but is missing or ephemeral: remove the quota, or add --plain to leave out quotas`
      throw new Failure(EXIT.refused, 'INEXACT', message)
    }
    this.#printLine(EXPORT_END)
  }

  #printLine(line: object): void {
    this.#output.result(line, () => `${JSON.stringify(line)}\n`)
  }

  /** @param deferred If given, it collects the children, which are then not printed. */
  async #print(listings: readonly Listing[], deferred?: (readonly Listing[])[]): Promise<void> {
    for (const batch of chunksOf(listings)) {
      for (const content of await Promise.all(
        batch.map((each) => ignoreMissing(this.#read(each))),
      )) {
        if (content === undefined) continue
        const store = await this.#readStore(content.listing)
        const children = store?.children ?? (await this.#childrenOf(content.listing))
        const line = this.#lineOf(
          { ...content, listing: store?.listing ?? content.listing },
          children,
        )
        this.#printLine(line)
        if (deferred === undefined) await this.#printSiblings(children)
        else deferred.push(children)
      }
    }
  }

  async #printSiblings(siblings: readonly Listing[]): Promise<void> {
    const ended = endedFoldersAmong(siblings, ({ path, children }) =>
      children.map((name) => joinPath(path, name)),
    )
    if (ended.length === 0) return this.#print(siblings)
    const jobs: (readonly Listing[])[] = []
    await this.#print(ended, jobs)
    await this.#print(inQueueOrder(jobs.flat()))
    await this.#print(siblings.filter((one) => !ended.includes(one)))
  }

  /**
   * Reads a consistent snapshot of the children of a key-value store or a rate limiter. These
   * znodes are immutable, but a compaction replaces them, even while the application does not
   * write. If that happens during the read, the znodes that remain of the listing lack the older
   * keys, so the read is retried.
   *
   * @returns `undefined` for any other znode.
   */
  async #readStore(
    first: Listing,
  ): Promise<{ listing: Listing; children: readonly Listing[] } | undefined> {
    if (!first.children.some(hasKeys)) return undefined
    const { path } = first
    const { ephemerals } = this
    for (let reads = 1; reads <= STORE_READS_MAX; reads++) {
      const found = await ignoreMissing(this.#reader.children(path))
      if (found === undefined) return undefined
      const listing = { path, ...found }
      const children: Listing[] = []
      for (const batch of chunksOf(await this.#childrenOf(listing))) {
        for (const content of await Promise.all(
          batch.map((each) => ignoreMissing(this.#read(each))),
        ))
          if (content !== undefined) children.push({ ...content.listing, content })
      }
      const read = new Set(children.map((child) => nameOf(child.path)))
      if (listing.children.every((name) => read.has(name) || !hasKeys(name)))
        return { listing, children: this.#withCheckpoints(children) }
      this.ephemerals = ephemerals
    }
    const message = `${path} was compacted during each of ${STORE_READS_MAX} reads: stop its writers, or make a backup`
    throw new Failure(EXIT.refused, 'INEXACT', message)
  }

  /** Replaces the znodes that hold keys by one checkpoint for each kind (export-keys.ts). */
  #withCheckpoints(children: readonly Listing[]): readonly Listing[] {
    let result = children
    for (const kind of ['store', 'limits'] as const) {
      const isOwn = ({ path }: Listing): boolean =>
        hasKeys(nameOf(path)) && nameOf(path).startsWith(kind)
      const own = children.filter(isOwn).map(({ content }) => content!)
      const [first] = own
      if (first === undefined) continue
      const stored = own.map(({ listing: { path }, fields: { data = '' }, stat }) => ({
        path,
        data,
        stat,
      }))
      const stat = { ...first.stat, version: 0, aversion: 0, cversion: 0, numChildren: 0 }
      const checkpoint = checkpointOf(kind, stored).map(({ path, data }): Listing => {
        const listing = { path, children: [], stat }
        return {
          ...listing,
          content: { ...first, listing, stat, fields: { ...first.fields, data } },
        }
      })
      result = [...result.filter((child) => !isOwn(child)), ...checkpoint]
    }
    return result
  }

  async #childrenOf({ path: parent, children }: Listing): Promise<readonly Listing[]> {
    const found: Listing[] = []
    const paths = children.toSorted().map((name) => joinPath(parent, name))
    for (const batch of chunksOf(paths.filter((path) => path !== SYSTEM))) {
      const reads = batch.map(async (path) => ({ path, ...(await this.#reader.children(path)) }))
      for (const listing of await Promise.all(reads.map((read) => ignoreMissing(read)))) {
        if (listing !== undefined) found.push(listing)
      }
    }
    return inQueueOrder(this.#exported(found))
  }

  #exported(listings: readonly Listing[]): readonly Listing[] {
    const own = listings.filter(({ path }) => !`${path}/`.startsWith(`${SYSTEM}/`))
    const persistent = own.filter(({ stat }) => stat.ephemeralOwner === 0)
    this.ephemerals += own.length - persistent.length
    return persistent
  }

  async #read(listing: Listing): Promise<Content> {
    if (listing.content !== undefined) return listing.content
    const { path } = listing
    const [{ data, stat }, { acl, retention = KEPT }] = await Promise.all([
      this.#reader.data(path),
      this.#reader.settings(path),
    ])
    if (this.#isServer && acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) {
      const message = `the ACL of ${path} is hidden: set VIVARIUM_AUTH to a user who may change it`
      throw new Failure(EXIT.refused, 'NO_AUTH', message)
    }
    const texts = aclTexts(acl)
    const isOpen = texts.length === 1 && texts[0] === OPEN_ACL_TEXT
    const fields = {
      ...dataFields(data),
      ...(isOpen ? {} : { acl: texts }),
      ...(retention === CONTAINER ? { container: true } : {}),
      ...(retention > 0 && !isCreatedAsImplicitParent(retention) ? { ttl: retention } : {}),
    }
    // No queue needs the version of a stored schedule, and an import would take one write for each
    // of its past times to reach it.
    const version = queueOfSchedule(path, data) === undefined ? stat.version : 0
    const isImplicitParent = isStillImplicitParent(retention, stat)
    return { listing, fields, stat: { ...stat, version }, isImplicitParent }
  }

  #lineOf(
    { listing, fields, stat, isImplicitParent }: Content,
    children: readonly Listing[],
  ): ExportLine {
    const path = withoutChroot(this.#root === '/' ? '' : this.#root, listing.path)
    if (this.#isPlain) return { path, ...fields }
    const quota = this.#quotas.get(listing.path)
    this.#quotas.delete(listing.path)
    if (this.#isServer && (quota?.hardCount ?? quota?.hardBytes) !== undefined) {
      this.#output.note(
        `a server does not tell whether the quota of ${listing.path} holds without enforceQuota: --dir does`,
      )
    }
    const counters = countersOf(stat, sequenceOf(listing.stat), children)
    const due = dueOf(listing) ?? pauseDueOf({ path: listing.path, stat }, fields.data)
    return {
      path,
      ...fields,
      ...(isImplicitParent ? { scaffold: true } : {}),
      ...counters,
      quota,
      due,
    }
  }
}

/**
 * Returns the versions and the sequence counter. Omits each one that an import reaches anyway by
 * creating the znode and its children.
 */
function countersOf(
  { version, aversion }: WireStat,
  sequence: number,
  children: readonly Listing[],
): Counters {
  const names = children.map(({ path }) => nameOf(path))
  const isImplied = sequence === names.length && sequenceAfter(names) <= sequence
  return {
    version: version === 0 ? undefined : version,
    aclVersion: aversion === 0 ? undefined : aversion,
    sequence: isImplied ? undefined : sequence,
  }
}

function dataFields(data: Uint8Array | undefined): Pick<ExportLine, 'data' | 'base64'> {
  if (data === undefined) return {}
  const bytes = Buffer.from(data)
  return isUtf8(bytes) ? { data: bytes.toString() } : { base64: bytes.toString('base64') }
}
