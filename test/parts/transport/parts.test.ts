/**
 * The stream of a link, part by part. Either the received data equals the sent data, or the stream
 * is refused.
 */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import {
  PART_BYTES,
  PART_HEADER_BYTES,
  PartReader,
  splitIntoParts,
  receiptOf,
  sealPart,
  type Part,
} from '../../../lib/shell/transport/parts.js'
import { FrameError } from '../../../lib/shell/wire/frame.js'

const FRAME_BYTES_MAX = 3 * PART_BYTES

/** The sending side of a stream. It makes the parts in the order in which they are sent. */
class Stream {
  readonly parts: Uint8Array[] = []

  part(content: string, lane: number, goesOn: boolean = false): this {
    const header = Buffer.alloc(PART_HEADER_BYTES)
    const part: Part = { header, content: Buffer.from(content, 'latin1'), joined: undefined }
    sealPart(part, lane, goesOn, this.parts.length)
    this.parts.push(bytesOf(part))
    return this
  }

  receipt(bytes: number): this {
    this.parts.push(bytesOf(receiptOf(bytes, this.parts.length)))
    return this
  }

  get bytes(): Buffer {
    return Buffer.concat(this.parts)
  }
}

function bytesOf({ header, content }: Part): Buffer {
  return Buffer.concat([header, content])
}

/**
 * Returns the frames that a reader gets from these chunks, and its refusal if it refuses a part.
 */
function read(...chunks: Uint8Array[]): { readonly heard: (string | number)[]; refusal?: string } {
  const heard: (string | number)[] = []
  const reader = new PartReader(FRAME_BYTES_MAX, {
    frame: (frame) => void heard.push(Buffer.from(frame).toString('latin1')),
    received: () => undefined,
    receipt: (bytes) => heard.push(bytes) > 0,
    asked: () => undefined,
  })
  try {
    for (const chunk of chunks) reader.feed(chunk)
    return { heard }
  } catch (error) {
    if (!(error instanceof FrameError)) throw error
    const told = heard.length
    reader.feed(new Stream().part('later', 0).bytes)
    if (heard.length > told) throw new Error('a reader that has refused its stream goes on')
    return { heard, refusal: error.code }
  }
}

const full = (letter: string): string => letter.repeat(PART_BYTES)

test('frames of several lanes are read correctly wherever the stream is cut', (t) => {
  const stream = new Stream()
    .part(full('a'), 3, true)
    .part('small', 0)
    .part(full('b'), 1, true)
    .receipt(77)
    .part('A', 3)
    .part('next', 3)
    .part('B', 1).bytes
  const expected = { heard: ['small', 77, `${full('a')}A`, 'next', `${full('b')}B`] }
  const random = new Random(1)
  for (let round = 0; round < 200; round++) {
    const cuts = [0, 0, 0].map(() => random.integer(stream.length + 1)).sort((a, b) => a - b)
    const chunks = [0, ...cuts].map((cut, index) => stream.subarray(cut, cuts[index]))
    t.deepEqual(read(...chunks), expected)
  }
  const short = new Stream().part('a', 0).receipt(1).part('b', 0).bytes
  t.deepEqual(read(...[...short].map((byte) => Uint8Array.of(byte))), { heard: ['a', 1, 'b'] })
})

test('a frame is cut into parts of one length, but for the last', (t) => {
  for (const length of [1, PART_BYTES, PART_BYTES + 1, 3 * PART_BYTES]) {
    const frame = Buffer.alloc(length, 'x')
    const parts = splitIntoParts(frame)
    for (const [index, part] of parts.entries()) sealPart(part, 2, index < parts.length - 1, index)
    t.is(parts.length, Math.ceil(length / PART_BYTES))
    t.deepEqual(read(Buffer.concat(parts.map(bytesOf))), { heard: [String(frame)] })
  }
})

test('a flip of any bit is detected at its part, and not only when more has arrived', (t) => {
  const stream = new Stream().part('one', 1).receipt(500).part('two', 0).part('last', 2)
  const { bytes, parts } = stream
  const { heard } = read(bytes)
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    const flipped = Buffer.from(bytes)
    flipped[bit >>> 3]! ^= 1 << (bit & 7)
    const result = read(flipped)
    t.is(result.refusal, 'FRAME_DAMAGED', `bit ${bit}`)
    let end = 0
    const whole = parts.findIndex((part) => (end += part.length) > bit >>> 3)
    t.deepEqual(result.heard, heard.slice(0, whole), `bit ${bit}`)
  }
})

