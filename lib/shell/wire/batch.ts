/** Encodes a batch: the messages that go to one peer or View together, as one MessagePack array. */
import { Reader } from './reader.js'
import { Writer } from './writer.js'

/** Size of the longest MessagePack header of an array. */
const HEADER_BYTES = 5

export interface BatchFormat<M> {
  readonly write: (writer: Writer, message: M) => void
  /** The message must not refer to the bytes of the reader. */
  readonly read: (reader: Reader) => M
}

/** Collects encoded messages in a buffer that it reuses. */
export class BatchWriter<M> {
  readonly #format: BatchFormat<M>
  readonly #writer = new Writer()
  #count = 0

  constructor(format: BatchFormat<M>) {
    this.#format = format
    this.reset()
  }

  /** Total size in bytes of the messages in the current batch. */
  get length(): number {
    return this.#writer.at - HEADER_BYTES
  }

  /** Drops the messages of a batch that an exception has interrupted. */
  reset(): void {
    // Reserves space for the header of the batch, whose length is not known yet.
    this.#writer.at = HEADER_BYTES
    this.#count = 0
  }

  add(message: M): void {
    this.#count += 1
    this.#format.write(this.#writer, message)
  }

  /**
   * Returns the batch and begins the next one. The bytes are valid until the next message is added.
   */
  take(): Uint8Array {
    const writer = this.#writer
    const end = writer.at
    const begin = HEADER_BYTES - (this.#count <= 0xf ? 1 : this.#count <= 0xffff ? 3 : 5)
    writer.at = begin
    writer.array(this.#count)
    writer.at = end
    const batch = writer.take(begin)
    this.reset()
    return batch
  }
}

/** @throws WireError if `bytes` is not exactly one array of valid messages. */
export function readBatch<M>(bytes: Uint8Array, { read }: Pick<BatchFormat<M>, 'read'>): M[] {
  const reader = new Reader(bytes, 0, bytes.length)
  const count = reader.array()
  const messages: M[] = []
  while (messages.length < count) messages.push(read(reader))
  reader.finish()
  return messages
}
