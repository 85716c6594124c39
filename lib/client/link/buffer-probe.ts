/**
 * Finds out whether the servers take a request of some size. Apache ZooKeeper does not tell its jute.maxbuffer: it closes the
 * connection of a larger request. So the probe has a session of its own.
 */
import { Link } from './link.js'
import type { LinkOptions } from './link.js'

const CLOSE_MS = 2000

/** Asks one server, because ZooKeeper demands the same buffer of all. Resolves with false also if none can be reached. */
export function probeBuffer(options: LinkOptions, bytes: number): Promise<boolean> {
  return new Promise((resolve) => {
    let failures = 0
    const end = (isTaken: boolean): void => {
      void link.close(CLOSE_MS)
      resolve(isTaken)
    }
    const request = { kind: 'exists', path: '/'.padEnd(bytes, 'x'), watch: false } as const
    const link: Link = new Link(
      { ...options, requestBytesMax: Infinity },
      {
        onConnected: () => void link.send(request, (reply) => reply && end(true)),
        onDisconnected: () => end(false),
        onUnreachable: () => void (++failures >= options.servers.length && end(false)),
        onEnd: () => end(false),
        onEvent: () => undefined,
      },
    )
  })
}
