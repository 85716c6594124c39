/** `vivarium import`: creates and changes znodes, so that they match a file from `vivarium export`. */
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { CREATE_FLAGS } from '../gateway/jute/opcodes.js'
import type { WireAcl } from '../gateway/jute/records.js'
import { digestIdentity } from '../session/auth.js'
import { aclTexts } from './acl-text.js'
import { isSet, standardInput, textOf } from './command.js'
import type { Given } from './command.js'
import { underChroot } from './connect-string.js'
import { joinDirectory } from './directory-session.js'
import { EXIT, Failure, failureOf, usageFailure } from './failure.js'
import type { ExitCode } from './failure.js'
import type { Output } from './output.js'
import { openRemote } from './remote.js'
import type { Remote } from './remote.js'
import { parseTree } from './tree-lines.js'
import type { WantedZnode } from './tree-lines.js'
import { openReader } from './znode-reader.js'
import type { ZnodeReader } from './znode-reader.js'

/** The number of requests that are sent at once. */
const REQUESTS_AT_ONCE = 256

interface Step {
  readonly action: 'create' | 'set' | 'acl'
  readonly path: string
  run(writer: TreeWriter): Promise<unknown>
}

export async function importTree(
  given: Given,
  [root = '/', file = '-']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const name = file === '-' ? 'standard input' : file
  const wanted = parseTree(name, file === '-' ? await standardInput() : readInput(file))
  const dir = textOf(given, 'dir')
  if (dir !== undefined) checkIdentities(wanted)
  const remote = dir === undefined ? await openRemote(given) : undefined
  const reader = remote ?? (await openReader(given, output))
  try {
    const steps = await stepsFor(reader, root, wanted)
    const isTrial = isSet(given, 'dry-run')
    if (isTrial || steps.length === 0) printSteps(steps, output)
    else if (remote !== undefined) await write(steps, serverWriter(remote), output)
    else await write(steps, await directoryWriter(dir ?? '', given), output)
    const made = isTrial ? 'would be made' : 'made'
    output.note(`${wanted.length} znodes read, ${steps.length} changes ${made}`)
  } finally {
    await reader.close()
  }
  return EXIT.ok
}

/**
 * An ACL of the scheme `auth` means the identities of the writer. With `--dir` the user has no identity, so such an ACL
 * is refused.
 */
function checkIdentities(wanted: readonly WantedZnode[]): void {
  const found = wanted.find(({ acl }) => acl.some(({ scheme }) => scheme === 'auth'))
  if (found === undefined) return
  throw usageFailure(`${found.place}: an ACL with the scheme 'auth' needs --connect and --auth`)
}

function printSteps(steps: readonly Step[], output: Output): void {
  for (const { action, path } of steps) {
    output.result({ action, path }, () => `${action} ${path}\n`)
  }
}

/** Sends the requests. They take effect in their order, parents first. */
async function write(steps: readonly Step[], writer: TreeWriter, output: Output): Promise<void> {
  try {
    for (const some of chunksOf(steps)) {
      const results = await Promise.allSettled(some.map((step) => step.run(writer)))
      for (const result of results) if (result.status === 'rejected') throw result.reason
      printSteps(some, output)
    }
  } finally {
    await writer.close()
  }
}

/**
 * Compares the wanted znodes with the existing ones, and returns the necessary steps.
 *
 * @throws Failure NO_NODE for a znode whose parent neither exists nor is in the file.
 */
async function stepsFor(
  reader: ZnodeReader,
  root: string,
  wanted: readonly WantedZnode[],
): Promise<readonly Step[]> {
  const steps: Step[] = []
  const known = new Set<string>()
  for (const some of chunksOf(wanted)) {
    const paths = some.map(({ path }) => underChroot(root === '/' ? '' : root, path))
    const found = await Promise.all(paths.map((path) => unlessMissing(reader, path)))
    for (const [index, znode] of some.entries()) {
      const path = paths[index] ?? root
      const there = found[index]
      const parent = path.slice(0, path.lastIndexOf('/')) || '/'
      if (there === undefined && !known.has(parent) && !(await unlessMissing(reader, parent))) {
        const message = `${znode.place}: ${parent}, the parent of ${path}, neither exists nor is in the file`
        throw new Failure(EXIT.refused, 'NO_NODE', message)
      }
      known.add(path)
      if (there !== undefined) steps.push(...changes(znode, there, path))
      else steps.push({ action: 'create', path, run: (writer) => writer.create(path, znode) })
    }
  }
  return steps
}

