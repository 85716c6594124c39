/**
 * Stands in for Apache ZooKeeper, and for its network, under virtual time. Every
 * message takes 1 ms.
 */
import type { Clock } from '../../../lib/app/session/lifecycle/port.js'
import { parseConnectString } from '../../../lib/client/link/connect-string.js'
import { Link } from '../../../lib/client/link/link.js'
import type { LinkListener, LinkOptions } from '../../../lib/client/link/link.js'
import type { Channel, ChannelListener, Network, Target } from '../../../lib/client/link/network.js'
import { decodeConnectRequest, encodeConnectResponse } from '../../../lib/shell/jute/connect.js'
import type { ConnectRequest } from '../../../lib/shell/jute/connect.js'
import { NO_STAT } from '../../../lib/shell/jute/extensions.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import type { Long } from '../../../lib/shell/jute/long.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import type { RequestFrame } from '../../../lib/shell/jute/requests.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'
import type { Due } from '../../../lib/testing/scheduler.js'
import { encodeReply } from '../jute/encode.js'

export const TIMEOUT_MS = 10_000
/** Its neighbours round to the same number. */
export const APACHE_ID: bigint = 2n ** 56n + 1n

const ignore = (): void => undefined

export class StandIn implements Network, Clock {
  readonly scheduler: Scheduler = new Scheduler()
  /** Other names do not resolve. */
  readonly addresses: Map<string, string[]> = new Map([['a', ['a1']]])
  readonly down: Set<string> = new Set()
  readonly dials: { readonly address: string; readonly at: number }[] = []
  readonly greetings: ConnectRequest[] = []
  sessionId: Long = APACHE_ID
  zxid = 100
  /**
   * Without it, the server still answers pings and `sync`, like a leader that has not noticed its
   * loss.
   */
  hasQuorum = true
  /** The error in the result of each `check`. */
  checkErr = 0
  ephemerals: string[] = []
  /** The session timeout that a server grants. */
  grant: (askedMs: number) => number = (askedMs) => askedMs

  link(
    servers: string,
    listener: Partial<LinkListener> = {},
    more: Partial<LinkOptions> = {},
  ): Link {
    const place = { servers: parseConnectString(servers).servers, network: this, clock: this }
    const quiet = { onConnected: ignore, onDisconnected: ignore, onEnd: ignore, onEvent: ignore }
    return new Link({ ...place, sessionTimeoutMs: TIMEOUT_MS, ...more }, { ...quiet, ...listener })
  }

  async advance(ms: number): Promise<void> {
    await this.scheduler.drain()
    await this.scheduler.runUntil(this.mono() + ms)
  }

  mono(): number {
    return this.scheduler.now
  }

  wall(): number {
    return this.scheduler.now
  }

  setTimer(delayMs: number, fire: () => void): Due {
    return this.scheduler.after(delayMs, () => {
      this.scheduler.isTouched = true
      fire()
    })
  }

  afterTurn(run: () => void): void {
    this.setTimer(0, run)
  }

  clearTimer(timer: unknown): void {
    ;(timer as Due).isCancelled = true
  }

  resolve(host: string, done: (found: readonly string[] | Error) => void): void {
    if (host !== 'hangs') done(this.addresses.get(host) ?? new Error('no such name'))
  }

  dial({ address }: Target, listener: ChannelListener): Channel {
    this.dials.push({ address, at: this.mono() })
    const isDown = this.down.has(address)
    this.setTimer(1, () => (isDown ? listener.onClose(new Error('refused')) : listener.onOpen()))
    const splitter = new FrameSplitter()
    let [isGreeted, isStuck] = [false, false]
    const receive = (bytes: Uint8Array): void => {
      splitter.push(bytes)
      for (let frame = splitter.next(); frame !== undefined && !isStuck; frame = splitter.next()) {
        const answer = isGreeted ? this.#answer(decodeRequest(frame)) : this.#greet(frame)
        isGreeted = true
        if (answer === undefined) isStuck = true
        else this.setTimer(1, () => listener.onData(answer))
      }
    }
    return { write: (bytes) => void this.setTimer(1, () => receive(bytes)), destroy: ignore }
  }

  #greet(frame: Uint8Array): Uint8Array {
    const asked = decodeConnectRequest(frame)
    this.greetings.push(asked)
    const timeoutMs = this.grant(asked.timeoutMs)
    return encodeConnectResponse({ ...asked, timeoutMs, sessionId: this.sessionId })
  }

  #answer({ xid, request }: RequestFrame): Uint8Array | undefined {
    const header = { xid, zxid: this.zxid, err: 0 }
    if (request.kind === 'getData') return encodeReply({ ...header, err: WIRE_ERROR.NO_NODE })
    if (request.kind === 'exists') return encodeReply(header, { kind: 'exists', stat: NO_STAT })
    if (request.kind === 'sync')
      return encodeReply(header, request as { kind: 'sync'; path: string })
    if (request.kind === 'getEphemerals')
      return encodeReply(header, { kind: request.kind, paths: this.ephemerals })
    if (request.kind === 'create') {
      this.ephemerals.push(request.path)
      return encodeReply(header, { kind: request.kind, path: request.path })
    }
    if (request.kind !== 'multi') return encodeReply(header)
    if (!this.hasQuorum) return undefined
    this.zxid += 1
    const err = this.checkErr
    const result = err === 0 ? ({ kind: 'check' } as const) : ({ kind: 'error', err } as const)
    return encodeReply({ ...header, zxid: this.zxid }, { kind: 'multi', results: [result] })
  }
}
