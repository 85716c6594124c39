/**
 * Tells a replica's thread that its shared directory is being resized. The thread then runs replicas in the free slots
 * that the change needs.
 */
import type { ViewChannel } from '../../shell/thread/view-channel.js'
import type { ReplicaHandle } from '../session/session.js'

interface Resizes {
  readonly thread: ViewChannel
  /** The target size of each resize in progress. The thread gets the largest one. */
  readonly sizes: number[]
}

const resizes = new WeakMap<ReplicaHandle, Resizes>()

export function bindThread(replica: ReplicaHandle, thread: ViewChannel): void {
  resizes.set(replica, { thread, sizes: [] })
}

/**
 * Has no effect on a replica without a shared directory.
 *
 * @returns A function to call once when the resize has ended.
 */
export function wantSize(replica: ReplicaHandle, size: number): () => void {
  const { thread, sizes = [] } = resizes.get(replica) ?? {}
  sizes.push(size)
  thread?.wantSize(Math.max(...sizes))
  return () => {
    sizes.splice(sizes.indexOf(size), 1)
    thread?.wantSize(Math.max(0, ...sizes))
  }
}
