/**
 * Passes a *note* to the replica's thread: a JSON value with what only the application's thread
 * knows about a member, such as its counters. The application's thread posts notes on a
 * `BroadcastChannel`, and the replica's thread serves the latest one to other processes
 * (query-server.ts). So they get it even while the application is blocked.
 */
import { BroadcastChannel } from 'node:worker_threads'

/** A writer that was silent for this long is replaced by another one. */
const SILENCE_MS_MAX = 5000

export interface PostedNote {
  /** Tells several writers of one process apart. */
  readonly writer: string
  /** A JSON value. `undefined`: the writer has closed. */
  readonly note: unknown
}

/** The channel does not keep its thread running. */
export function openNoteChannel(dir: string, id: number): BroadcastChannel {
  const channel = new BroadcastChannel(`vivarium:notes ${id} ${dir}`)
  channel.unref()
  return channel
}

/** Keeps the newest note of one writer, because the counters of two writers differ. */
export class NoteReader {
  readonly #channel: BroadcastChannel
  #last: PostedNote | undefined
  #lastAt: number = -Infinity

  constructor(dir: string, id: number) {
    this.#channel = openNoteChannel(dir, id)
    this.#channel.addEventListener('message', (event) => {
      this.#onNote((event as MessageEvent).data as PostedNote)
    })
  }

  get note(): unknown {
    return this.#last?.note
  }

  close(): void {
    this.#channel.close()
  }

  #onNote(posted: PostedNote): void {
    const isTaken = this.note !== undefined && performance.now() - this.#lastAt < SILENCE_MS_MAX
    if (isTaken && posted.writer !== this.#last?.writer) return
    this.#last = posted
    this.#lastAt = performance.now()
  }
}
