/**
 * Converts the inputs that a replica sends to a View into the frames of a backup.
 *
 * A backup attaches to the replica like a View (a copy of the tree), and so receives a snapshot of
 * the state.
 */
import type { ViewInput } from '../../core/replica/view-message.js'
import { BackupEncoder } from '../storage/backup-format.js'
import type { BackupOrigin } from '../storage/backup-format.js'
import { sizeOfTxn } from '../../core/tree/size.js'

type Entries = (ViewInput & { readonly kind: 'snapshotEnd' })['entries']

/** A log frame ends with the txn that brings its size to at least this many bytes. */
const LOG_FRAME_BYTES = 32 * 1024

export class BackupFeed {
  readonly #origin: () => BackupOrigin
  readonly #encoder = new BackupEncoder()

  constructor(origin: () => BackupOrigin) {
    this.#origin = origin
  }

  /**
   * Returns the frames for one input. If a snapshot begins again, the receiver discards the earlier
   * frames.
   */
  *framesOf(input: ViewInput): Generator<Uint8Array> {
    const encoder = this.#encoder
    if (input.kind === 'snapshotBegin') {
      yield encoder.encode({ kind: 'about', origin: this.#origin() })
    } else if (input.kind === 'snapshotNodes') {
      yield encoder.encode({ kind: 'znodes', nodes: input.nodes })
    } else if (input.kind === 'snapshotEnd') {
      const { tail, entries } = input
      yield encoder.encode({ kind: 'tail', tail })
      for (const chunk of chunksOf(entries)) yield encoder.encode({ kind: 'log', entries: chunk })
      yield encoder.encode({ kind: 'end', end: { zxid: tail.end, digest: tail.digest } })
    }
  }
}

function* chunksOf(entries: Entries): Generator<Entries> {
  let chunk: Entries[number][] = []
  let bytes = 0
  for (const entry of entries) {
    chunk.push(entry)
    bytes += sizeOfTxn(entry.txn)
    if (bytes < LOG_FRAME_BYTES) continue
    yield chunk
    chunk = []
    bytes = 0
  }
  if (chunk.length > 0) yield chunk
}

/** True if the input uses up flow-control credit, which the receiver must return. */
export function isCounted({ kind }: ViewInput): boolean {
  return kind === 'txns' || kind.startsWith('snapshot')
}
