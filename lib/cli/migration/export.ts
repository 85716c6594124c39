/**
 * `vivarium export`: prints a subtree as JSON Lines: a header, the znodes, parents first, and an
 * end line, which a failed export lacks. export-format.ts defines the fields, and `vivarium import`
 * reads them. Ephemeral znodes and `/zookeeper` are omitted. `--plain` also omits versions,
 * sequence counters and quotas.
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
import { FOLDERS, roleOf } from '../../recipes/queue/migration/old-format.js'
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
import { fetchContents } from './export-jobs.js'
import {
  LOG,
  READS_MAX,
  batchName,
  batchesOf,
  hasJobs,
  isSegment,
  showsQueue,
  tooBusy,
} from './queue-contents.js'
import { hasKeys, isOfKeys } from './store-times.js'
import { parseUploadName } from '../../recipes/log/log-znodes.js'
import { sequenceOf, subtreeOf } from './subtree.js'
import { EXPORT_END, EXPORT_HEADER, sequenceAfter } from './export-format.js'
import { checkpointOf } from './export-keys.js'
import type { Counters, ExportLine } from './export-format.js'
import { openReader } from '../connection/open-reader.js'
import type { ZnodeReader } from '../connection/znode-reader.js'

/** The path of ZooKeeper's own znodes. They are not exported, because they cannot be created. */
const SYSTEM = '/zookeeper'

interface Listing {
  readonly path: string
  readonly children: readonly string[]
  readonly stat: WireStat
  /** Set if the znode's data and ACL have been read already. */
  readonly content?: Content
  /** Set in a queue, whose children are replaced by these. Its sequence counter is left out. */
  readonly added?: readonly Listing[]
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

  async #print(listings: readonly Listing[]): Promise<void> {
    for (const batch of chunksOf(listings)) {
      for (const content of await Promise.all(
        batch.map((each) => ignoreMissing(this.#read(each))),
      )) {
        if (content === undefined) continue
        const store = await this.#readStore(content.listing)
        const found = store?.children ?? (await this.#childrenOf(content.listing))
        const queue = await this.#readQueue(content, found)
        const listing = { ...(store?.listing ?? content.listing), ...(queue && { added: [] }) }
        const children = queue ?? [...found, ...(content.listing.added ?? [])]
        this.#printLine(this.#lineOf({ ...content, listing }, children))
        await this.#print(children)
      }
    }
  }

  /**
   * Replaces the znodes that hold the jobs of a queue by batches that adopt them
   * (queue-contents.ts), and their segments.
   *
   * @returns The children; `undefined` for any other znode.
   */
  async #readQueue(
    parent: Content,
    children: readonly Listing[],
  ): Promise<readonly Listing[] | undefined> {
    const queue = parent.listing.path
    const isSign = (folder: Listing): boolean =>
      folder.children.some((name) => showsQueue(nameOf(folder.path), name))
    if (!children.some(isSign)) return undefined
    const contents = await fetchContents(this.#reader, queue)
    const batches = batchesOf(contents, (count) => `export_${count}`)
    const logPath = joinPath(queue, LOG)
    const log = children.find(({ path }) => path === logPath)
    const sample = {
      path: log?.path ?? contents.sample ?? logPath,
      children: [],
      stat: parent.stat,
    }
    const like = (await ignoreMissing(this.#read(sample))) ?? parent
    const { acl } = like.fields
    const stat = { ...like.stat, version: 0, aversion: 0, cversion: 0, numChildren: 0 }
    const listingOf = (path: string, data: Uint8Array, added?: Listing[]): Listing => {
      const listing = { path, children: [], stat, ...(added && { added }) }
      const fields = { ...dataFields(data), ...(acl && { acl }) }
      return { ...listing, content: { listing, fields, stat, isImplicitParent: Boolean(added) } }
    }
    const added = batches.map(({ text }, at) =>
      listingOf(joinPath(logPath, batchName(at)), Buffer.from(text)),
    )
    const others = children.flatMap((child): Listing[] => {
      const name = nameOf(child.path)
      if (child === log || isSegment(child.path)) return []
      if (!FOLDERS.some((folder) => folder === name)) return [child]
      const foreign = child.children.filter((one) => roleOf(name, one) === undefined)
      const isUsed = foreign.length + child.stat.dataLength > 0 || this.#quotas.has(child.path)
      return isUsed ? [{ path: child.path, stat: child.stat, children: foreign }] : []
    })
    // An idle queue's log may be deleted at any time, so its line is complete before it is printed.
    const logListing = listingOf(logPath, Buffer.of(), added)
    const own = { ...logListing, children: log?.children.filter((name) => !hasJobs(name)) ?? [] }
    const content = { ...(log && like !== parent ? like : logListing.content!), listing: own }
    const segments = batches.flatMap((batch) => batch.segments)
    return [
      ...others,
      { ...own, content },
      ...segments.map(([name, data]) => listingOf(joinPath(queue, name), data)),
    ]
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
    if (!first.children.some(isOfKeys)) return undefined
    const { path } = first
    const { ephemerals } = this
    for (let reads = 1; reads <= READS_MAX; reads++) {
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
      // The record of an upload is short-lived, and is not exported.
      const isNeeded = (name: string): boolean =>
        isOfKeys(name) && parseUploadName(name)?.role !== 'record'
      if (listing.children.every((name) => read.has(name) || !isNeeded(name)))
        return { listing, children: this.#withCheckpoints(children) }
      this.ephemerals = ephemerals
    }
    throw tooBusy(path)
  }

  /** Replaces the znodes that hold keys by one checkpoint for each kind (export-keys.ts). */
  #withCheckpoints(children: readonly Listing[]): readonly Listing[] {
    const used = new Set<string>()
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
      const { parts, largeIds } = checkpointOf(kind, stored)
      for (const id of largeIds) used.add(id)
      const checkpoint = parts.map(({ path, data }): Listing => {
        const listing = { path, children: [], stat }
        return {
          ...listing,
          content: { ...first, listing, stat, fields: { ...first.fields, data } },
        }
      })
      result = [...result.filter((child) => !isOwn(child)), ...checkpoint]
    }
    return result.filter(({ path }) => {
      const large = parseUploadName(nameOf(path))
      return large?.kind !== 'store' || (large.role === 'chunk' && used.has(large.id))
    })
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
    return this.#exported(found)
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
    const counters = countersOf(
      stat,
      listing.added ? undefined : sequenceOf(listing.stat),
      children,
    )
    return {
      path,
      ...fields,
      ...(isImplicitParent ? { scaffold: true } : {}),
      ...counters,
      quota,
    }
  }
}

/**
 * Returns the versions and the sequence counter. Omits each one that an import reaches anyway by
 * creating the znode and its children.
 */
function countersOf(
  { version, aversion }: WireStat,
  sequence: number | undefined,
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
