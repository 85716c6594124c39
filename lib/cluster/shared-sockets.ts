/**
 * Keeps the files of the Unix sockets on which the workers listen.
 *
 * The primary of node:cluster binds a path once, for the first worker. Most programs delete the
 * file before `listen`, so each later worker would cut the service off. A second hard link keeps
 * the socket, so that its name can be put back, with its mode and owner.
 */
import { existsSync, lstatSync } from 'node:fs'
import type { Stats } from 'node:fs'
import { ignore, ignoring } from '../app/api/ignored-errors.js'
import { warnOnce } from '../app/api/warning.js'
import { reasonOf } from '../core/base/kind.js'
import { linkSync, rmSync } from '../shell/platform/files.js'
import { clearInterval, setInterval } from '../shell/time/real-time.js'
import { clearSocketPath } from '../shell/transport/socket-file.js'
import { hiddenLinkOf } from './release-links.js'

const CHECK_MS = 100

/** By path. Like node:cluster's own table, it is one for the process. */
const held = new Map<string, HeldSocket>()
let queue: Promise<unknown> = Promise.resolve()

class HeldSocket {
  readonly #path: string
  readonly #link: string
  readonly #own: Stats
  readonly #timer = setInterval(() => this.restore(), CHECK_MS).unref()

  constructor(path: string, own: Stats) {
    this.#path = path
    this.#link = hiddenLinkOf(path)
    this.#own = own
    try {
      rmSync(this.#link, { force: true })
      linkSync(path, this.#link)
    } catch (error) {
      warnOnce(
        `the socket ${path} cannot be put back if a worker deletes it, so the program must not do that: ${reasonOf(error)}`,
      )
    }
  }

  /** Returns false if the path does not lead to the socket. Another file is never replaced. */
  restore(): boolean {
    try {
      if (!existsSync(this.#path) && this.#isAt(this.#link)) linkSync(this.#link, this.#path)
    } catch (error) {
      ignore(error, 'put a socket back', 'EEXIST', 'ENOENT')
    }
    return this.#isAt(this.#path)
  }

  /** Node deletes the socket's own name. */
  release(): void {
    clearInterval(this.#timer)
    try {
      if (this.#isAt(this.#link)) rmSync(this.#link)
    } catch (error) {
      ignore(error, 'delete the link to a socket', 'ENOENT')
    }
  }

  #isAt(path: string): boolean {
    const found = statOf(path)
    return found?.ino === this.#own.ino && found.dev === this.#own.dev
  }
}

/**
 * Calls `listen`, which passes a worker's request on to node:cluster. Before that, it puts a
 * deleted file back, or deletes one that a killed process has left.
 */
export function listenAtSocket(path: string, listen: () => void): void {
  queue = queue.then(async () => {
    held.get(path)?.restore()
    // The worker gets Node's own error if the path is in use.
    if (!held.has(path)) await clearSocketPath(path).catch(ignoring('clear the path of a socket'))
    const wasFree = statOf(path) === undefined
    listen()
    // Node binds at once, so no worker has learned of the socket yet.
    const bound = wasFree && !held.has(path) ? statOf(path) : undefined
    if (bound?.isSocket() === true) held.set(path, new HeldSocket(path, bound))
  })
}

/** Call it when the last worker has closed the socket. */
export function releaseSocket(path: string): void {
  held.get(path)?.release()
  held.delete(path)
}

/** False if a client that connects to the path would not reach the workers. */
export function isSocketReachable(path: string): boolean {
  return held.get(path)?.restore() === true
}

export function heldSocketPaths(): string[] {
  return [...held.keys()]
}

function statOf(path: string): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false })
  } catch (error) {
    ignore(error, 'look at a socket', 'EACCES', 'ENOTDIR')
    return undefined
  }
}
