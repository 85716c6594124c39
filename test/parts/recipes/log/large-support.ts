/** The steps that the tests of large values share. */
import { createHash } from 'node:crypto'
import type { Session } from '../../../../lib/index.js'
import { namesIn } from '../support.js'

export const MIB: number = 2 ** 20

/** A text of that many bytes, in which no two chunks are alike. */
export function textOf(bytes: number, seed = ''): string {
  const count = Math.ceil(bytes / 1000)
  const lines = Array.from({ length: count }, (_, at) => `${seed}${at}`.padEnd(1000, '.'))
  return lines.join('').slice(0, bytes)
}

/** Keeps megabytes out of the report of a failed assertion. */
export function digestOf(value: unknown): string | undefined {
  if (value === undefined) return undefined
  const data =
    value instanceof Uint8Array || typeof value === 'string' ? value : JSON.stringify(value)
  return createHash('sha1').update(data).digest('hex')
}

/** Returns the names of the chunks, records and leases of the store or the queue at that path. */
export function largeZnodesIn(zk: Session, path: string): string[] {
  return [...namesIn(zk, path), ...namesIn(zk, `${path}/log`)].filter((name) =>
    /-upload|\.\d+$/.test(name),
  )
}

export function isUploading(zk: Session, path: string): boolean {
  const names = largeZnodesIn(zk, path)
  return names.length > 2 && names.some((name) => name.includes('-uploading-'))
}
