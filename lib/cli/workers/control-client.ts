/**
 * `vivarium reload` and `vivarium scale`: send a request to `vivarium start`, and show its answers.
 */
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { connectToPrimaries } from '../../cluster/control-socket.js'
import { codeOf } from '../../core/base/kind.js'
import type { Flags } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { REPLY_TIMEOUT_MS, waitOptionsOf } from '../timeouts.js'
import { messagesOf, send } from './control-messages.js'
import type { ControlReply, ControlRequest } from './control-messages.js'
import { directoryOf, parseWorkerCount } from './flags.js'
import { describeResult } from './progress.js'

const RETRY_MS = 100

export function reload(flags: Flags, output: Output): Promise<ExitCode> {
  return askAll({ command: 'reload' }, flags, output)
}

export function scale(
  flags: Flags,
  [count = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  return askAll({ command: 'scale', workers: parseWorkerCount('scale', count) }, flags, output)
}

async function askAll(request: ControlRequest, flags: Flags, output: Output): Promise<ExitCode> {
  const dir = directoryOf(flags)
  const { timeout } = waitOptionsOf(flags, REPLY_TIMEOUT_MS)
  const sockets = await connect(dir, timeout)
  try {
    if (request.command === 'scale' && sockets.length > 1) {
      const message = `vivarium start runs ${sockets.length} times with the directory ${dir}, and scale cannot choose one. Start that one again with --workers`
      throw new Failure(EXIT.refused, 'FAILED', message)
    }
    for (const socket of sockets) await ask(socket, request, timeout, output)
    return EXIT.ok
  } finally {
    for (const socket of sockets) socket.destroy()
  }
}

/** A primary creates its socket when all workers are ready, so the first ones may serve already. */
async function connect(dir: string, timeoutMs: number): Promise<Socket[]> {
  const deadline = performance.now() + timeoutMs
  try {
    do {
      const sockets = await connectToPrimaries(dir)
      if (sockets.length > 0) return sockets
      await delay(RETRY_MS)
    } while (performance.now() < deadline)
  } catch (error) {
    if (codeOf(error) === 'EACCES') {
      const message = `this user may not control the workers of ${dir}: run the command as the service's user, or as root`
      throw new Failure(EXIT.refused, 'EACCES', message, error)
    }
    if (codeOf(error) !== 'ENOENT') throw error
  }
  throw unreachable(
    `vivarium start does not run with the directory ${dir}, or its workers have not started yet. --dir names another data directory`,
  )
}

async function ask(
  socket: Socket,
  request: ControlRequest,
  timeoutMs: number,
  output: Output,
): Promise<void> {
  const silent = `vivarium start has not answered within ${timeoutMs} ms. If it is suspended, it will still carry out the command`
  socket.setTimeout(timeoutMs, () => socket.destroy(unreachable(silent)))
  send(socket, request)
  for await (const { note, result, error } of messagesOf<ControlReply>(socket)) {
    socket.setTimeout(0)
    if (note !== undefined) output.note(note)
    if (error !== undefined) throw new Failure(EXIT.refused, error.code, error.message)
    if (result !== undefined)
      return output.result(result, () => `${describeResult(request, result)}\n`)
  }
  throw unreachable('vivarium start has exited before the command had finished')
}

function unreachable(message: string): Failure {
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
}
