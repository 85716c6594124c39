/** A host with a transport that the test controls. */
import type { ExecutionContext } from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Host } from '../../../lib/shell/host/host.js'
import type { HostOptions } from '../../../lib/shell/host/host-options.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import type { FsyncTrace, ViewInput } from '../../../lib/core/replica/view-message.js'
import { MemoryDisk, MemoryStorage } from '../storage/memory-storage.js'
import type { Link, Transport, TransportEvents } from '../../../lib/shell/transport/transport.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'

export const VIEW = 0

/** A transport whose links and frames come when the test says so. */
export class HeldTransport implements Transport {
  refusals = 0
  events: TransportEvents | undefined
  /** The sent frames, and the reasons for which links were closed. */
  readonly sent: Uint8Array[] = []
  readonly closed: string[] = []

  setPeers(): void {
    // The peers do not change in these tests.
  }

  start(events: TransportEvents): Promise<void> {
    this.events = events
    return Promise.resolve()
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  up(peer: Member, number: number): Link {
    const link: Link = {
      number,
      peer,
      queuedBytes: 0,
      send: (frame) => void this.sent.push(frame),
      close: (reason) => void this.closed.push(reason),
    }
    this.events?.up(link)
    return link
  }
}

export class Scene {
  readonly transport: HeldTransport = new HeldTransport()
  readonly host: Host
  readonly inputs: ViewInput[] = []
  identity: (() => Member) | undefined
  accept: ((peer: Member) => string | undefined) | undefined
  readonly storage: MemoryStorage

  constructor(voterIds: readonly number[], tickMs = 10, changes: Partial<HostOptions> = {}) {
    const random = new Random(1)
    const identity = { replicaId: 1, voterIds }
    const storage = new MemoryStorage(new MemoryDisk(), identity, () => random.uint32())
    this.storage = storage
    this.host = new Host({
      replica: {
        id: 1,
        voterIds,
        process: undefined,
        timing: { ...DEFAULT_TIMING, tickMs },
        bounds: DEFAULT_BOUNDS,
      },
      place: { address: undefined },
      status: () => undefined,
      random,
      storage: () => storage,
      releaseSlot: () => undefined,
      opened: { storage, recovered: storage.open() },
      transport: ({ identity: own, accept }) => {
        this.identity = own
        this.accept = accept
        return this.transport
      },
      onVoters: (voters) => voters,
      toView: (_, inputs) => void this.inputs.push(...inputs),
      failed: () => undefined,
      ...changes,
    })
  }

  static async begin(
    t: ExecutionContext,
    voterIds: readonly number[],
    tickMs?: number,
  ): Promise<Scene> {
    const scene = new Scene(voterIds, tickMs)
    t.teardown(() => scene.host.close())
    await scene.host.start()
    scene.host.attachView(VIEW)
    await scene.until(() => scene.inputs.length > 0)
    return scene
  }

  /** The last counters that the View received. */
  get counters(): Readonly<Record<string, number>> {
    const told = this.inputs.findLast((input) => input.kind === 'status')
    return told?.kind === 'status' ? told.status.counters : {}
  }

  get traces(): FsyncTrace[] {
    return this.inputs.flatMap((input) =>
      input.kind === 'trace' ? input.traces.filter((trace) => trace.kind === 'fsync') : [],
    )
  }

  async until(isTrue: () => boolean): Promise<void> {
    while (!isTrue()) {
      await new Promise((resolve) => {
        setTimeout(resolve, 2)
      })
    }
  }

  /** Sends one more request that must be written to the disk. */
  async write(number: number): Promise<void> {
    const origin = { replica: 1, incarnationKey: 1, view: VIEW, number }
    const request = { kind: 'createSession', origin, timeoutMs: 10_000 } as const
    const txns = (): number => this.inputs.filter(({ kind }) => kind === 'txns').length
    const before = txns()
    this.host.onView(VIEW, [{ kind: 'requests', requests: [request] }])
    await this.until(() => txns() > before)
  }
}
