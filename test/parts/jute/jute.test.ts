/**
 * ZooKeeper's encoding. The bytes of the samples were written by hand. Otherwise the same mistake
 * in the encoder and the decoder would not be found.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ERRNO } from '../../../lib/core/protocol/error-code.js'
import {
  decodeConnectRequest,
  decodeConnectResponse,
  encodeConnectRequest,
  encodeConnectResponse,
} from '../../../lib/shell/jute/connect.js'
import { JuteError } from '../../../lib/shell/jute/jute-error.js'
import type { JuteErrorCode } from '../../../lib/shell/jute/jute-error.js'
import { hexOfLong } from '../../../lib/shell/jute/long.js'
import { errorName, OPCODE, opcodeName, WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { JuteReader } from '../../../lib/shell/jute/reader.js'
import {
  decodeNotification,
  decodeReply,
  decodeReplyHeader,
  writeNotification,
} from '../../../lib/shell/jute/replies.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'
import { encodeReply, encodeRequest } from './encode.js'
import {
  bytesOf,
  CONNECT_REQUESTS,
  CONNECT_RESPONSES,
  NOTIFICATIONS,
  REPLIES,
  REQUESTS,
  UNKNOWN_REQUESTS,
} from './jute-samples.js'

/** Converts all buffers to one class, because AVA distinguishes a Buffer from a Uint8Array. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return { bytes: Buffer.from(value).toString('hex') }
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, plain(field)]))
}

function framed(body: Buffer): string {
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length)
  return Buffer.concat([length, body]).toString('hex')
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

function refused(t: ExecutionContext, code: JuteErrorCode, decode: () => unknown): void {
  const error = t.throws(decode, { instanceOf: JuteError })
  t.is(error.code, code)
}

/** Returns every function that decodes a sample, with a complete frame for each. */
function everyDecoder(): { bytes: Buffer; decode: (frame: Uint8Array) => unknown }[] {
  return [
    ...REQUESTS.map(({ bytes }) => ({ bytes: bytesOf(bytes), decode: decodeRequest })),
    ...REPLIES.map(({ bytes, kind }) => ({
      bytes: bytesOf(bytes),
      decode: (frame: Uint8Array) => decodeReply(frame, kind),
    })),
    ...NOTIFICATIONS.map(({ bytes }) => ({ bytes: bytesOf(bytes), decode: decodeNotification })),
  ]
}

test('every request of a client is decoded from sample bytes and encoded to the same bytes', (t) => {
  for (const { xid, request, bytes } of [...REQUESTS, ...UNKNOWN_REQUESTS]) {
    const body = bytesOf(bytes)
    t.deepEqual(plain(decodeRequest(body)), plain({ xid, request }), request.kind)
    t.is(hex(encodeRequest(xid, request)), framed(body), request.kind)
  }
})

test('the samples contain every opcode that can be sent alone', (t) => {
  const sampled = new Set<string>(REQUESTS.map(({ request }) => request.kind))
  const missing = Object.keys(OPCODE).filter((name) => !sampled.has(name))
  t.deepEqual(missing, ['check', 'error'])
})

test('every reply is decoded from sample bytes and encoded to the same bytes', (t) => {
  for (const { header, kind, body, bytes } of REPLIES) {
    const frame = bytesOf(bytes)
    t.deepEqual(plain(decodeReply(frame, kind)), plain({ ...header, body }), kind)
    t.deepEqual(decodeReplyHeader(frame), header, kind)
    t.is(hex(encodeReply(header, body)), framed(frame), kind)
  }
  const answered = new Set<string>(REPLIES.map(({ kind }) => kind))
  const silent = REQUESTS.map(({ request }) => request.kind).filter((kind) => !answered.has(kind))
  t.deepEqual(silent, [])
})

test('every watch event is decoded from sample bytes and encoded to the same bytes', (t) => {
  for (const { event, bytes } of NOTIFICATIONS) {
    t.deepEqual(decodeNotification(bytesOf(bytes)), event)
    const writer = new JuteWriter()
    writeNotification(writer, { zxid: event.zxid, type: event.type, path: event.path })
    t.is(hex(writer.take()), framed(bytesOf(bytes)))
  }
})

