/**
 * Decodes one txn of Apache ZooKeeper's log: a header, the fields of its type, and from 3.6 on a
 * digest.
 *
 * @see org.apache.zookeeper.server.util.SerializeUtils
 */
import type { Long } from '../../shell/jute/long.js'
import { OPCODE } from '../../shell/jute/opcodes.js'
import { JuteReader } from '../../shell/jute/reader.js'
import { readAcl, readStrings } from '../../shell/jute/records.js'
import { TTL_MS_MAX } from '../../core/protocol/retention.js'
import { badValue, safeNumber } from './damage.js'
import { DIGEST_VERSION } from './snapshot-file.js'
import { CONTAINER_OWNER, TTL_OWNER } from './zookeeper-tree.js'
import type { Change, LoggedTxn } from './zookeeper-tree.js'

/** The types that no client can send. */
const CREATE_SESSION = -10
const DELETE_CONTAINER = 20

const DIGEST_BYTES = 12
/** The type and the length of an operation in a multi. */
const OPERATION_BYTES_MIN = 8

/** @throws JuteError if the bytes are not a txn. */
export function decodeTxn(bytes: Uint8Array): LoggedTxn {
  const reader = new JuteReader(bytes)
  const session = reader.long()
  // The client's number for the request is not needed.
  reader.int()
  const zxid = safeNumber('zxid', reader.long())
  const time = safeNumber('time', reader.long())
  const type = reader.int()
  const changes =
    type === OPCODE.closeSession
      ? [readCloseSession(reader, session, bytes)]
      : readChanges(reader, type, session)
  const hasDigest = reader.rest === DIGEST_BYTES && reader.int() === DIGEST_VERSION
  return { zxid, time, changes, digest: hasDigest ? reader.long() : undefined }
}

function readChanges(reader: JuteReader, type: number, session: Long): readonly Change[] {
  if (type !== OPCODE.multi) return readOperation(reader, type, session)
  const operations = reader.vector(OPERATION_BYTES_MIN, () => {
    return { type: reader.int(), bytes: reader.buffer() ?? new Uint8Array(0) }
  })
  // A multi that failed is logged too.
  if (operations.some((each) => each.type === OPCODE.error)) return []
  return operations.flatMap((each) => readOperation(new JuteReader(each.bytes), each.type, session))
}

/** The list of ephemerals and the digest can each be absent. */
function readCloseSession(reader: JuteReader, session: Long, bytes: Uint8Array): Change {
  // A digest begins with its version, 2. A list of two paths is longer than a digest.
  const isDigest =
    reader.rest === DIGEST_BYTES &&
    new JuteReader(bytes.subarray(-DIGEST_BYTES)).int() === DIGEST_VERSION
  const paths = reader.rest === 0 || isDigest ? [] : readStrings(reader)
  return { kind: 'closeSession', session, paths }
}

function readOperation(reader: JuteReader, type: number, session: Long): readonly Change[] {
  switch (type) {
    case OPCODE.create:
    case OPCODE.create2:
    case OPCODE.createContainer:
    case OPCODE.createTTL:
      return [readCreate(reader, type, session)]
    case OPCODE.delete:
    case DELETE_CONTAINER:
      return [{ kind: 'delete', path: reader.text() }]
    case OPCODE.setData:
    case OPCODE.reconfig:
      return [
        { kind: 'setData', path: reader.text(), data: reader.buffer(), version: reader.int() },
      ]
    case OPCODE.setACL:
      return [{ kind: 'setAcl', path: reader.text(), acl: readAcl(reader), aversion: reader.int() }]
    case OPCODE.check:
      reader.text()
      reader.int()
      return []
    case OPCODE.error:
    case CREATE_SESSION:
      reader.int()
      return []
    default:
      throw badValue(`it has a txn of the unknown type ${type}`)
  }
}

function readCreate(reader: JuteReader, type: number, session: Long): Change {
  const [path, data, acl] = [reader.text(), reader.buffer(), readAcl(reader)]
  const common = { kind: 'create', path, data, acl } as const
  if (type === OPCODE.createContainer) {
    return { ...common, owner: CONTAINER_OWNER, parentCreated: reader.int() }
  }
  if (type !== OPCODE.createTTL) {
    const isEphemeral = reader.bool()
    return { ...common, owner: isEphemeral ? session : 0, isEphemeral, parentCreated: reader.int() }
  }
  const [parentCreated, ttl] = [reader.int(), reader.long()]
  if (ttl < 1 || ttl > TTL_MS_MAX) throw badValue(`it has a txn with a time to live of ${ttl} ms`)
  return { ...common, owner: TTL_OWNER + BigInt(ttl), parentCreated }
}
