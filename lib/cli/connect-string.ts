/**
 * Parses `--connect HOST:PORT,…[/PATH]`, and translates paths for its chroot: the optional `/PATH`,
 * to which the user's paths are relative.
 */
import { parseConnectString } from '../client/link/connect-string.js'
import type { ConnectString } from '../client/link/connect-string.js'
import { reasonOf } from '../core/base/kind.js'
import { flagValue } from './command.js'
import type { Flags } from './command.js'
import { usageFailure } from './failure.js'

/** @throws Failure (usage) that names the wrong part. */
export function connectStringOf(flags: Flags): ConnectString {
  try {
    return parseConnectString(flagValue(flags, 'connect') ?? '')
  } catch (error) {
    throw usageFailure(`--connect: ${reasonOf(error)}`)
  }
}

/**
 * Returns the flags with the chroot removed from `--connect`, for a command that needs znodes
 * outside the chroot.
 */
export function flagsWithoutChroot(flags: Flags): Flags {
  if (flags['connect'] === undefined) return flags
  const names = connectStringOf(flags).servers.map(({ name }) => name)
  return { ...flags, connect: names.join() }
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