test('both messages of the handshake are decoded and encoded, with and without the read-only field', (t) => {
  for (const { request, bytes } of CONNECT_REQUESTS) {
    t.deepEqual(plain(decodeConnectRequest(bytesOf(bytes))), plain(request))
    t.is(hex(encodeConnectRequest(request)), framed(bytesOf(bytes)))
  }
  for (const { response, bytes } of CONNECT_RESPONSES) {
    t.deepEqual(plain(decodeConnectResponse(bytesOf(bytes))), plain(response))
    t.is(hex(encodeConnectResponse(response)), framed(bytesOf(bytes)))
  }
})

test('a frame that ends before its record does is refused', (t) => {
  for (const { bytes, decode } of everyDecoder()) {
    for (let length = 0; length < bytes.length; length++) {
      const cut = bytes.subarray(0, length)
      const error = t.throws(() => decode(cut), { instanceOf: JuteError }, cut.toString('hex'))
      // If a list does not fit any more, that is found before its items are read.
      t.true(['TRUNCATED', 'BAD_LENGTH'].includes(error.code))
    }
  }
})

test('an incomplete connect request is refused, unless only the last byte is missing', (t) => {
  const bytes = bytesOf(CONNECT_REQUESTS[0]!.bytes)
  for (let length = 0; length < bytes.length - 1; length++) {
    refused(t, 'TRUNCATED', () => decodeConnectRequest(bytes.subarray(0, length)))
  }
  t.is(decodeConnectRequest(bytes.subarray(0, -1)).readOnly, undefined)
})

test('a byte after the record is refused', (t) => {
  for (const { bytes, decode } of everyDecoder()) {
    refused(t, 'TRAILING_BYTES', () => decode(Buffer.concat([bytes, Buffer.of(0)])))
  }
  for (const { bytes, request } of CONNECT_REQUESTS) {
    if (request.readOnly === undefined) continue
    const longer = Buffer.concat([bytesOf(bytes), Buffer.of(0)])
    refused(t, 'TRAILING_BYTES', () => decodeConnectRequest(longer))
  }
})

test('a length or count that is negative or larger than the rest is refused before anything is allocated', (t) => {
  const path = '00000002 2f61'
  for (const [length, code] of [
    ['fffffffe', 'BAD_LENGTH'],
    ['80000000', 'BAD_LENGTH'],
    ['00000003', 'TRUNCATED'],
    ['7fffffff', 'TRUNCATED'],
  ] as const) {
    // The length of the path in `exists`, and of the data in `setData`.
    refused(t, code, () => decodeRequest(bytesOf(`00000001 00000003 ${length} 2f61`)))
    refused(t, code, () => decodeRequest(bytesOf(`00000001 00000005 ${path} ${length} 2f61`)))
  }
  for (const count of ['fffffffe', '80000000', '00000002', '7fffffff', '01000000']) {
    // A setACL whose ACL has one entry, but another number of entries in its header.
    const entry = '0000001f 00000000 00000000'
    refused(t, 'BAD_LENGTH', () =>
      decodeRequest(bytesOf(`00000001 00000007 ${path} ${count} ${entry}`)),
    )
  }
})

test('a boolean that is neither 0 nor 1 is refused', (t) => {
  for (const byte of ['02', 'ff']) {
    refused(t, 'BAD_VALUE', () => decodeRequest(bytesOf(`00000001 00000003 00000001 2f ${byte}`)))
  }
})

test('a multi may contain only writes, a multiRead only reads, and both must end correctly', (t) => {
  const end = 'ffffffff 01 ffffffff'
  const read = '00000004 00 ffffffff 00000001 2f 00'
  const write = '00000002 00 ffffffff 00000001 2f ffffffff'
  const setAcl = '00000007 00 ffffffff 00000001 2f 00000000 ffffffff'
  const sync = '00000009 00 ffffffff 00000001 2f'
  t.is(decodeRequest(bytesOf(`00000001 0000000e ${write} ${end}`)).request.kind, 'multi')
  t.is(decodeRequest(bytesOf(`00000001 00000016 ${read} ${end}`)).request.kind, 'multiRead')
  for (const operation of [read, setAcl, sync, `0000000e 00 ffffffff ${end}`]) {
    refused(t, 'BAD_VALUE', () => decodeRequest(bytesOf(`00000001 0000000e ${operation} ${end}`)))
  }
  for (const operation of [write, setAcl, sync]) {
    refused(t, 'BAD_VALUE', () => decodeRequest(bytesOf(`00000001 00000016 ${operation} ${end}`)))
  }
  refused(t, 'BAD_VALUE', () => decodeRequest(bytesOf('00000001 0000000e 00000002 01 ffffffff')))
})

