/**
 * File system calls with retries, for Windows. There a virus scanner or another reader can briefly
 * keep a file from being renamed or deleted, and the locks of a dead process can outlast it. Other
 * systems get one attempt.
 */
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { setTimeout } from '../time/real-time.js'
import { sleep } from '../time/sleep.js'
import { IS_WINDOWS } from './system.js'

/** How long a call is retried. */
export const BUSY_MS_MAX: number = IS_WINDOWS ? 3000 : 0
const PAUSE_MS = 20
const BUSY_CODES: readonly unknown[] = ['EACCES', 'EBUSY', 'ENOTEMPTY', 'EPERM']

const isBusy = (error: unknown): boolean => BUSY_CODES.includes(codeOf(error))

/** Retries a call while it fails with a transient error. The pauses block the thread. */
export function retryWhileBusy<T>(
  call: () => T,
  isTransient: (error: unknown) => boolean = isBusy,
): T {
  for (let waitedMs = 0; ; waitedMs += PAUSE_MS) {
    try {
      return call()
    } catch (error) {
      if (waitedMs >= BUSY_MS_MAX || !isTransient(error)) throw error
      sleep(PAUSE_MS)
    }
  }
}

export async function retryWhileBusyAsync<T>(call: () => Promise<T>): Promise<T> {
  for (let waitedMs = 0; ; waitedMs += PAUSE_MS) {
    try {
      return await call()
    } catch (error) {
      if (waitedMs >= BUSY_MS_MAX || !isBusy(error)) throw error
      await new Promise((resolve) => void setTimeout(resolve, PAUSE_MS))
    }
  }
}

export function renameSync(from: string, to: string): void {
  retryWhileBusy(() => fs.renameSync(from, to))
}

export function rmSync(path: string, options?: fs.RmOptions): void {
  retryWhileBusy(() => fs.rmSync(path, options))
}

export function openSync(path: string, flags: string, mode?: number): number {
  return retryWhileBusy(() => fs.openSync(path, flags, mode))
}

/**
 * Runs code in which SQLite opens that file. If a scanner has the file at that moment, SQLite
 * fails, or silently opens it only for reading. A second descriptor keeps scanners out meanwhile.
 * On other systems its close would drop the locks.
 */
export function whileOpen<T>(path: string, flags: 'r' | 'r+', open: () => T): T {
  if (!IS_WINDOWS || !fs.existsSync(path)) return open()
  const file = openSync(path, flags)
  try {
    return open()
  } finally {
    fs.closeSync(file)
  }
}

export function copyFileSync(from: string, to: string, mode?: number): void {
  retryWhileBusy(() => fs.copyFileSync(from, to, mode))
}

/** Reads UTF-8, without its byte order mark. */
export function readText(path: string): string {
  // Without an encoding, Node 20 leaks the descriptor if its `fstat` fails.
  return retryWhileBusy(() => fs.readFileSync(path, 'utf8')).replace(/^\uFEFF/, '')
}

export function linkSync(from: string, to: string): void {
  try {
    retryWhileBusy(() => fs.linkSync(from, to))
  } catch (cause) {
    // On Windows, libuv reports EISDIR for a call that the file system does not support.
    if (!IS_WINDOWS || codeOf(cause) !== 'EISDIR') throw cause
    const message = `${dirname(to)} is on a drive without hard links, such as FAT or exFAT. Use a local NTFS drive`
    throw Object.assign(new Error(message, { cause }), { code: 'ENOTSUP' })
  }
}

/** Makes a rename in the directory of `path` durable. */
export function syncDirectory(path: string): void {
  try {
    // Windows flushes only what is open for writing.
    const directory = fs.openSync(dirname(path), IS_WINDOWS ? 'r+' : 'r')
    try {
      fs.fsyncSync(directory)
    } finally {
      fs.closeSync(directory)
    }
  } catch (error) {
    // Windows does not guarantee that a directory can be synced.
    if (!IS_WINDOWS) throw error
  }
}
