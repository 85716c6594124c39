/**
 * The messages on the control socket, one JSON value per line. A primary outlives deployments, so
 * the two sides may be of different releases, and each ignores fields that it does not know.
 */
import type { Socket } from 'node:net'
import type { WorkerHealth } from '../../cluster/supervisor/health.js'

const LINE_UNITS_MAX = 2 ** 24

export type ChangeRequest = { readonly drainMs?: number | undefined } & (
  | { readonly command: 'reload' }
  | { readonly command: 'scale'; readonly workers: number }
)

/** A primary of 0.6.0 answers `workers` with an error, and ignores `drainMs`. */
export type ControlRequest = ChangeRequest | { readonly command: 'workers' }

export interface Listing {
  readonly name: string
  readonly workers: readonly WorkerHealth[]
  /** True until all workers have started. */
  readonly isStarting?: boolean | undefined
  /** Why the next reload is at risk. */
  readonly warning?: string | undefined
}

/** Any number of notes, and then a result, a listing or an error. */
export interface ControlReply {
  readonly note?: string
  readonly result?: {
    readonly workers: number
    readonly program: string
    /** Repeats the notes about work that was cut off, if there are any. */
    readonly cutOff?: readonly string[]
  }
  readonly listing?: Listing
  readonly error?: { readonly code: string; readonly message: string }
}

export function send(socket: Socket, message: ControlRequest | ControlReply): void {
  if (socket.writable) socket.write(`${JSON.stringify(message)}\n`)
}

/** Yields the messages of a socket. Leaving the loop destroys the socket. */
export async function* messagesOf<Message>(socket: Socket): AsyncGenerator<Message> {
  let rest = ''
  for await (const chunk of socket.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (rest + chunk).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > LINE_UNITS_MAX) throw new Error('a message is too long')
    for (const line of lines) yield JSON.parse(line) as Message
  }
}
