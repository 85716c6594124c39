/** A pause for synchronous code. */

const NEVER = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))

/** Blocks this thread, including its event loop. */
export function sleep(ms: number): void {
  Atomics.wait(NEVER, 0, 0, ms)
}
