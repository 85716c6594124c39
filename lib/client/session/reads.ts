/**
 * The reads of a client: each makes a request, and converts the answer to what a replica's session
 * would return.
 */
import type { Acl } from '../../core/protocol/acl.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import type { Stat } from '../../core/protocol/stat.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import { checkEncoding, decodeData } from '../../app/api/data.js'
import type { Encoding } from '../../app/api/data.js'
import type { ReadOp } from '../../app/api/op.js'
import { checkCount } from '../../app/api/request-body.js'
import { ignore } from '../../app/api/ignored-errors.js'
import type { Namespace } from '../../app/session/calls/namespace.js'
import { watchContextOf } from '../../app/session/calls/read.js'
import type { ReadOptions, ReadResult } from '../../app/session/calls/read.js'
import { WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { ReadOperation } from '../../shell/jute/operations.js'
import type { Reply, ReplyBody } from '../../shell/jute/replies.js'
import type { OperationResult } from '../../shell/jute/results.js'
import type { ClientCore, Read } from './client-core.js'
import type { ClientWatches } from './client-watches.js'
import { isReceipt } from '../../shell/jute/extensions.js'
import { codeOfErr, serverError, statOf } from './wire.js'

export function send<T>(
  namespace: Namespace,
  read: Read<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  return (namespace.core as ClientCore).ask(read, signal, namespace)
}

/** Sets the watch whether or not the znode exists, but not if an ACL forbids the read. */
export function exists(
  namespace: Namespace,
  shown: string,
  options: ReadOptions | undefined,
  watches: ClientWatches,
): Read<Stat | null> {
  const path = namespace.toTreePath(shown)
  const [watch, context] = [options?.watch, watchContextOf(options)]
  const convert = (reply: Reply): Stat | null => {
    const isAbsent = reply.err === WIRE_ERROR.NO_NODE
    const stat = isAbsent ? null : statOf(bodyOf(reply, 'exists', shown).stat)
    if (watch === undefined) return stat
    namespace.watches.addOnce(path, 'data', watch, context)
    watches.noteAbsent(path, isAbsent)
    return stat
  }
  const request = { kind: 'exists', path, watch: watch !== undefined } as const
  return { operation: 'exists', request, convert }
}

export function getData(
  namespace: Namespace,
  shown: string,
  options: ReadOptions | undefined,
): Read<{ data: unknown; stat: Stat }> {
  const path = namespace.toTreePath(shown)
  const [watch, encoding, context] = [options?.watch, options?.encoding, watchContextOf(options)]
  const convert = (reply: Reply): { data: unknown; stat: Stat } => {
    const body = bodyOf(reply, 'getData', shown)
    const data = decode(shown, body.data, encoding)
    if (watch !== undefined) namespace.watches.addOnce(path, 'data', watch, context)
    return { data, stat: statOf(body.stat) }
  }
  const request = { kind: 'getData', path, watch: watch !== undefined } as const
  return { operation: 'getData', request, convert }
}

export function getChildren(
  namespace: Namespace,
  shown: string,
  options: ReadOptions | undefined,
): Read<{ children: string[]; stat: Stat }> {
  const path = namespace.toTreePath(shown)
  const [watch, context] = [options?.watch, watchContextOf(options)]
  const convert = (reply: Reply): { children: string[]; stat: Stat } => {
    const { children, stat } = bodyOf(reply, 'getChildren2', shown)
    if (watch !== undefined) namespace.watches.addOnce(path, 'child', watch, context)
    return { children: children as string[], stat: statOf(stat) }
  }
  const request = { kind: 'getChildren2', path, watch: watch !== undefined } as const
  return { operation: 'getChildren', request, convert }
}

export function getAcl(
  namespace: Namespace,
  shown: string,
): Read<{ acl: readonly Acl[]; stat: Stat }> {
  const request = { kind: 'getACL', path: namespace.toTreePath(shown) } as const
  const convert = (reply: Reply): { acl: readonly Acl[]; stat: Stat } => {
    const { acl, stat } = bodyOf(reply, 'getACL', shown)
    return { acl, stat: statOf(stat) }
  }
  return { operation: 'getACL', request, convert }
}

export function getEphemerals(namespace: Namespace, shown: string): Read<string[]> {
  const prefix = namespace.toTreePath(shown)
  // In the namespace `/app`, the prefix `/` must not find `/app2`.
  const begin = namespace.prefix + shown
  const convert = (reply: Reply): string[] =>
    bodyOf(reply, 'getEphemerals', shown)
      .paths.filter((path) => path.startsWith(begin) && !isReceipt(path))
      .map((path) => namespace.toClientPath(path))
  return { operation: 'getEphemerals', request: { kind: 'getEphemerals', prefix }, convert }
}

export function countDescendants(namespace: Namespace, shown: string): Read<number> {
  const kind = 'getAllChildrenNumber'
  const convert = (reply: Reply): number => bodyOf(reply, kind, shown).total
  return { operation: kind, request: { kind, path: namespace.toTreePath(shown) }, convert }
}

/**
 * The protocol's `getChildren` returns no stat inside a `multiRead`. So each is followed by a
 * `getData` of the same znode.
 */
export function multiRead(namespace: Namespace, given: readonly ReadOp[]): Read<ReadResult[]> {
  if (!Array.isArray(given))
    throw badArguments(`multiRead needs an array of reads, not ${describe(given)}`)
  checkCount(given.length)
  const reads = Array.from(given, checkRead)
  const operations = reads.flatMap(({ kind, path: shown }): ReadOperation[] => {
    const data = { kind: 'getData', path: namespace.toTreePath(shown), watch: false } as const
    return kind === 'getData' ? [data] : [{ ...data, kind }, data]
  })
  const convert = (reply: Reply): ReadResult[] => {
    const results = bodyOf(reply, 'multiRead', '/').results.values()
    const next = (): OperationResult => results.next().value!
    return reads.map((read) =>
      readResult(read, read.kind === 'getData' ? undefined : next(), next()),
    )
  }
  return { operation: 'multiRead', request: { kind: 'multiRead', operations }, convert }
}

function checkRead(read: ReadOp | undefined): ReadOp {
  if (read?.kind === 'getData') checkEncoding(read.encoding)
  if (read?.kind === 'getData' || read?.kind === 'getChildren') return { ...read }
  throw badArguments(
    `each read of a multiRead must be built with op.getData() or op.getChildren(), not ${describe(read)}`,
  )
}

function readResult(
  read: ReadOp,
  listing: OperationResult | undefined,
  znode: OperationResult,
): ReadResult {
  if (znode.kind !== 'getData') {
    const code = codeOfErr(znode.kind === 'error' ? znode.err : 0)
    return { kind: 'error', code, errno: ERRNO[code] }
  }
  const stat = statOf(znode.stat)
  if (read.kind === 'getChildren') {
    const children = listing?.kind === 'getChildren' ? [...listing.children] : []
    return { kind: 'getChildren', children, stat }
  }
  try {
    return { kind: 'getData', data: decode(read.path, znode.data, read.encoding), stat }
  } catch (error) {
    ignore(error, "decode a znode's data", 'BAD_DATA')
    return { kind: 'error', code: 'BAD_DATA', errno: ERRNO.BAD_DATA }
  }
}

function decode(
  path: string,
  data: Uint8Array | undefined,
  encoding: Encoding | undefined,
): unknown {
  return decodeData(path, { data, text: undefined, json: undefined }, encoding)
}

/** @throws ZooKeeperError if the server has refused the read. */
function bodyOf<Kind extends ReplyBody['kind']>(
  { err, body }: Reply,
  kind: Kind,
  path: string,
): Extract<ReplyBody, { kind: Kind }> {
  if (body?.kind === kind) return body as Extract<ReplyBody, { kind: Kind }>
  if (err === WIRE_ERROR.NO_NODE) throw new ZooKeeperError('NO_NODE', `no znode ${path}`, { path })
  if (err === WIRE_ERROR.BAD_ARGUMENTS && kind !== 'exists')
    throw new ZooKeeperError('BAD_ARGUMENTS', `the answer to ${kind} ${path} is too large`, {
      path,
    })
  if (err !== WIRE_ERROR.NO_AUTH) throw serverError(`${kind} ${path}`, err, path)
  throw new ZooKeeperError('NO_AUTH', `no permission to read ${path}`, { path })
}
