/**
 * Converts the error of a replica that could not be opened to a public code and a helpful message.
 */
import { getHeapStatistics } from 'node:v8'
import { isMainThread } from 'node:worker_threads'
import { isError } from '../../core/base/kind.js'
import type { ErrorCode } from '../../core/protocol/error-code.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import { HOST_FAULTS, isOneOf } from '../logging/ignored-errors.js'
import { accessErrorOf } from '../storage/file-access.js'
import { codeOf as systemCodeOf } from '../storage/storage-error.js'

const BY_TRANSPORT_CODE: Readonly<Record<string, ErrorCode>> = {
  BAD_ADDRESS: 'BAD_ARGUMENTS',
  PATH_TOO_LONG: 'BAD_ARGUMENTS',
  NOT_A_SOCKET: 'SLOT_TAKEN',
  ADDRESS_IN_USE: 'SLOT_TAKEN',
  INSECURE_LISTENER: 'INSECURE',
  NO_SHARED_KEYS: 'BAD_ARGUMENTS',
  LISTEN_FAILED: 'BAD_ARGUMENTS',
}

/** Error codes of a module that could not be loaded. */
const NOT_LOADED = new Set(['MODULE_NOT_FOUND', 'ERR_MODULE_NOT_FOUND'])

export interface OpeningFailure {
  readonly code: ErrorCode
  readonly reason: string
}

export function openingFailureOf(error: unknown): OpeningFailure {
  const missing = missingPartOf(error)
  if (missing !== undefined) return { code: 'INSTALLATION', reason: missing }
  if (!isError(error)) return { code: 'REPLICA_FAILED', reason: String(error) }
  if (nameOf(error) === 'ERR_WORKER_OUT_OF_MEMORY')
    return { code: 'REPLICA_FAILED', reason: outOfMemory() }
  // Node's own message says only that the error is unknown.
  if (systemCodeOf(error) === 'EDQUOT')
    return { code: 'STORAGE', reason: `EDQUOT: ${error.message}` }
  const path = 'path' in error && typeof error.path === 'string' ? error.path : undefined
  const refusal = path === undefined ? undefined : accessErrorOf(path, error)
  return { code: codeOf(error), reason: (refusal ?? error).message }
}

/**
 * Returns which module is missing. The causes of the error are searched too, because the storage
 * reports a missing addon as a disk error.
 */
function missingPartOf(error: unknown): string | undefined {
  if (!isError(error)) return undefined
  if (nameOf(error) === 'INSTALLATION') return error.message
  if (!NOT_LOADED.has(nameOf(error))) return missingPartOf(error.cause)
  const [what] = error.message.split('\n')
  return `${what ?? ''} (install it beside vivarium; a bundler must leave vivarium out: mark it as external)`
}

/**
 * Returns the message for a full heap. All threads have the old generation of the main thread,
 * except workers with a limit of their own. The main thread's figure also has its young one.
 */
function outOfMemory(): string {
  const limitMib = Math.round(getHeapStatistics().heap_size_limit / 2 ** 20)
  const limit = isMainThread ? `, whose limit is ${limitMib} MiB` : ''
  return (
    `the replicated state does not fit into the heap of the replica's thread${limit}: ` +
    'start Node with a larger --max-old-space-size (in MiB), as an argument or in NODE_OPTIONS'
  )
}

function codeOf(error: Error): ErrorCode {
  const code = nameOf(error)
  if (isErrorCode(code)) return code
  if (code === 'LISTEN_FAILED' && isOneOf(error.cause, HOST_FAULTS, 'ENOSPC')) return 'STORAGE'
  const known = BY_TRANSPORT_CODE[code]
  if (known !== undefined) return known
  // Codes of the file system (EACCES, ENOSPC, EROFS …).
  return /^E[A-Z]+$/.test(code) ? 'STORAGE' : 'REPLICA_FAILED'
}

function nameOf(error: Error): string {
  return 'code' in error && typeof error.code === 'string' ? error.code : ''
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(ERRNO, code)
}