test('null is decoded as the value with the same meaning', (t) => {
  const nothing = 'ffffffff'
  t.deepEqual(
    decodeRequest(bytesOf(`00000001 00000001 ${nothing} ${nothing} ${nothing} 00000000`)),
    {
      xid: 1,
      request: { kind: 'create', path: '', data: undefined, acl: [], flags: 0 },
    },
  )
  t.deepEqual(decodeRequest(bytesOf(`00000001 00000067 ${nothing}`)).request, {
    kind: 'getEphemerals',
    prefix: '',
  })
})

test('invalid UTF-8 becomes a character that no path may contain', (t) => {
  // A continuation byte alone, and a surrogate in three bytes, as Java writes it.
  for (const bytes of ['80', 'eda080']) {
    const length = (bytes.length / 2 + 1).toString(16).padStart(8, '0')
    const { request } = decodeRequest(bytesOf(`00000001 00000009 ${length} 2f${bytes}`))
    t.true(request.kind === 'sync' && request.path.startsWith('/\ufffd'))
  }
})

test('all 64 bits of a long are kept, as a number where that is exact', (t) => {
  const cases: [number | bigint, string][] = [
    [0, '0000000000000000'],
    [1, '0000000000000001'],
    [-1, 'ffffffffffffffff'],
    [0xffff_ffff, '00000000ffffffff'],
    [0x1_0000_0000, '0000000100000000'],
    [-0x1_0000_0000, 'ffffffff00000000'],
    [-0x1_0000_0001, 'fffffffeffffffff'],
    [Number.MAX_SAFE_INTEGER, '001fffffffffffff'],
    [2n ** 53n, '0020000000000000'],
    [Number.MIN_SAFE_INTEGER, 'ffe0000000000001'],
    [-(2n ** 53n), 'ffe0000000000000'],
    [2n ** 63n - 1n, '7fffffffffffffff'],
    [-(2n ** 63n), '8000000000000000'],
  ]
  for (const [value, bytes] of cases) {
    const writer = new JuteWriter()
    writer.long(value)
    t.is(hex(writer.take()), bytes)
    t.is(new JuteReader(bytesOf(bytes)).long(), value)
    t.is(hexOfLong(value).padStart(16, '0'), bytes)
  }
})

test('if a number does not fit its field, nothing of its frame is written', (t) => {
  const writer = new JuteWriter()
  writer.frame(() => writer.int(1))
  t.throws(() => writer.frame(() => writer.int(2 ** 31)), { instanceOf: RangeError })
  writer.frame(() => writer.int(2))
  t.is(hex(writer.take()), '00000004000000010000000400000002')
  t.is(writer.length, 0)
})

test('fields are written correctly wherever the buffer must grow', (t) => {
  for (let before = 200; before < 270; before++) {
    const writer = new JuteWriter()
    writer.bytes(new Uint8Array(before))
    writer.int(-2)
    writer.bool(true)
    writer.long(-3)
    writer.ustring('é')
    writer.buffer(Uint8Array.of(7))
    const written = Buffer.from(writer.take()).subarray(before)
    t.is(hex(written), 'fffffffe01fffffffffffffffd00000002c3a90000000107')
  }
})

test('a frame that is larger than the first buffer is written correctly', (t) => {
  const data = Buffer.alloc(100_000, 'abc')
  const frame = encodeRequest(1, { kind: 'setData', path: '/a', data, version: -1 })
  const { request } = decodeRequest(frame.subarray(4))
  t.true(request.kind === 'setData' && data.equals(request.data!))
})

test('each number has one name, and errors have the same numbers as in the session API', (t) => {
  for (const [name, opcode] of Object.entries(OPCODE)) t.is(opcodeName(opcode), name as never)
  for (const [name, err] of Object.entries(WIRE_ERROR)) t.is(errorName(err), name as never)
  for (const [name, errno] of Object.entries(ERRNO)) {
    if (errno > -900) t.is((WIRE_ERROR as Record<string, number>)[name], errno, name)
  }
  t.is(opcodeName(20), undefined)
  t.is(errorName(-900), undefined)
})
