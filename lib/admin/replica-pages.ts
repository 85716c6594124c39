/**
 * The HTTP routes of a process that runs a replica: health checks, metrics, status and the console.
 */
import { archiveReportOf } from '../app/archive/archive-report.js'
import type { ArchiveReport } from '../app/archive/archive-report.js'
import type { Status } from '../app/session/handle.js'
import { Session } from '../app/session/session.js'
import type { ReplicaHandle } from '../app/session/session.js'
import { JSON_TYPE } from './answer.js'
import type { Answer } from './answer.js'
import { Console } from './console/console.js'
import type { ConsoleOptions } from './console/console.js'
import { Directory, hostsLeader } from './directory.js'
import { hasToken } from './guard.js'
import { Metrics } from './metrics.js'
import { health } from './pages.js'
import type { Pages } from './pages.js'
import { notReadyReason, notServingReason } from './readiness.js'
import { visibilityFor } from './visibility.js'

export function replicaPages(
  from: { readonly replica: ReplicaHandle },
  options: ConsoleOptions,
): Pages {
  const { replica } = from
  const directory = new Directory(replica)
  const metrics = new Metrics(replica, directory, from instanceof Session ? from : undefined)
  const console = new Console(from, options, directory)
  const isInstance = replica.status().settled !== undefined
  return {
    open: {
      '/livez': () => health(replica.status().error?.message),
      '/readyz': () => health(notReadyReason(replica)),
      // Only a process that has joined with `discover` serves this path. In other processes it is
      // left to the application.
      ...(isInstance && { '/servingz': () => health(notServingReason(replica)) }),
      '/metrics': (request) => {
        const visibility = hasToken(request, options.token) ? visibilityFor(from) : undefined
        return metrics.answerTo(request, (path) => visibility?.isReadable(path) === true)
      },
    },
    guarded: {
      '/status': async () => {
        const archive = await archiveReportOf(replica)
        const own = replica.status()
        return statusAnswer(hostsLeader(own) ? await directory.status() : own, archive)
      },
    },
    console: (name, request) => console.answerTo(name, request),
    close: () => {
      metrics.close()
      console.close()
    },
  }
}

/** The answer of `/status`. */
export interface StatusReport extends Omit<Status, 'error'> {
  readonly archive: ArchiveReport | undefined
  readonly error: string | undefined
}

function statusAnswer({ error, ...status }: Status, archive: ArchiveReport | undefined): Answer {
  const shown: StatusReport = { ...status, archive, error: error?.message }
  return { status: 200, type: JSON_TYPE, body: `${JSON.stringify(shown, undefined, 2)}\n` }
}
