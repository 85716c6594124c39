/**
 * Types that the parts of the workload share: the application of one View, and one of its sessions.
 */
import type { Identity } from '../../../../lib/core/protocol/acl.js'
import type { Random } from '../../../../lib/core/base/random.js'
import { ZooKeeperError } from '../../../../lib/core/protocol/zookeeper-error.js'
import type { Data } from '../../../../lib/app/session/coordinator.js'
import type { Session } from '../../../../lib/app/session/session.js'
import type { ViewHost } from '../../../../lib/testing/view-host.js'
import type { Experiment } from '../experiment.js'
import type { Settled } from '../observation.js'

/** The application of one View. */
export interface Application {
  readonly experiment: Experiment
  readonly host: ViewHost
  readonly random: Random
  /** The number of the View, unique in the run. */
  readonly number: number
  /** Its process has died. */
  readonly isAbandoned: boolean
  /** True while a watch callback runs. */
  isInCallback: boolean
}

/** One session of the library, and what the workload knows of it. */
export interface Open {
  readonly number: number
  readonly session: Session
  /** Requests issued so far: the cxid of the last one. */
  asked: number
  /** The number of the newest sync, while it is unsettled and no request has followed it. */
  lastSync?: number | undefined
  unsettled: number
  isClosing: boolean
  isClosedByOwner: boolean
  /** The session's identities. They never change. */
  readonly auth: readonly Identity[]
  /** The watcher of `watch: true`, once there is one. */
  defaultWatcher: number | undefined
  /** The watcher of a listener that is used for many watches. */
  sharedWatcher: number | undefined
  /** Persistent watches that were set. */
  persistent: number
  /** Listeners of one-shot watches that have not fired. */
  waiting: number
}

export function isOver({ state }: Session): boolean {
  return state === 'expired' || state === 'closed' || state === 'failed'
}

/**
 * The fields of an error. The reason of an abort gets its own code, because it is no error of the
 * library.
 */
export function failureOf(
  application: Application,
  error: unknown,
): Pick<Settled, 'code' | 'errno' | 'path' | 'index' | 'results'> {
  if (error === ABORTED) return { code: 'ABORTED' }
  if (!(error instanceof ZooKeeperError)) {
    application.experiment.failed('error', `not one of ours: ${String(error)}`)
    return { code: 'UNEXPECTED' }
  }
  const { code, errno, path, index, results } = error
  return {
    code,
    errno,
    ...(path === undefined ? {} : { path }),
    ...(index === undefined ? {} : { index }),
    ...(results === undefined ? {} : { results }),
  }
}

/** The reason of every abort. */
export const ABORTED: Error = new Error('aborted by the workload')

const encoder = new TextEncoder()

/** Data as it goes into a request. */
export function bytesOf(data: Data | undefined): Uint8Array | undefined {
  return typeof data === 'string' ? encoder.encode(data) : data
}
