/**
 * The messages on the control socket, one JSON value per line. A primary outlives deployments, so
 * the two sides may be of different releases. Each message has the protocol versions of its sender.
 * If the sides share one, each ignores fields that it does not know.
 */
import type { Socket } from 'node:net'
import type { ChangeOptions } from '../../cluster/supervisor/change.js'
import type { WorkerHealth } from '../../cluster/supervisor/health.js'
import { PROTOCOL_RANGE } from '../../core/protocol/upgrade.js'
import type { ProtocolRange } from '../../core/protocol/upgrade.js'

const LINE_UNITS_MAX = 2 ** 24

export type ChangeRequest = Pick<ChangeOptions, 'drainMs' | 'readyMs'> &
  (
    | {
        readonly command: 'reload'
        readonly force?: boolean
        /** The working directory of the command, which may show the release that it means. */
        readonly folder?: string
      }
    | { readonly command: 'scale'; readonly workers: number }
  )

export type ControlRequest = ChangeRequest | { readonly command: 'workers' }

export interface Listing {
  readonly name: string
  readonly workers: readonly WorkerHealth[]
  /** True until all workers have started. */
  readonly isStarting: boolean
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

export type Received<Message> = Message & { readonly protocol?: ProtocolRange }

export function send(socket: Socket, message: ControlRequest | ControlReply): void {
  if (socket.writable) socket.write(`${JSON.stringify({ ...message, protocol: PROTOCOL_RANGE })}\n`)
}

/** Yields the messages of a socket. Leaving the loop destroys the socket. */
export async function* messagesOf<Message>(socket: Socket): AsyncGenerator<Received<Message>> {
  let rest = ''
  for await (const chunk of socket.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (rest + chunk).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > LINE_UNITS_MAX) throw new Error('a message is too long')
    for (const line of lines) yield JSON.parse(line) as Received<Message>
  }
}
