/**
 * Frees a large buffer at once, instead of at a later garbage collection.
 *
 * V8 starts a full collection each time that about 8 MB of buffers have piled up, even if all of
 * them are garbage. Under load, the buffers of received batches alone caused several such
 * collections a second in each thread.
 */
import { MessageChannel } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'

/** Freeing a smaller buffer takes more time than it saves. */
const FREED_BYTES_MIN = 8192

let closedPort: MessagePort | undefined

/**
 * The buffer and all views of it are empty afterwards, unless it is small. So no other code may
 * still use it.
 */
export function free(buffer: ArrayBuffer): void {
  if (buffer.byteLength < FREED_BYTES_MIN) return
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1
    closedPort.close()
  }
  // A closed port takes the transferred buffer and drops it. Node.js 20 has no
  // `ArrayBuffer.prototype.transfer`.
  closedPort.postMessage(undefined, [buffer])
}
