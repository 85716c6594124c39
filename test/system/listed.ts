/** The second form of `join`: members with fixed ids and addresses. */
import { join } from 'node:path'
import type { JoinOptions } from '../../lib/app/join/join-options.js'
import { HAS_UNIX_SOCKETS } from '../../lib/shell/platform/system.js'
import { freePorts } from '../support.js'

/** Over TCP, members need a secret. */
export const SECRET: string | undefined = HAS_UNIX_SOCKETS ? undefined : 'a secret of the test'

const FIRST_PORT = HAS_UNIX_SOCKETS ? 0 : await freePorts(100)
const ports = new Map<string, number>()

/**
 * A Unix socket in that directory. On Windows it is a TCP port, which only this process can look
 * up.
 */
export function addressIn(dir: string, id: number): string {
  const path = join(dir, `${id}.sock`)
  if (HAS_UNIX_SOCKETS) return `unix:${path}`
  if (!ports.has(path)) ports.set(path, FIRST_PORT + ports.size)
  return `tcp://127.0.0.1:${ports.get(path)}`
}

/** The options of one of three members with fixed ids, each with a directory of its own. */
export function listed(dir: string, id: number): JoinOptions {
  const address = (member: number): string => addressIn(dir, member)
  const peers = { 1: address(1), 2: address(2), 3: address(3) }
  return { dir: join(dir, String(id)), id, listen: address(id), peers, secret: SECRET }
}
