/**
 * Builds the write requests of `vivarium import`.
 *
 * ZooKeeper's protocol cannot set a znode's version, ACL version or sequence counter. So the import
 * *raises* each counter by repeating a write that increments it, where possible in multis that have
 * no other visible effect on the tree. That works with Apache ZooKeeper too.
 */
import { randomBytes } from 'node:crypto'
import { MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import { CREATE_FLAGS } from '../../shell/jute/opcodes.js'
import type { WriteOperation } from '../../shell/jute/operations.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { writeRequest } from '../../shell/jute/requests.js'
import type { RequestOf } from '../../shell/jute/requests.js'
import { JuteWriter } from '../../shell/jute/writer.js'
import { OPEN_ACL } from '../../core/protocol/acl.js'
import { joinPath } from '../../core/protocol/path.js'
import { CONTAINER, KEPT } from '../../core/protocol/retention.js'
import type { Retention } from '../../core/protocol/retention.js'

export type Write =
  | (WriteOperation & { readonly kind: Exclude<WriteOperation['kind'], 'check'> })
  | RequestOf<'setACL' | 'multi'>

/** Generates the requests that make one change. The first request is the largest. */
export type Requests = () => Iterable<Write>

/**
 * Larger data is not put into a multi, because it may nearly reach the size limit of a request by
 * itself.
 */
export const LARGE_BYTES: number = 256 * 1024
const MULTI_BYTES = 64 * 1024
/** The bytes of an operation besides its path. */
const OPERATION_BYTES = 50
/**
 * The name of the temporary child that is created and deleted to raise its parent's sequence
 * counter.
 */
const TEMPORARY_CHILD = `import-${randomBytes(4).toString('hex')}`

const writer = new JuteWriter()

/** The size of the request's frame. */
export function bytesOf(request: Write): number {
  writeRequest(writer, 0, request)
  return writer.take().length
}

export function createRequest(
  path: string,
  data: Uint8Array | undefined,
  acl: readonly WireAcl[],
  retention: Retention,
): Write {
  const { container, persistentTTL } = CREATE_FLAGS
  if (retention === KEPT) return { kind: 'create2', path, data, acl, flags: 0 }
  if (retention === CONTAINER) return { kind: 'createContainer', path, data, acl, flags: container }
  return { kind: 'createTTL', path, data, acl, flags: persistentTTL, ttl: retention }
}

/**
 * Raises the version from `from` by `count`. The last operation of each multi writes `data`, so
 * that no reader sees other data.
 */
export function versionRequests(
  path: string,
  data: Uint8Array | undefined,
  from: number,
  count: number,
): Requests {
  return function* () {
    const isLarge = (data?.length ?? 0) > LARGE_BYTES
    for (const [done, size] of slices(count, isLarge ? 1 : operationsFor(path))) {
      const last = { kind: 'setData', path, data, version: (from + done + size - 1) | 0 } as const
      const blanks = Array.from({ length: size - 1 }, (_, index) => {
        return { ...last, data: undefined, version: (from + done + index) | 0 }
      })
      yield size === 1 ? last : { kind: 'multi', operations: [...blanks, last] }
    }
  }
}

export function temporaryChildOf(parent: string): string {
  return joinPath(parent, TEMPORARY_CHILD)
}

/** Raises the sequence counter by `count`. */
export function sequenceRequests(parent: string, count: number): Requests {
  return function* () {
    const path = temporaryChildOf(parent)
    const pair = [
      { kind: 'create', path, data: undefined, acl: OPEN_ACL, flags: 0 },
      { kind: 'delete', path, version: -1 },
    ] as const
    for (const [, size] of slices(count, Math.floor(operationsFor(path) / 2))) {
      yield { kind: 'multi', operations: Array.from({ length: size }, () => pair).flat() }
    }
  }
}

/**
 * Raises the ACL version by setting the ACL `count` times. All requests but the last repeat
 * `before`, because the final `acl` may forbid further changes.
 */
export function aclRequests(
  path: string,
  before: readonly WireAcl[],
  acl: readonly WireAcl[],
  from: number,
  count: number,
): Requests {
  return function* () {
    for (let done = 0; done < count; done++) {
      yield {
        kind: 'setACL',
        path,
        acl: done === count - 1 ? acl : before,
        version: (from + done) | 0,
      }
    }
  }
}

/** Returns how many operations on `path` fit into one multi. */
function operationsFor(path: string): number {
  const fitting = Math.floor(MULTI_BYTES / (Buffer.byteLength(path) + OPERATION_BYTES))
  return Math.min(fitting, MULTI_OPERATIONS_MAX)
}

/** Cuts `count` into slices. Yields the sum of the earlier slices, and the size of each. */
function* slices(count: number, sizeMax: number): Generator<readonly [number, number]> {
  for (let done = 0; done < count; done += sizeMax) yield [done, Math.min(sizeMax, count - done)]
}
