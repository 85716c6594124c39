/** The errors for files of ZooKeeper that cannot be used. */
import { JuteError } from '../../shell/jute/jute-error.js'
import type { Long } from '../../shell/jute/long.js'
import { hexOfLong } from '../../shell/jute/long.js'
import { StorageError, storageErrorOf } from '../../shell/storage/storage-error.js'

export function damaged(path: string, reason: string): StorageError {
  return new StorageError('DAMAGED', `${path} is damaged: ${reason}`)
}

/** Converts an error from reading or decoding a file to a `StorageError` that names the file. */
export function errorOfFile(path: string, error: unknown): StorageError {
  if (!(error instanceof JuteError)) return storageErrorOf(path, error)
  return damaged(path, error.message.replace('the frame', 'it'))
}

/** The error for a field that no ZooKeeper writes. */
export function badValue(message: string): JuteError {
  return new JuteError('BAD_VALUE', message)
}

/** @throws JuteError if the zxid or time is beyond 2⁵³. */
export function safeNumber(name: string, value: Long): number {
  if (typeof value === 'number') return value
  throw badValue(`the ${name} ${hexText(value)} is too great: it must have at most 53 bits`)
}

export function hexText(value: Long): string {
  return `0x${hexOfLong(value)}`
}