interface Found {
  readonly data: Uint8Array | undefined
  readonly version: number
  readonly acl: readonly string[]
}

async function unlessMissing(reader: ZnodeReader, path: string): Promise<Found | undefined> {
  try {
    const [{ data, stat }, { acl }] = await Promise.all([reader.data(path), reader.settings(path)])
    return { data, version: stat.version, acl: aclTexts(acl) }
  } catch (error) {
    if (failureOf(error).code === 'NO_NODE') return undefined
    throw error
  }
}

function changes({ data, acl }: WantedZnode, there: Found, path: string): readonly Step[] {
  const steps: Step[] = []
  if (!Buffer.from(data ?? []).equals(there.data ?? Buffer.alloc(0))) {
    const { version } = there
    steps.push({ action: 'set', path, run: (writer) => writer.setData(path, data, version) })
  }
  if (aclTexts(acl).sort().join('\n') !== [...there.acl].sort().join('\n')) {
    steps.push({ action: 'acl', path, run: (writer) => writer.setAcl(path, acl) })
  }
  return steps
}

function* chunksOf<T>(items: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += REQUESTS_AT_ONCE) {
    yield items.slice(at, at + REQUESTS_AT_ONCE)
  }
}

function readInput(file: string): Uint8Array {
  try {
    return readFileSync(file)
  } catch (error) {
    throw new Failure(EXIT.usage, 'BAD_ARGUMENTS', failureOf(error).message, error)
  }
}

/** Writes znodes. The calls take effect in their order. */
interface TreeWriter {
  create(path: string, znode: WantedZnode): Promise<unknown>
  /** Rejects if the znode's version is not `version`. */
  setData(path: string, data: Uint8Array | undefined, version: number): Promise<unknown>
  setAcl(path: string, acl: readonly WireAcl[]): Promise<unknown>
  close(): Promise<void>
}

function serverWriter({ client, toServer }: Remote): TreeWriter {
  return {
    create: (path, { data, acl, retention }) => {
      const common = { path: toServer(path), data, acl }
      const { container, persistentTTL } = CREATE_FLAGS
      if (retention > 0) {
        const request = { ...common, flags: persistentTTL, ttl: retention }
        return client.request({ kind: 'createTTL', ...request })
      }
      if (retention === 0) return client.request({ kind: 'create2', ...common, flags: 0 })
      return client.request({ kind: 'createContainer', ...common, flags: container })
    },
    setData: (path, data, version) => {
      return client.request({ kind: 'setData', path: toServer(path), data, version })
    },
    setAcl: (path, acl) => {
      return client.request({ kind: 'setACL', path: toServer(path), acl, version: -1 })
    },
    close: async () => undefined,
  }
}

/**
 * Joins the ensemble of the directory without a vote. This writer may change everything, because access to the
 * directory gives access to all data.
 */
async function directoryWriter(dir: string, given: Given): Promise<TreeWriter> {
  const password = randomBytes(16).toString('hex')
  const { id: superDigest } = digestIdentity('super', password)
  const session = await joinDirectory(dir, { superDigest }, given)
  await session.addAuth('digest', `super:${password}`)
  return {
    create: (path, { data, acl, retention }) => {
      const container = retention < 0
      return session.create(path, data, {
        acl,
        container,
        ttl: retention > 0 ? retention : undefined,
      })
    },
    setData: (path, data, version) => session.setData(path, data ?? '', version),
    setAcl: (path, acl) => session.setACL(path, acl),
    close: () => session.close(),
  }
}
