/** The leader's ends of the direct links (core/replica/direct-link.ts). */
import { randomInt } from 'node:crypto'
import type { Socket } from 'node:net'
import { Log } from '../logging/log.js'
import { assert } from '../../core/base/assert.js'
import { DIRECT_QUEUE_BYTES_MAX } from '../../core/base/limits.js'
import type { DirectLinkId, DirectReply } from '../../core/replica/direct-link.js'
import type { Input } from '../../core/replica/input.js'
import { DIRECT_BATCHES, DIRECT_REPLIES } from '../wire/direct.js'
import type { Traffic } from './traffic.js'

const log = new Log('route')

export class DirectSockets {
  readonly #enqueue: (input: Input) => void
  readonly #traffic: Traffic
  readonly #sockets = new Map<DirectLinkId, Socket>()

  constructor(enqueue: (input: Input) => void, traffic: Traffic) {
    this.#enqueue = enqueue
    this.#traffic = traffic
  }

  /**
   * Takes over a connection. The replica closes it at its first batch, unless a member has named
   * the id. The id is random, so that it fits no connection of another leader or ensemble.
   */
  add(socket: Socket): DirectLinkId {
    const id = randomInt(2 ** 47)
    const decode = DIRECT_BATCHES.decoder()
    this.#sockets.set(id, socket)
    socket.on('data', (chunk: Buffer) => {
      try {
        for (const batch of decode(chunk)) this.#enqueue({ kind: 'directBatch', id, batch })
        this.#traffic.received(chunk)
      } catch (error) {
        log.failure(error, 'a direct link has sent invalid bytes')
        socket.destroy()
      }
    })
    socket.once('close', () => {
      this.#sockets.delete(id)
      this.#enqueue({ kind: 'directDown', id })
    })
    return id
  }

  send(id: DirectLinkId, replies: readonly DirectReply[]): void {
    assert(replies.length > 0, 'a View must not be woken without a reply')
    const socket = this.#sockets.get(id)
    if (socket === undefined) return this.#enqueue({ kind: 'directDown', id })
    const frame = DIRECT_REPLIES.encode(replies)
    this.#traffic.sent(frame)
    socket.write(frame)
    if (socket.writableLength <= DIRECT_QUEUE_BYTES_MAX) return
    log.debug('closes a direct link, because its application does not read')
    socket.destroy()
  }

  close(id: DirectLinkId): void {
    this.#sockets.get(id)?.destroy()
  }

  closeAll(): void {
    for (const socket of this.#sockets.values()) socket.destroy()
  }
}
