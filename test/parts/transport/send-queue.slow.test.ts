/** The order and the times in which frames are sent over lines of all kinds, under virtual time. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'
import type { Lane } from '../../../lib/shell/transport/transport.js'
import { IS_THOROUGH } from '../../thorough.js'
import { connect, type End, type LineOptions } from './lines/line.js'

const MB = 1_000_000

/** One sending end, and the time and the length of each frame that has arrived at the other end. */
class Scene {
  readonly scheduler = new Scheduler()
  readonly arrivals: { readonly at: number; readonly bytes: number }[] = []
  readonly sender: End

  constructor(options: LineOptions) {
    const { scheduler, arrivals } = this
    const [sender] = connect(scheduler, options, [
      { frame: () => undefined },
      { frame: (frame) => void arrivals.push({ at: scheduler.now, bytes: frame.length }) },
    ])
    this.sender = sender
  }

  send(bytes: number, lane: Lane): void {
    this.sender.queue.push(Buffer.alloc(bytes), lane)
  }

  run(until = Infinity): void {
    while (this.scheduler.nextAt < until) this.scheduler.runNext()
  }
}

/** Sends `bytes` in frames of a megabyte, and a small urgent frame every 100 ms. */
function transfer(options: LineOptions, bytes: number): { tookMs: number; urgentMs: number } {
  const scene = new Scene(options)
  for (let sent = 0; sent < bytes; sent += MB) scene.send(MB, 1)
  const sentAt: number[] = []
  const ping = (): void => {
    sentAt.push(scene.scheduler.now)
    scene.send(sentAt.length, 0)
    if (scene.sender.queue.queuedBytes > 0) scene.scheduler.after(100, ping)
  }
  ping()
  scene.run()
  const urgent = scene.arrivals.filter((each) => each.bytes < MB)
  const waits = urgent.map(({ at, bytes: index }) => at - (sentAt[index - 1] ?? 0))
  const tookMs = scene.arrivals.findLast((each) => each.bytes === MB)?.at ?? Infinity
  return { tookMs, urgentMs: Math.max(...waits) }
}

const LINES: readonly [string, LineOptions, number, number][] = [
  ['1 Mbit/s', { bytesPerSecond: 125_000, roundTripMs: 20 }, 4 * MB, 1.02],
  ['2 Mbit/s', { bytesPerSecond: 250_000, roundTripMs: 40 }, 4 * MB, 1.02],
  ['1 Gbit/s', { bytesPerSecond: 125_000_000, roundTripMs: 0.2 }, 40 * MB, 1.02],
  // The sender learns the speed of this line only step by step, one per round trip, like TCP.
  ['100 Mbit/s and 100 ms', { bytesPerSecond: 12_500_000, roundTripMs: 100 }, 40 * MB, 1.2],
]

for (const [name, options, bytes, most] of LINES) {
  test(`a line of ${name} is saturated, and urgent frames hardly wait`, (t) => {
    const { tookMs, urgentMs } = transfer(options, bytes)
    const leastMs = (bytes * 1000) / options.bytesPerSecond + options.roundTripMs / 2
    t.true(tookMs < most * leastMs, `${tookMs} ms where ${leastMs} are enough`)
    t.true(urgentMs < 600, `${urgentMs} ms`)
  })
}

test('a line that has become slow is noticed at once', (t) => {
  const options = { bytesPerSecond: 125_000_000, roundTripMs: 1 }
  const scene = new Scene(options)
  scene.send(10 * MB, 1)
  scene.run()
  options.bytesPerSecond = 125_000
  // The measurements of a line are kept for ten seconds.
  scene.scheduler.passUntil(scene.scheduler.now + 11_000)
  scene.send(MB, 1)
  t.true(scene.sender.kernelBytes() < 100_000, `${scene.sender.kernelBytes()} bytes`)
})

test('throughput recovers within some round trips after the latency of a line rises', (t) => {
  const options = { bytesPerSecond: 12_500_000, roundTripMs: 1 }
  const scene = new Scene(options)
  for (let sent = 0; sent < 60; sent++) scene.send(MB, 1)
  scene.run(500)
  options.roundTripMs = 300
  scene.run()
  t.true(scene.arrivals.at(-1)!.at < 10_000, `${scene.arrivals.at(-1)!.at} ms`)
})

test('a receiver with a busy thread gets as much as it can process', (t) => {
  // The receiver reads for 10 ms, then waits 400 ms for its disk, and so on.
  const busyUntil = (now: number): number => (now % 410 < 10 ? now : now - (now % 410) + 410)
  const { tookMs } = transfer({ bytesPerSecond: 125_000_000, roundTripMs: 0.2, busyUntil }, 40 * MB)
  t.true(tookMs < 6000, `${tookMs} ms`)
})

test('a frame overtakes only frames of later lanes', (t) => {
  const random = new Random(3)
  for (let round = 0; round < (IS_THOROUGH ? 50 : 10); round++) {
    const scene = new Scene({ bytesPerSecond: 125_000, roundTripMs: 20 })
    const lanes: Lane[] = []
    const sent = 60
    for (let index = 0; index < sent; index++) {
      const lane = random.pick([0, 1, 2, 3] as const)
      lanes.push(lane)
      // The length identifies the frame.
      scene.send(index + 1 + sent * random.pick([0, 10, 1000]), lane)
      scene.run(scene.scheduler.now + random.integer(100))
    }
    scene.run()
    const order = scene.arrivals.map(({ bytes }) => (bytes - 1) % sent)
    t.is(order.length, sent)
    let overtakes = 0
    for (const [place, later] of order.entries()) {
      for (const earlier of order.slice(place + 1)) {
        if (earlier > later) continue
        overtakes += 1
        t.true(lanes[later]! < lanes[earlier]!, `lane ${lanes[later]} before ${lanes[earlier]}`)
      }
    }
    t.true(overtakes > 0)
  }
})

test('lanes are interleaved: small frames and large ones do not block each other', (t) => {
  const scene = new Scene({ bytesPerSecond: 125_000, roundTripMs: 20 })
  scene.send(MB, 3)
  const small = (): void => {
    if (scene.arrivals.some(({ bytes }) => bytes === MB) || scene.scheduler.now > 30_000) return
    // This is more than the line can carry.
    scene.send(15_000, 2)
    scene.scheduler.after(100, small)
  }
  small()
  scene.run()
  const at = scene.arrivals.findIndex(({ bytes }) => bytes === MB)
  t.true(scene.arrivals[at]!.at < 17_000, 'the large one has half of the line')
  t.true(at > 55, `so have the ${at} small ones`)
})

test('a receipt for more bytes than were sent is invalid', (t) => {
  const { sender } = new Scene({ bytesPerSecond: 125_000, roundTripMs: 20 })
  t.false(sender.queue.received(1))
  sender.queue.push(Buffer.alloc(100), 1)
  t.false(sender.queue.received(1000))
  t.true(sender.queue.received(50))
})
