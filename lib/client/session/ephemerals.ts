/**
 * Limits the ephemerals of a session at Apache ZooKeeper. The txn that ends a session lists their
 * paths. A server writes that txn at any size, but reads at most twice its jute.maxbuffer. After a
 * larger one it cannot start again (ZOOKEEPER-4306).
 *
 * The count follows the session's writes. It is too high after a lost answer, or if another session
 * has deleted an ephemeral. So the server is asked for the paths before a write is refused. Without
 * the option `maxRequestBytes`, its buffer is probed too.
 */
import type { Operation } from '../../core/protocol/request.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import type { Reply } from '../../shell/jute/replies.js'
import type { Link } from '../link/link.js'
import { ServerBuffer } from '../link/server-buffer.js'
import { isReceipt } from '../../shell/jute/extensions.js'
import { RECEIPTS_MAX } from './receipts.js'
import { failureOf, resultsOf } from './wire.js'

/** The txn has a length before each path. */
const LENGTH_BYTES = 4
const SEQUENCE_BYTES = 10
/**
 * The bytes reserved for each receipt (receipts.ts), besides the chroot. They also cover the other
 * 48 bytes of the txn.
 */
const RECEIPT_BYTES = 256
/** How long the server's list of ephemerals is cached, because the list is large. */
const LISTED_MS = 1000

export class Ephemerals {
  readonly #link: Link
  readonly #clock: Clock
  readonly #onChange: () => void
  readonly #buffer: ServerBuffer
  readonly #receiptsBytes: number
  readonly #paths = new Set<string>()
  /** The bytes of `#paths`, and of the creates whose answers are outstanding or lost. */
  #bytes = 0
  #unanswered = 0
  #listedMono = -Infinity

  /** @param onChange Called when the server has listed the paths, or a probe has ended. */
  constructor(link: Link, clock: Clock, chroot: string, onChange: () => void) {
    this.#link = link
    this.#clock = clock
    this.#onChange = onChange
    this.#receiptsBytes = RECEIPTS_MAX * (RECEIPT_BYTES + bytesOf(chroot))
    this.#buffer = new ServerBuffer(link)
  }

  get #bytesMax(): number {
    return 2 * this.#buffer.bytes - this.#receiptsBytes
  }

  /** Tells whether a write may be sent. `later`: an answer that is on its way will decide that. */
  admit(operations: readonly Operation[]): 'now' | 'later' | ZooKeeperError {
    const growth = this.#link.server.isGateway ? 0 : this.#growthBy(operations)
    if (growth === 0 || this.#bytes + growth <= this.#bytesMax) return 'now'
    if (this.#unanswered === 0 && this.#clock.mono() - this.#listedMono > LISTED_MS) this.#list()
    if (this.#unanswered === 0) this.#probe(this.#bytes + growth)
    if (this.#unanswered > 0) return 'later'
    const message = `this session has ${this.#paths.size} ephemerals, such as locks, and with this write their paths would take ${this.#bytes + growth} bytes. The limit is ${this.#bytesMax}, because Apache ZooKeeper cannot start again after the end of a larger session. Hold fewer at once, or use shorter names. If all servers have a greater jute.maxbuffer, give it as 'maxRequestBytes'`
    return new ZooKeeperError('QUOTA_EXCEEDED', message)
  }

  /**
   * Counts a write that was sent. Returns a callback, if one is needed, for the write's answer
   * (`undefined` if lost).
   */
  count(operations: readonly Operation[]): ((reply: Reply | undefined) => void) | undefined {
    if (this.#link.server.isGateway || operations.length === 0) return undefined
    const growth = this.#growthBy(operations)
    this.#bytes += growth
    this.#unanswered += 1
    return (reply) => {
      this.#unanswered -= 1
      if (reply === undefined) return void (this.#listedMono = -Infinity)
      this.#bytes -= growth
      if (failureOf(reply) === undefined) this.#apply(operations, reply)
    }
  }

  #growthBy(operations: readonly Operation[]): number {
    const made = new Set<string>()
    let bytes = 0
    for (const one of operations) {
      if (one.kind === 'create' && one.ephemeral) {
        bytes += bytesOf(one.path) + (one.sequential ? SEQUENCE_BYTES : 0)
        if (!one.sequential) made.add(one.path)
      } else if (one.kind === 'delete' && (made.delete(one.path) || this.#paths.has(one.path)))
        bytes -= bytesOf(one.path)
    }
    return Math.max(bytes, 0)
  }

  #apply(operations: readonly Operation[], reply: Reply): void {
    const created = [reply.body, ...resultsOf(reply)].flatMap((result) =>
      result !== undefined && 'path' in result ? result.path : [],
    )
    for (const one of operations) {
      if (one.kind === 'delete' && this.#paths.delete(one.path)) this.#bytes -= bytesOf(one.path)
      if (one.kind !== 'create') continue
      const path = created.shift() ?? one.path
      if (one.ephemeral) this.#add(path)
    }
  }

  #add(path: string): void {
    if (!this.#paths.has(path)) this.#bytes += bytesOf(path)
    this.#paths.add(path)
  }

  #probe(pathsBytes: number): void {
    const probing = this.#buffer.probe(Math.ceil((pathsBytes + this.#receiptsBytes) / 2))
    if (probing === undefined) return
    this.#unanswered += 1
    void probing.then(() => {
      this.#unanswered -= 1
      this.#onChange()
    })
  }

  #list(): void {
    const formerBytes = this.#bytes
    this.#unanswered += 1
    this.#link.send({ kind: 'getEphemerals', prefix: '/' }, (reply) => {
      this.#unanswered -= 1
      if (reply === undefined) return
      this.#listedMono = this.#clock.mono()
      if (reply.body?.kind === 'getEphemerals') {
        // The writes that were sent after this request stay counted.
        this.#bytes -= formerBytes
        this.#paths.clear()
        for (const path of reply.body.paths) if (!isReceipt(path)) this.#add(path)
      }
      this.#onChange()
    })
  }
}

function bytesOf(path: string): number {
  return LENGTH_BYTES + Buffer.byteLength(path)
}
