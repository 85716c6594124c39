/**
 * Loads code on first use. Node 20 remembers for the life of the process that it could not read a
 * module or a package.json. So it is not asked to read them while descriptors are lacking.
 */
import type * as Fs from 'node:fs'
import { createRequire } from 'node:module'
import type * as Os from 'node:os'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { HOST_FAULTS, UNREADABLE, ignore, isOneOf } from '../logging/ignored-errors.js'

/**
 * Returns a function that calls `load`, which must be written as `() => import('…')`.
 *
 * @param fileCount The number of files that Node may read at once. The build adds this argument.
 */
export function lazyModule<M>(load: () => Promise<M>, fileCount = 1): () => Promise<M> {
  let loaded: M | undefined
  return async () => {
    if (loaded !== undefined) return loaded
    checkDescriptors(fileCount)
    return (loaded = await load().catch((error: unknown) => loadAgain(load, error)))
  }
}

/** A Node that remembers a failure rejects with the same object again. */
async function loadAgain<M>(load: () => Promise<M>, cause: unknown): Promise<M> {
  // Node 20 takes a package.json that it cannot read for a missing one.
  if (!isOneOf(cause, HOST_FAULTS, 'ERR_MODULE_NOT_FOUND')) throw cause
  try {
    return await load()
  } catch (error) {
    if (error !== cause) throw error
    const message = `vivarium could not load its code (${reasonOf(cause)}), and Node does not try again. Restart the process`
    throw new ZooKeeperError('INSTALLATION', message, { cause })
  }
}

/**
 * Call it before the first `require` of a package, which reads one file at a time.
 *
 * @throws Error EMFILE or ENFILE if the process cannot open so many files now.
 */
export function checkDescriptors(count = 1): void {
  // Deno would ask for a permission.
  if (process.versions['deno'] !== undefined) return
  // An `import` of these modules would slow down the start of each program.
  const require = createRequire('/any.js')
  const { closeSync, openSync } = require('node:fs') as typeof Fs
  const { devNull } = require('node:os') as typeof Os
  const opened: number[] = []
  try {
    while (opened.length < count) opened.push(openSync(devNull, 'r'))
  } catch (cause) {
    if (!isOneOf(cause, 'EMFILE', 'ENFILE')) return ignore(cause, 'open a file', UNREADABLE)
    const code = codeOf(cause)
    const message = `${code}: too many open files to load the code of vivarium (free descriptors: ${opened.length}, needed: ${count}). Repeat the call later, or raise the limit (ulimit -n)`
    throw Object.assign(new Error(message, { cause }), { code })
  } finally {
    for (const descriptor of opened) closeSync(descriptor)
  }
}
