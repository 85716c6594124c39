/**
 * A server in memory whose answers the test chooses, under virtual time and without any delay. By
 * itself it answers only pings, the renewals of the lease and the creation of receipts.
 */
import type { Channel, ChannelListener, Target } from '../../../lib/client/link/network.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import type { ProtocolRange } from '../../../lib/core/protocol/upgrade.js'
import { decodeConnectRequest, encodeConnectResponse } from '../../../lib/shell/jute/connect.js'
import { encodeHello, LEASE_PATH, NO_STAT } from '../../../lib/shell/jute/extensions.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { writeNotification } from '../../../lib/shell/jute/replies.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'
import { encodeReply } from '../jute/encode.js'
import { StandIn } from './stand-in.js'

/**
 * An error number, or the fields in which a success differs from the usual one. `failsAt` refuses
 * that operation of a multi. A string, such as `NodeCreated /a`, is an event.
 */
type Answer = number | string | Fields
type Fields = { failsAt?: number; err?: number; [field: string]: unknown }

interface Sent {
  readonly kind: string
  readonly path?: string
  readonly version?: number
  readonly watch?: boolean
  readonly operations?: readonly Sent[]
}

const WITHOUT_BODY = /^(delete|ping|auth|closeSession|setWatches2?|removeWatches)$/

/** Shows a version after `@`, the operations of a multi in brackets, and a receipt as `r0`. */
function shown({ kind, path = '', version = -1, watch, operations }: Sent): string {
  if (operations !== undefined) return `[${operations.map(shown).join(', ')}]`
  const name = path.replace(/^.*receipt-\w+-/, 'r').slice(0, 40)
  return `${kind} ${name}${version < 0 ? '' : `@${version}`}${watch ? ' watch' : ''}`.trim()
}

export class ScriptedServer extends StandIn {
  /** With the answer to a lease request, the server is a gateway. */
  lease: Uint8Array | undefined
  /** What a gateway answers to a hello. */
  range: ProtocolRange | undefined = PROTOCOL_RANGE
  /** The requests that the server answers by itself, in their turn. */
  routine: RegExp = /^(ping|exists|getData vivarium:.*|sync \/|\[check \/\]|\[create r.*)$/
  isSilent = false
  /** The client's end of the newest connection. */
  peer!: ChannelListener
  readonly received: { readonly request: Sent; readonly text: string; readonly at: number }[] = []
  #unanswered: { readonly xid: number; readonly request: Sent }[] = []
  #reported = 0

  override dial({ address }: Target, listener: ChannelListener): Channel {
    this.dials.push({ address, at: this.mono() })
    this.peer = listener
    this.#unanswered = []
    const isDown = this.down.has(address)
    this.afterTurn(() => (isDown ? listener.onClose(new Error('refused')) : listener.onOpen()))
    const splitter = new FrameSplitter()
    splitter.frameBytesMax = Infinity
    let isGreeted = false
    const receive = (bytes: Uint8Array): void => {
      if (this.isSilent || this.peer !== listener) return
      splitter.push(bytes)
      for (let frame; (frame = splitter.next()) !== undefined; isGreeted = true) {
        if (isGreeted) this.#onRequest(frame)
        else this.#onGreeting(frame)
      }
    }
    return { write: (bytes) => this.afterTurn(() => receive(bytes)), destroy: () => undefined }
  }

  /** Lets that time pass. Returns the new requests that the test has to answer. */
  async requests(ms = 0): Promise<string[]> {
    await this.advance(ms)
    const texts = this.received.slice(this.#reported).map(({ text }) => text)
    this.#reported = this.received.length
    return texts.filter((text) => !this.routine.test(text))
  }

  /** Answers the oldest requests in one tick. Returns the requests that follow. */
  answer(...answers: Answer[]): Promise<string[]> {
    for (const answer of answers) {
      if (typeof answer === 'string') this.#notify(answer)
      else this.#reply(this.#unanswered.shift()!, answer)
      this.#answerRoutine()
    }
    return this.requests()
  }

  /** Closes the connection once it counts as steady. Returns the requests on the next one. */
  async disconnect(): Promise<string[]> {
    await this.requests(50)
    this.peer.onClose(undefined)
    return this.requests()
  }

  #onGreeting(frame: Uint8Array): void {
    const asked = decodeConnectRequest(frame)
    const granted = { timeoutMs: this.grant(asked.timeoutMs), sessionId: this.sessionId }
    this.peer.onData(encodeConnectResponse({ ...asked, ...granted }))
  }

  #onRequest(frame: Uint8Array): void {
    const sent = decodeRequest(frame) as { xid: number; request: Sent }
    this.received.push({ request: sent.request, text: shown(sent.request), at: this.mono() })
    this.#unanswered.push(sent)
    this.#answerRoutine()
  }

  #answerRoutine(): void {
    for (let next; (next = this.#unanswered[0]) && this.routine.test(shown(next.request));) {
      this.#reply(this.#unanswered.shift()!, this.#routineAnswer(next.request))
    }
  }

  #routineAnswer({ kind, path }: Sent): number | Fields {
    if (this.lease === undefined) return kind === 'getData' ? WIRE_ERROR.NO_NODE : 0
    if (kind !== 'getData') return path === '' ? WIRE_ERROR.NO_NODE : 0
    if (path === LEASE_PATH) return { data: this.lease }
    return this.range ? { data: Buffer.from(encodeHello(this.range)) } : WIRE_ERROR.NO_NODE
  }

  #reply({ xid, request }: { xid: number; request: Sent }, answer: number | Fields): void {
    const given: Fields = typeof answer === 'number' ? { err: answer } : answer
    const { failsAt, err = 0, ...fields } = given
    const header = { xid, zxid: this.zxid, err: failsAt === undefined ? err : 0 }
    const success = ({ kind, path }: Sent) => ({ kind, path, stat: NO_STAT, children: [], err: 0 })
    const results = request.operations?.map((one, at) =>
      failsAt === undefined ? success(one) : { kind: 'error', err: at === failsAt ? err : 0 },
    )
    const hasBody = header.err === 0 && !WITHOUT_BODY.test(request.kind)
    const body = { ...success(request), results, ...fields }
    this.peer.onData(encodeReply(header, hasBody ? (body as never) : undefined))
  }

  #notify(event: string): void {
    const [type, path, zxid = -1] = event.split(' ')
    const writer = new JuteWriter()
    writeNotification(writer, { type, path, zxid: Number(zxid) } as never)
    this.peer.onData(writer.take())
  }
}
