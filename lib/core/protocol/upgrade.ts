/**
 * The refusal of a process that meets a process of a release with which it cannot work. Replicas,
 * clients, workers and commands all use this text, so that an operator reads one procedure.
 */
import { ZooKeeperError } from './zookeeper-error.js'

/** The step that ends each message about such a meeting. */
export const UPGRADE_STEP =
  'To upgrade, make a backup with the older release, stop all its processes, and then start the new ones'

/** @param other Names the other process, such as "the gateway at 127.0.0.1:2181". */
export function olderReleaseMessage(other: string): string {
  return `${other} runs an older release of Vivarium, which cannot work together with this one. ${UPGRADE_STEP}`
}

/** @param other Names the other process, such as "the gateway at 127.0.0.1:2181". */
export function olderReleaseError(other: string): ZooKeeperError {
  return new ZooKeeperError('INCOMPATIBLE_RELEASE', olderReleaseMessage(other))
}
