/**
 * Frames are read correctly wherever the stream is cut, and memory depends on the received bytes.
 */
import test from 'ava'
import { FRAME_BYTES_MAX_DEFAULT, FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { JuteError } from '../../../lib/shell/jute/jute-error.js'

function framed(text: string): Buffer {
  const body = Buffer.from(text, 'latin1')
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length)
  return Buffer.concat([length, body])
}

function pull(splitter: FrameSplitter): string[] {
  const frames: string[] = []
  for (;;) {
    const frame = splitter.next()
    if (frame === undefined) return frames
    frames.push(Buffer.from(frame).toString('latin1'))
  }
}

const TEXTS = ['a', 'bcd', 'x'.repeat(300), '', '\xff\x00\x0a', 'end']
const STREAM = Buffer.concat(TEXTS.map(framed))

test('frames are read correctly wherever the stream is cut', (t) => {
  for (let cut = 0; cut <= STREAM.length; cut++) {
    const splitter = new FrameSplitter(1000)
    splitter.push(STREAM.subarray(0, cut))
    const first = pull(splitter)
    splitter.push(STREAM.subarray(cut))
    t.deepEqual([...first, ...pull(splitter)], TEXTS)
    t.false(splitter.isInsideFrame)
  }
})

test('frames are read correctly byte by byte, and when all of them have arrived before the first is taken', (t) => {
  for (const pulls of [true, false]) {
    const splitter = new FrameSplitter(1000)
    const frames: string[] = []
    for (const byte of STREAM) {
      splitter.push(Uint8Array.of(byte))
      if (pulls) frames.push(...pull(splitter))
    }
    frames.push(...pull(splitter))
    t.deepEqual(frames, TEXTS)
  }
})

test('a frame that arrives in one chunk is not copied', (t) => {
  const chunk = Buffer.concat([framed('one'), framed('two')])
  const splitter = new FrameSplitter()
  splitter.push(chunk)
  const [one, two] = [splitter.next()!, splitter.next()!]
  t.is(one.buffer, chunk.buffer)
  t.is(two.buffer, chunk.buffer)
  t.is(splitter.next(), undefined)
})

test('an invalid length is refused before the bytes of the frame arrive', (t) => {
  for (const [length, code] of [
    [-1, 'BAD_LENGTH'],
    [-(2 ** 31), 'BAD_LENGTH'],
    [1001, 'FRAME_TOO_LARGE'],
    [2 ** 31 - 1, 'FRAME_TOO_LARGE'],
  ] as const) {
    const header = Buffer.alloc(4)
    header.writeInt32BE(length)
    const splitter = new FrameSplitter(1000)
    splitter.push(header)
    const error = t.throws(() => splitter.next(), { instanceOf: JuteError })
    t.is(error.code, code)
  }
  const splitter = new FrameSplitter(1000)
  splitter.push(framed('x'.repeat(1000)))
  t.is(splitter.next()?.length, 1000)
})

test('the default limit is ZooKeeper’s, and can be changed between two frames of one chunk', (t) => {
  t.is(new FrameSplitter().frameBytesMax, 1_048_575)
  const splitter = new FrameSplitter(2)
  splitter.push(Buffer.concat([framed('ab'), framed('abcd')]))
  t.is(splitter.next()?.length, 2)
  splitter.frameBytesMax = 4
  t.is(splitter.next()?.length, 4)
})

test('memory for a frame is allocated only as its bytes arrive', (t) => {
  const header = Buffer.alloc(4)
  header.writeInt32BE(FRAME_BYTES_MAX_DEFAULT)
  const before = process.memoryUsage().arrayBuffers
  const cutters = Array.from({ length: 1000 }, () => {
    const splitter = new FrameSplitter()
    splitter.push(Buffer.concat([header, Buffer.alloc(10)]))
    t.is(splitter.next(), undefined)
    return splitter
  })
  const grown = process.memoryUsage().arrayBuffers - before
  t.true(grown < 50_000_000, `${grown} bytes for ${cutters.length} beginnings`)
})

test('a large frame in many chunks is joined correctly', (t) => {
  const text = Array.from({ length: 100_000 }, (_, index) => String(index)).join(' ')
  const stream = framed(text)
  const splitter = new FrameSplitter()
  let frame: Uint8Array | undefined
  for (let at = 0; at < stream.length; at += 1460) {
    t.is(frame, undefined)
    splitter.push(stream.subarray(at, at + 1460))
    frame = splitter.next()
  }
  t.is(Buffer.from(frame!).toString('latin1'), text)
})

test('four lower-case letters at the start of a stream are a word, wherever the stream is cut', (t) => {
  for (let cut = 0; cut <= 4; cut++) {
    const splitter = new FrameSplitter()
    splitter.push(Buffer.from('ruok\n').subarray(0, cut))
    if (cut < 4) t.is(splitter.word(), undefined)
    splitter.push(Buffer.from('ruok\n').subarray(cut))
    t.is(splitter.word(), 'ruok')
  }
})

test('a frame at the start of a stream is not a word, and neither are later letters', (t) => {
  const splitter = new FrameSplitter()
  splitter.push(framed('ruok'))
  t.is(splitter.word(), undefined)
  t.is(Buffer.from(splitter.next()!).toString(), 'ruok')
  splitter.push(Buffer.from('ruok'))
  t.is(splitter.word(), undefined)
  t.throws(() => splitter.next(), { instanceOf: JuteError })
})
