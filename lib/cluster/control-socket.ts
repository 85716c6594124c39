/**
 * The socket in the data directory through which `vivarium reload` and `vivarium scale` reach a
 * running `vivarium start`. Its mode admits only those who may write to the directory. Several
 * programs may share a directory, so each primary takes the first free name `startN.ctl`.
 */
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { createServer } from 'node:net'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { codeOf } from '../core/base/kind.js'
import { makeDirectory } from '../shell/directory/data-directory.js'
import { SharedDirectory } from '../shell/directory/shared-directory.js'
import { HOST_FAULTS, ignoring } from '../app/api/ignored-errors.js'
import {
  connectErrorOf,
  connectTo,
  newEndpoint,
  showsNoListener,
} from '../shell/platform/sockets.js'
import { groupOf } from '../shell/storage/file-access.js'
import {
  clearSocketPath,
  removeTemporary,
  SocketFile,
  temporaryName,
} from '../shell/transport/socket-file.js'

const NAME = /^start\d+\.ctl$/

export interface ControlSocket {
  /** True if the socket's file was deleted, while the directory exists. */
  isMissing(): boolean
  close(): void
}

/** Creates the directory if it is missing. The socket does not keep the process running. */
export async function listenForControl(
  dir: string,
  onConnection: (socket: Socket) => void,
): Promise<ControlSocket> {
  const directory = new SharedDirectory(makeDirectory(dir))
  const server = createServer().unref()
  let temporary: string | undefined
  try {
    temporary = temporaryName(join(directory.shortName, 'start'))
    const endpoint = newEndpoint(temporary)
    server.on('connection', (socket) => endpoint.onAccepted(socket, () => onConnection(socket)))
    await once(server.listen(endpoint.name), 'listening')
    // Without a listener, a failed accept would end the primary.
    server.on('error', ignoring('accept a connection', HOST_FAULTS))
    const { path, file } = await takeName(temporary, directory.shortName)
    return {
      isMissing: () => !existsSync(path) && existsSync(dir),
      close() {
        file.release()
        endpoint.close()
        server.close()
        directory.close()
      },
    }
  } catch (error) {
    // The temporary name is valid only while the directory is open.
    server.close(() => directory.close())
    throw error
  } finally {
    if (temporary !== undefined) removeTemporary(temporary)
  }
}

async function takeName(
  temporary: string,
  dir: string,
): Promise<{ readonly path: string; readonly file: SocketFile }> {
  // A process can give a file only to one of its own groups, unless it is root.
  const group = groupOf(dir)
  const isOwn = process.geteuid?.() === 0 || process.getgroups?.().some((id) => id === group)
  for (let number = 1; ; number += 1) {
    const path = join(dir, `start${number}.ctl`)
    try {
      await clearSocketPath(path)
      return { path, file: new SocketFile(temporary, path, isOwn === true ? group : undefined) }
    } catch (error) {
      if (codeOf(error) !== 'SLOT_TAKEN') throw error
    }
  }
}

/**
 * Connects to each primary of a directory. The files of killed primaries are skipped.
 *
 * @throws An error with the system's code, such as EACCES or ENOENT.
 */
export async function connectToPrimaries(dir: string): Promise<Socket[]> {
  const names = readdirSync(dir).filter((name) => NAME.test(name))
  const directory = new SharedDirectory(dir)
  const sockets = names.sort().map((name) => connectTo(join(directory.shortName, name)))
  const codes = await Promise.all(sockets.map(connectErrorOf))
  directory.close()
  const code = codes.find((each) => each !== undefined && !showsNoListener(each))
  if (code === undefined) return sockets.filter((_, index) => codes[index] === undefined)
  for (const socket of sockets) socket.destroy()
  throw Object.assign(new Error(`${code}: cannot connect to a socket in ${dir}`), { code })
}
