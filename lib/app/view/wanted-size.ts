/**
 * Tells a replica's thread that its shared directory is being resized. The thread then runs
 * replicas in the free slots that the change needs.
 */
import type { ViewChannel } from '../../shell/thread/view-channel.js'

/** A part of the View's context. */
export class Resizes {
  /** `undefined` for a replica in memory. */
  thread: ViewChannel | undefined
  /** The target size of each resize in progress. The thread gets the largest one. */
  readonly #sizes: number[] = []

  /**
   * Has no effect on a replica without a shared directory.
   *
   * @returns A function to call once when the resize has ended.
   */
  begin(size: number): () => void {
    const sizes = this.#sizes
    sizes.push(size)
    this.thread?.wantSize(Math.max(...sizes))
    return () => {
      sizes.splice(sizes.indexOf(size), 1)
      this.thread?.wantSize(Math.max(0, ...sizes))
    }
  }
}