test('a part that is lost, repeated, or swapped with another is noticed', (t) => {
  const [a, b, c] = new Stream().part('aaa', 1).part('bbb', 1).part('ccc', 1).parts as Uint8Array[]
  for (const parts of [
    [b, c],
    [a, c],
    [a, a, b],
    [a, c, b],
  ]) {
    t.is(read(Buffer.concat(parts as Uint8Array[])).refusal, 'FRAME_DAMAGED')
  }
})

test('invalid parts are refused, and use no memory', (t) => {
  const endless = new Stream()
  for (let index = 0; index < 4; index++) endless.part(full('x'), 1, true)
  const cases: readonly [Stream, string][] = [
    [endless, 'FRAME_TOO_LARGE'],
    [new Stream().part(`${full('x')}x`, 1), 'FRAME_TOO_LARGE'],
    [new Stream().part('', 1), 'FRAME_EMPTY'],
    [new Stream().part('a frame of tiny parts', 1, true), 'FRAME_DAMAGED'],
    [new Stream().part('no lane', 4), 'FRAME_DAMAGED'],
    [new Stream().part('no receipt', 15), 'FRAME_DAMAGED'],
  ]
  for (const [stream, refusal] of cases) t.deepEqual(read(stream.bytes), { heard: [], refusal })
  // The length in the header is enough for the refusal.
  const long = new Stream().part(`${full('x')}x`, 1).bytes.subarray(0, PART_HEADER_BYTES)
  t.is(read(long).refusal, 'FRAME_TOO_LARGE')
})

test('the refusal of a part says what is wrong with it', (t) => {
  const ignored = { frame() {}, received() {}, receipt: () => false, asked() {} }
  for (const [stream, message] of [
    [new Stream().part('', 1), 'the peer sent an empty frame part'],
    [
      new Stream().part(`${full('x')}x`, 1),
      `a received frame part has ${PART_BYTES + 1} bytes; the limit is ${PART_BYTES}`,
    ],
    [
      new Stream().part('abc', 4),
      'a received frame part is too short or has an unknown lane: 3 bytes, lane 4',
    ],
    [new Stream().receipt(7), 'the peer acknowledged 7 bytes, more than are in transit'],
  ] as const)
    t.throws(() => new PartReader(FRAME_BYTES_MAX, ignored).feed(stream.bytes), { message })
})

test('a chunk is freed once no incomplete frame refers to it, however lanes and chunks overlap', (t) => {
  const random = new Random(5)
  for (let round = 0; round < 100; round++) {
    const stream = new Stream()
    const begun = ['', '', '']
    const expected: string[] = []
    const add = (lane: number, goesOn: boolean): void => {
      const letter = String.fromCharCode(65 + stream.parts.length)
      const content = letter.repeat(goesOn ? PART_BYTES : random.range(1, PART_BYTES))
      stream.part(content, lane, goesOn)
      begun[lane] += content
      if (!goesOn) expected.push(begun.splice(lane, 1, '')[0]!)
    }
    for (let part = 0; part < 20; part++) {
      const lane = random.integer(3)
      add(lane, begun[lane]!.length < 2 * PART_BYTES && random.chance(0.5))
    }
    for (const lane of [0, 1, 2]) add(lane, false)
    const { bytes } = stream
    const chunks: Uint8Array[] = []
    for (let at = 0; at < bytes.length; at += chunks.at(-1)!.length)
      chunks.push(new Uint8Array(bytes.subarray(at, at + random.range(PART_BYTES, 65_536))))
    const large = chunks.filter(({ length }) => length >= PART_BYTES)
    t.deepEqual(read(...chunks), { heard: expected })
    t.true(large.every(({ length }) => length === 0))
  }
})

test('a chunk that shares its buffer is not freed', (t) => {
  const { bytes } = new Stream().part('x'.repeat(PART_BYTES), 0)
  const shared = new Uint8Array(bytes.length + 1)
  shared.set(bytes)
  t.is(read(shared.subarray(0, bytes.length)).heard.length, 1)
  t.is(shared.length, bytes.length + 1)
})
