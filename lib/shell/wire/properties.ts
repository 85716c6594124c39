/**
 * The format of a znode's ACL and retention (its TTL or container flag) in requests, txns and
 * snapshots. Most znodes have the defaults.
 */
import { OPEN_ACL } from '../../core/protocol/acl.js'
import type { ZnodeProperties } from '../../core/protocol/request.js'
import type { ZnodeRecord } from '../../core/tree/record.js'
import {
  aclOf,
  encodeAcl,
  fieldsOf,
  int32Of,
  optionalOf,
  retentionOf,
  unexpected,
} from './field.js'
import type { Packable } from './pack.js'
import type { Reader } from './reader.js'
import type { Writer } from './writer.js'

const FIELDS = 2

/** Returns the number of all fields of a create, which has `count` without ACL and retention. */
export function countFields(count: number, { acl, retention }: ZnodeProperties): number {
  return acl === undefined && retention === undefined ? count : count + FIELDS
}

/** Writes the ACL and the retention of a create, if either differs from the default. */
export function writeProperties(writer: Writer, { acl, retention }: ZnodeProperties): void {
  if (acl === undefined && retention === undefined) return
  writer.value(acl && encodeAcl(acl))
  if (retention === undefined) writer.value(undefined)
  else writer.number(retention)
}

/** Reads the two fields that `writeProperties` has written, and adds them to `create`. */
export function readProperties<T extends ZnodeProperties>(
  reader: Reader,
  create: T,
  decodeAcl: typeof aclOf = aclOf,
): T {
  const acl = reader.takesNil() ? undefined : decodeAcl(reader.value())
  const retention = reader.takesNil() ? undefined : retentionOf(reader.number())
  if (acl === undefined && retention === undefined)
    throw unexpected('an ACL, a TTL or a container flag in a create', undefined)
  return Object.assign(create, { acl, retention })
}

/**
 * Encodes a znode's ACL, ACL version and retention as one snapshot field; `undefined` if all are
 * the defaults.
 */
export function encodeRecordProperties({
  acl,
  aversion = 0,
  retention = 0,
}: ZnodeRecord): Packable {
  const isOpen = acl === undefined || acl === OPEN_ACL
  if (isOpen && aversion === 0 && retention === 0) return undefined
  return [isOpen ? undefined : encodeAcl(acl), aversion, retention]
}

export function withRecordProperties(record: ZnodeRecord, value: unknown): ZnodeRecord {
  if (value === null || value === undefined) return record
  const fields = fieldsOf(value, 3)
  return {
    ...record,
    acl: optionalOf(fields[0], aclOf),
    aversion: int32Of(fields[1]),
    retention: retentionOf(fields[2]),
  }
}
