/**
 * Makes the Blobs that an archive receives, with a `stream` method of their own. In Node 24.16, the
 * stream of a Blob is never collected, and keeps its file open unless it is read to the end. So
 * each failed upload would occupy the disk space of a backup.
 */
import { openAsBlob } from 'node:fs'
import { open } from 'node:fs/promises'
import { ReadableStream } from 'node:stream/web'

const CHUNK_BYTES = 256 * 1024

export function textBlob(text: string): Blob {
  const bytes = Buffer.from(text)
  return withStream(new Blob([bytes]), async (chunk, at) => bytes.copy(chunk, 0, at))
}

/** Calls `use` with the contents of a file, and then closes the file for all streams. */
export async function withFileBlob(
  path: string,
  use: (data: Blob) => Promise<void>,
): Promise<void> {
  const file = await open(path)
  try {
    const read: Read = async (chunk, at) => (await file.read(chunk, 0, chunk.length, at)).bytesRead
    await use(withStream(await openAsBlob(path), read))
  } finally {
    await file.close()
  }
}

/** Fills `chunk` from the position `at` on, and resolves with the number of bytes: 0 at the end. */
type Read = (chunk: Uint8Array, at: number) => Promise<number>

function withStream(blob: Blob, read: Read): Blob {
  const stream = (): ReadableStream<Uint8Array> => {
    let at = 0
    return new ReadableStream({
      type: 'bytes',
      async pull(controller) {
        const chunk = new Uint8Array(Math.min(CHUNK_BYTES, blob.size))
        const bytes = await read(chunk, at)
        at += bytes
        if (bytes > 0) return controller.enqueue(chunk.subarray(0, bytes))
        controller.close()
        // A reader that has passed its own buffer waits for this. Node's types lack the request.
        const request = controller.byobRequest as { respond(bytes: number): void } | undefined
        request?.respond(0)
      },
    })
  }
  return Object.defineProperty(blob, 'stream', { value: stream })
}
