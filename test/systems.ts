/** Declares tests that need a certain operating system. Other systems list them as skipped. */
import { existsSync } from 'node:fs'
import test from 'ava'
import type { SkipFn } from 'ava'
import { HAS_PROC, IS_WINDOWS } from '../lib/shell/platform/system.js'

type Declare = SkipFn & { readonly serial: SkipFn }

export function where(canRun: boolean): Declare {
  const { skip, serial } = test
  if (canRun) return Object.assign(test.bind(test), { serial })
  return Object.assign(skip.bind(test), { serial: skip })
}

/**
 * True in the imitation of macOS. Unlike on a Mac, `ps` and `lsof` fail there, and the library
 * trusts no pid.
 */
export const IS_PROC_HIDDEN: boolean = HAS_PROC && !existsSync('/proc/self/fd')
export const IS_LINUX: boolean = HAS_PROC && !IS_PROC_HIDDEN

/** For tests that need /proc. */
export const onLinux: Declare = where(IS_LINUX)
/** For tests that need signals, file modes, symbolic links, Unix sockets or a shell. */
export const onUnix: Declare = where(!IS_WINDOWS)
export const onWindows: Declare = where(IS_WINDOWS)

const IS_WINE = IS_WINDOWS && 'WINELOADER' in process.env
/** For tests that link a folder. Windows has junctions for that, but wine lacks them. */
export const withLinks: Declare = where(!IS_WINE)
/** For tests that start tsc or oxlint. These run on Windows and macOS, but in neither imitation. */
export const withCompiler: Declare = where(!IS_PROC_HIDDEN && !IS_WINE)
