/**
 * The refusal of a process that meets a process of a release with which it cannot work. Replicas,
 * clients, workers and commands all use this text, so that an operator reads one procedure.
 */
import { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from './member.js'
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

/** The versions of the protocol that a process supports. */
export type ProtocolRange = readonly [oldest: number, newest: number]

export const PROTOCOL_RANGE: ProtocolRange = [OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION]

/**
 * Returns the refusal of a process that shares no protocol version with this one.
 *
 * @param other Names the other process, such as "the gateway at 127.0.0.1:2181".
 * @param range What it has announced. A process that announces nothing is older.
 */
export function releaseErrorOf(
  other: string,
  range: ProtocolRange | undefined,
): ZooKeeperError | undefined {
  if (range === undefined || range[1] < OLDEST_PROTOCOL_VERSION) return olderReleaseError(other)
  if (range[0] <= PROTOCOL_VERSION) return undefined
  const message = `${other} runs a newer release of Vivarium, which cannot work together with this one. ${UPGRADE_STEP}`
  return new ZooKeeperError('INCOMPATIBLE_RELEASE', message)
}
