/** The side of `vivarium start` that carries out the requests of the other commands. */
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { ignoring } from '../../app/api/ignored-errors.js'
import { settlesWithin } from '../../app/shutdown/phases.js'
import { listenForControl } from '../../cluster/control-socket.js'
import type { ControlSocket } from '../../cluster/control-socket.js'
import type { Workers, WorkerStatus } from '../../cluster/index.js'
import { realPathOf } from '../../cluster/release-links.js'
import { FailedStops } from '../../cluster/supervisor/change.js'
import { reasonOf } from '../../core/base/kind.js'
import { releaseErrorOf } from '../../core/protocol/upgrade.js'
import type { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import type { Output } from '../output.js'
import { messagesOf, send } from './control-messages.js'
import type { ChangeRequest, ControlRequest, Listing } from './control-messages.js'
import { cleanUpDisk } from './disk-cleanup.js'
import { describeResult, progressListener, showWaits } from './progress.js'

const CHECK_MS = 1000
const START_CHECK_MS = 50

export interface Service {
  readonly workers: Workers
  readonly name: string
  readonly exec: string
  /** Returns the directory for the socket, which may be unknown or change during the start. */
  readonly dir: () => string | undefined
  /** Resolves when all workers have started, or the start has failed. */
  readonly startEnded: Promise<unknown>
  readonly readyMs: number
  /** Called once the workers have started, and the socket is in its place or has failed. */
  readonly onServing: () => void
}

/**
 * Answers requests until the signal is aborted. Replicas put a deleted directory back, so the
 * socket comes back too. Without a socket, as on a read-only file system, the workers still run.
 */
export async function serveControl(
  service: Service,
  output: Output,
  signal: AbortSignal,
): Promise<void> {
  const onConnection = (socket: Socket): void => void answer(socket.unref(), service, output)
  const { supervisor } = service.workers
  /** The directory whose failure has been reported. */
  let noted: string | undefined
  while (!signal.aborted) {
    const dir = service.dir()
    let control: ControlSocket | undefined
    try {
      if (dir !== undefined) control = await listenForControl(dir, onConnection)
      noted = undefined
    } catch (error) {
      if (!supervisor.isStarting && noted !== dir) {
        noted = dir
        output.note(`reload and scale cannot reach this process: ${reasonOf(error)}`)
      }
    }
    // Without a socket, each check makes a new attempt.
    do {
      if (!supervisor.isStarting && service.dir() === dir) service.onServing()
      const ms = supervisor.isStarting ? START_CHECK_MS : CHECK_MS
      await delay(ms, undefined, { signal }).catch(ignoring('wait for a change', 'ABORT_ERR'))
    } while (!signal.aborted && service.dir() === dir && control?.isMissing() === false)
    control?.close()
  }
}

async function answer(socket: Socket, service: Service, output: Output): Promise<void> {
  try {
    for await (const request of messagesOf<ControlRequest>(socket)) {
      const refusal = releaseErrorOf('this command', request.protocol)
      if (refusal !== undefined) refuse(request, socket, refusal)
      else if (request.command !== 'workers') await carryOut(request, socket, service, output)
      else send(socket, { listing: listingOf(service) })
    }
  } catch (error) {
    output.note(`the connection of a reload or scale has ended: ${reasonOf(error)}`)
  }
}

function refuse(request: ControlRequest, socket: Socket, { code, message }: ZooKeeperError): void {
  // A command that expects a listing may show only the notes.
  if (request.command === 'workers') send(socket, { note: message })
  send(socket, { error: { code, message } })
}

function listingOf({ name, workers: { supervisor } }: Service): Listing {
  const { isStarting } = supervisor
  return { name, workers: supervisor.health(), isStarting }
}

/** A change needs to know the data and the ports of the first processes. */
async function awaitStart(service: Service, tell: (note: string) => void): Promise<void> {
  const { name, workers, startEnded, readyMs } = service
  const { supervisor } = workers
  if (!supervisor.isStarting) return
  tell(`waits for ${name} to start`)
  await settlesWithin(readyMs, startEnded)
  if (!supervisor.isStarting) return
  const cause = supervisor.isClosing
    ? 'has not started: see the log of vivarium start'
    : `has not started within ${readyMs} ms, and is left as it is. It waits for ${supervisor.awaited(0).join(', ')}`
  throw new Failure(EXIT.refused, 'FAILED', `${name} ${cause}`)
}

async function carryOut(
  request: ChangeRequest,
  socket: Socket,
  service: Service,
  output: Output,
): Promise<void> {
  const { command } = request
  const { workers, exec } = service
  const { supervisor } = workers
  const since = Date.now()
  const tell = (note: string): void => send(socket, { note })
  const showProgress = progressListener(() => workers.status(), tell)
  const before = new Set(workers.status().map(({ pid }) => pid))
  let hasLaunched = false
  const onWorker = (status: WorkerStatus): void => {
    hasLaunched ||= status.pid !== undefined && !before.has(status.pid)
    showProgress(status)
  }
  const program = realPathOf(exec)
  const cutOff: string[] = []
  workers.on('worker', onWorker)
  const stops = [
    showWaits(supervisor, tell),
    supervisor.onNotice(({ kind, text }) => {
      tell(text)
      if (kind === 'cutOff') cutOff.push(text)
    }),
  ]
  try {
    await awaitStart({ ...service, readyMs: request.readyMs ?? service.readyMs }, tell)
    if (command === 'reload') {
      tell(`deploying ${program}`)
      await workers.reload(request, request.folder)
    } else if (command === 'scale') {
      tell(`scaling to ${request.workers}`)
      await workers.scale(request.workers, {
        drainTimeout: request.drainMs,
        readyTimeout: request.readyMs,
      })
    } else throw usageFailure('the running vivarium start does not know this command')
    // The next scaling may have begun already.
    const count = command === 'scale' ? request.workers : workers.status().at(-1)?.number
    const result = { workers: count ?? 0, program }
    output.note(describeResult(request, result))
    send(socket, { result: cutOff.length > 0 ? { ...result, cutOff } : result })
  } catch (error) {
    const { code, message } = failureOf(error)
    output.note(`the ${command} has failed: ${message.replace(/:?\n.*/s, '')}`)
    // After a stop that has not ended well, the change itself is complete.
    const isBroken = hasLaunched && !supervisor.isClosing && !(error instanceof FailedStops)
    if (command === 'reload' && isBroken)
      tell(
        'the reload has stopped, and the log of vivarium start has the new process’s output. Repair or roll back the files and reload again, because a worker that crashes is restarted from them',
      )
    const directory = supervisor.data.find(({ isDirectory }) => isDirectory)?.place
    // The process of a later change may be using that database.
    if (isBroken && !supervisor.isChanging && directory !== undefined) {
      await cleanUpDisk(directory, since, exec).catch((reason: unknown) =>
        output.note(`the database of a failed process stays for the next one: ${reasonOf(reason)}`),
      )
    }
    send(socket, { error: { code, message } })
  } finally {
    workers.off('worker', onWorker)
    for (const stop of stops) stop()
  }
}
