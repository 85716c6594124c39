/** Parses the arguments of `start`, `reload`, `scale` and `workers`. */
import { resolve } from 'node:path'
import { MEMORY_BYTES_MIN, WORKERS_MAX } from '../../cluster/options.js'
import { DEFAULT_DIR } from '../../open/open-options.js'
import { Variables } from '../../open/variables.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { usageFailure } from '../failure.js'
import { parseDuration } from '../times.js'

/** Returns the absolute path of `--dir`, or else of the directory that `open` would use. */
export function directoryOf(flags: Flags): string {
  const given = flagValue(flags, 'dir')
  if (given === '') throw usageFailure('--dir is empty: expected a directory')
  return resolve(given ?? new Variables(process.env).dir() ?? DEFAULT_DIR)
}

export function nameOf(flags: Flags): string | undefined {
  const name = flagValue(flags, 'name')?.trim()
  if (name === '') throw usageFailure('--name is empty: expected the name of a program')
  return name
}

export function durationOf(flags: Flags, name: string, minMs: number): number | undefined {
  const text = flagValue(flags, name)
  return text === undefined ? undefined : parseDuration(`--${name}`, text, minMs)
}

/** Like `durationOf`, but also accepts `never`. */
export function limitOf(flags: Flags, name: string, minMs: number): number | undefined {
  const isOff = flagValue(flags, name)?.trim().toLowerCase() === 'never'
  return isOff ? Infinity : durationOf(flags, name, minMs)
}

export function parseWorkerCount(name: string, text: string): number {
  const count = Number(/^\s*(\d+)\s*$/.exec(text)?.[1])
  if (count >= 1 && count <= WORKERS_MAX) return count
  throw usageFailure(`${name} ${text}: expected a number of workers from 1 to ${WORKERS_MAX}`)
}

/** Parses a size such as `500M`, `500 MB` or `1.5GiB`. As in pm2 and Docker, K means 1024. */
export function parseMemory(name: string, text: string): number {
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?)\s*(?:([kmg])i?)?b?$/i.exec(text.trim()) ?? []
  const bytes = Math.round(Number(number) * 1024 ** ['', 'k', 'm', 'g'].indexOf(unit.toLowerCase()))
  if (bytes >= MEMORY_BYTES_MIN) return bytes
  throw usageFailure(`${name} ${text}: expected a size of at least 16M, as in 500M or 1.5G`)
}
