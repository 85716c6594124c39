/** After a pause of the thread, waiting input is processed before any timeout counts. */
import { setImmediate } from 'node:timers/promises'
import { MessageChannel } from 'node:worker_threads'
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Host } from '../../../lib/shell/host/host.js'
import { PROTOCOL_VERSION } from '../../../lib/core/protocol/member.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import type { Message } from '../../../lib/core/replica/message.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { MemoryDisk, MemoryStorage } from '../storage/memory-storage.js'
import type { Link, Transport, TransportEvents } from '../../../lib/shell/transport/transport.js'
import { decodeMessages, encodeMessages } from '../../../lib/shell/wire/message.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'

const SILENCE_MS = 300
const VOTERS = [1, 2, 3]
const MEMBER: Member = {
  protocol: PROTOCOL_VERSION,
  clusterId: '',
  replicaId: 1,
  voterIds: VOTERS,
  databaseId: 'a'.repeat(32),
  incarnation: 1,
  incarnationKey: 1,
  role: 'voter',
  empty: true,
  process: undefined,
  address: undefined,
}

/**
 * The only peer: a leader that the test controls. Its frames arrive through a port of the event
 * loop, like those of a socket. When a thread continues after a pause, timers that are due fire
 * before such input.
 */
class Leader implements Transport {
  readonly refusals = 0
  readonly received: Message[] = []
  /** The reason why the host has closed the link. */
  closed: string | undefined
  readonly #wire = new MessageChannel()
  readonly #link: Link = {
    number: 1,
    queuedBytes: 0,
    peer: MEMBER,
    send: (frame) => void this.received.push(...decodeMessages(frame)),
    close: (reason) => void (this.closed ??= reason),
  }

  setPeers(): void {
    // The peers do not change in these tests.
  }

  start(events: TransportEvents): Promise<void> {
    this.#wire.port2.on('message', (frame: Uint8Array) => events.frame(this.#link, frame))
    events.up(this.#link)
    return Promise.resolve()
  }

  close(): Promise<void> {
    this.#wire.port2.close()
    return Promise.resolve()
  }

  /** Sends a message to the host. */
  say(message: Message): void {
    this.#wire.port1.postMessage(Uint8Array.from(encodeMessages([message])))
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms)
  })
}

/** Blocks the thread, as a slow fsync does. */
function standStill(ms: number): void {
  const end = performance.now() + ms
  while (performance.now() < end);
}

test('after a pause inputs are handled before timers, so a leader that was heard meanwhile does not time out', async (t) => {
  const leader = new Leader()
  const storage = new MemoryStorage(new MemoryDisk(), { replicaId: 2, voterIds: VOTERS }, () => 7)
  const timing = { ...DEFAULT_TIMING, tickMs: 50, silenceMs: SILENCE_MS, initMs: 60_000 }
  const host = new Host({
    replica: { id: 2, voterIds: VOTERS, process: undefined, timing, bounds: DEFAULT_BOUNDS },
    place: { address: undefined },
    status: () => undefined,
    random: new Random(1),
    storage: () => storage,
    releaseSlot: () => undefined,
    opened: { storage, recovered: storage.open() },
    transport: () => leader,
    onVoters: (voters) => voters,
    toView: () => undefined,
    failed: (code, reason) => t.fail(`${code} ${reason}`),
  })
  t.teardown(() => host.close())
  await host.start()
  leader.say({
    kind: 'notification',
    state: 'leading',
    round: 1,
    vote: { leader: 1, epoch: 1, zxid: 0 },
    voter: true,
    empty: false,
    established: true,
  })
  // The machine may pause at any moment, so the leader sends a ping before nearly each tick of the
  // thread's event loop.
  const speak = (): void => leader.say({ kind: 'ping', epoch: 1, number: 1 })
  while (!leader.received.some(({ kind }) => kind === 'followerInfo')) {
    speak()
    await sleep(5)
  }

  for (let pause = 0; pause < 2; pause++) {
    // After these ticks all earlier messages are processed. The next ones arrive during the pause.
    for (let ticks = 0; ticks < 5; ticks++) await setImmediate()
    speak()
    standStill(2 * SILENCE_MS)
    for (let ticks = 0; ticks < 5; ticks++) {
      await setImmediate()
      speak()
    }
    t.is(leader.closed, undefined, `pause ${pause}`)
  }
  while (leader.closed === undefined) await sleep(5)
  t.is(leader.closed, 'the leader is silent', 'once it says nothing any more')
})
