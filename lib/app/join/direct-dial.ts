/**
 * The View's end of a direct link (core/replica/direct-link.ts): a connection to the leader's query
 * socket, which carries frames after its first query. The application's thread never waits for it.
 */
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { assert } from '../../core/base/assert.js'
import { reasonOf } from '../../core/base/kind.js'
import { PROTOCOL_VERSION } from '../../core/protocol/member.js'
import type { DialDirectly, DirectConnection } from '../../core/replica/direct-link.js'
import type { DirectBatch, DirectEvents, DirectReply } from '../../core/replica/direct-link.js'
import { querySocketNameOf } from '../../shell/directory/query-message.js'
import type { Answer, Query } from '../../shell/directory/query-message.js'
import { DIRECT_BATCHES, DIRECT_REPLIES } from '../../shell/wire/direct.js'
import type { DirectJournal } from '../../shell/wire/direct-journal.js'
import { ignore } from '../api/ignored-errors.js'
import { hasFakeTicks } from '../api/microtask.js'

/** @param dir Returns a name of the directory that fits into the path of a socket. */
export function directDialOf(dir: () => string, journal: DirectJournal): DialDirectly {
  return (leader, events) => {
    if (hasFakeTicks()) return undefined
    try {
      return new DirectSocket(connect(join(dir(), querySocketNameOf(leader))), events, journal)
    } catch (error) {
      ignore(error, 'connect directly to the leader')
      return undefined
    }
  }
}

class DirectSocket implements DirectConnection {
  readonly #socket: Socket
  readonly #journal: DirectJournal
  readonly #decode = DIRECT_REPLIES.decoder((frame) => this.#journal.replies.append(frame))
  /** `undefined` once the link is closed. */
  #events: DirectEvents | undefined
  /** The beginning of the answer to the query; `undefined` once it is complete. */
  #answer: string | undefined = ''

  constructor(socket: Socket, events: DirectEvents, journal: DirectJournal) {
    this.#socket = socket
    this.#journal = journal
    this.#events = events
    // The replica's thread keeps the process running.
    socket.unref()
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('error', (error) => this.#end(reasonOf(error)))
    socket.on('close', () => this.#end('the leader has closed the direct link'))
    const query: Query = { ask: 'direct', protocol: PROTOCOL_VERSION }
    socket.write(`${JSON.stringify(query)}\n`)
  }

  get isWritable(): boolean {
    return this.#socket.writable && this.#socket.writableLength === 0 && !hasFakeTicks()
  }

  send(batch: DirectBatch): void {
    assert(this.#answer === undefined, 'a batch must follow the answer to the query')
    assert(this.#events !== undefined, 'a closed link must get no batch')
    const frame = DIRECT_BATCHES.encode([batch])
    if (batch.requests.length > 0) this.#journal.batches.append(frame)
    this.#socket.write(frame)
  }

  forgetRequests(): void {
    this.#journal.batches.clear()
  }

  close(): void {
    this.#events = undefined
    this.#socket.destroy()
  }

  #onData(chunk: Buffer): void {
    let replies: readonly DirectReply[]
    try {
      if (this.#answer !== undefined) return this.#onAnswer(this.#answer + String(chunk))
      replies = this.#decode(chunk)
    } catch (error) {
      return this.#end(`the leader has sent invalid bytes: ${reasonOf(error)}`)
    }
    this.#events?.onReplies(replies)
  }

  /** The leader sends nothing else until the replica has named the id. */
  #onAnswer(text: string): void {
    this.#answer = text.endsWith('\n') ? undefined : text
    if (this.#answer !== undefined) return
    const answer = JSON.parse(text) as Answer
    if ('direct' in answer) this.#events?.onAccepted(answer.direct)
    else this.#end('the leader has refused the link')
  }

  #end(reason: string): void {
    const events = this.#events
    this.close()
    events?.onClose(reason)
  }
}
