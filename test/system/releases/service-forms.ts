/** The forms of data directories in `stored/<version>/service/`, and how their files are packed. */
import { mkdirSync, readFileSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join as pathOf } from 'node:path'
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'
import type { JoinOptions } from '../../../lib/index.js'
import { freePorts } from '../../support.js'

/** `only-voter` has all kinds of data, `open` has those of `open`, and the others have a sample. */
export type Form = 'only-voter' | 'shared' | 'resized' | 'listed' | 'instance' | 'open'

const sessionTimeout = 5000
const secret = 'the secret of the stored files'

/** Whether `version` is `first` or a later release. */
export function isSince(version: string, first: string): boolean {
  if (version.endsWith('-early')) return false
  return version.localeCompare(first, 'en', { numeric: true }) >= 0
}

/** Returns the options of each `join` that the form needs. Addresses differ at each call. */
export async function optionsOf(form: Form, dir: string): Promise<JoinOptions[]> {
  if (form === 'shared') return [{ dir, sessionTimeout, size: 3 }]
  if (form === 'instance') {
    const listen = `127.0.0.1:${await freePorts(1)}`
    return [{ dir, sessionTimeout, secret, listen, discover: () => [listen], founders: 1 }]
  }
  if (form !== 'listed') return [{ dir, sessionTimeout }]
  const [ids, port] = [[1, 2, 3], await freePorts(3)]
  const peers = Object.fromEntries(ids.map((id) => [id, `tcp://127.0.0.1:${port + id - 1}`]))
  const common = { sessionTimeout, secret, peers }
  return ids.map((id) => ({ ...common, dir: pathOf(dir, `${id}`), id, listen: peers[id]! }))
}

/** Copies the regular files of a folder, and compresses each into `<name>.br`. */
export function pack(from: string, to: string): void {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 6, [constants.BROTLI_PARAM_LGWIN]: 24 }
  for (const name of filesIn(from)) {
    const bytes = brotliCompressSync(readFileSync(pathOf(from, name)), { params })
    write(pathOf(to, `${name}.br`), bytes)
  }
}

/** Restores the files that `pack` has read, byte for byte. */
export function unpack(from: string, to: string): void {
  for (const name of filesIn(from)) {
    const bytes = brotliDecompressSync(readFileSync(pathOf(from, name)))
    write(pathOf(to, name.slice(0, -'.br'.length)), bytes)
  }
}

function filesIn(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return names.filter((name) => statSync(pathOf(folder, name)).isFile())
}

function write(file: string, bytes: Buffer): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
  writeFileSync(file, bytes, { mode: 0o600 })
}
