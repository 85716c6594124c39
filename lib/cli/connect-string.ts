/** The flag `--connect`, and paths below its chroot. */
import { parseServer, splitChroot } from '../client/link/connect-string.js'
import type { ConnectString } from '../client/link/connect-string.js'
import { usageFailure } from './failure.js'

export const CONNECT_DEFAULT = '127.0.0.1:2181'

/** @throws Failure if a server is not given as `host` or `host:port`. */
export function parseConnectString(text: string): ConnectString {
  const { hosts, chroot } = splitChroot(text)
  const servers = hosts.split(',').map((part) => {
    const server = parseServer(part)
    if (server !== undefined) return server
    throw usageFailure(`'${part.trim()}' in --connect ${text}: expected HOST:PORT`)
  })
  return { servers, chroot }
}

/** Converts a path below the chroot to the server's path. */
export function underChroot(chroot: string, path: string): string {
  if (chroot === '') return path
  return path === '/' ? chroot : chroot + path
}

/** Converts the server's path to one below the chroot. */
export function withoutChroot(chroot: string, path: string): string {
  if (chroot === '' || !path.startsWith(chroot)) return path
  return path.slice(chroot.length) || '/'
}
