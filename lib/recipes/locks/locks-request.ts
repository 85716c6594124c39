/** Converts and checks the arguments of `Locks.request`, with the errors of the Web Locks standard. */
import { badArguments, checkOptions, checkSignal, describe } from '../../app/api/arguments.js'

/** UTF-16 code units of a name. Each takes up to six bytes of a path. */
const NAME_UNITS_MAX = 512

export type LockMode = 'exclusive' | 'shared'

export interface LockRequestOptions {
  /** Default: 'exclusive'. */
  readonly mode?: LockMode | undefined
  /** If the request would have to wait, the function is called with `null`. */
  readonly ifAvailable?: boolean | undefined
  /** Aborts the wait. Has no effect once the function runs. Cannot be combined with `ifAvailable`. */
  readonly signal?: AbortSignal | undefined
  /** `true` is refused, because the holder would not know at once that it has lost the lock. */
  readonly steal?: false | undefined
}

export interface LockRequest {
  readonly name: string
  readonly mode: LockMode
  readonly ifAvailable: boolean
  readonly signal: AbortSignal | undefined
  readonly run: (lock: unknown) => unknown
}

/** @throws TypeError (`BAD_ARGUMENTS`), a DOMException `NotSupportedError`, or the reason of an aborted signal. */
export function toRequest(given: unknown, rest: readonly unknown[]): LockRequest {
  if (typeof given === 'symbol') throw badArguments('the name of a lock must not be a symbol')
  const name = String(given)
  const [options, run] = rest.length > 1 ? rest : [undefined, rest[0]]
  if (typeof run !== 'function')
    throw badArguments(`the last argument of 'request' must be a function, not ${describe(run)}`)
  checkOptions(options ?? undefined, ['mode', 'ifAvailable', 'signal', 'steal'])
  const fields: { readonly [Name in keyof LockRequestOptions]?: unknown } = options ?? {}
  const { mode = 'exclusive', ifAvailable, signal, steal } = fields
  if (mode !== 'exclusive' && mode !== 'shared')
    throw badArguments(`option 'mode' must be 'exclusive' or 'shared', not ${describe(mode)}`)
  checkSignal(signal)
  if (name.length > NAME_UNITS_MAX) {
    const limit = `at most ${NAME_UNITS_MAX} UTF-16 code units`
    throw badArguments(`the name of a lock may have ${limit}, not ${name.length}`)
  }
  if (name.startsWith('-'))
    throw unsupported(`the standard reserves names that begin with '-', such as ${describe(name)}`)
  if (steal) throw unsupported("option 'steal' is refused: two processes would hold the lock")
  if (ifAvailable && signal !== undefined)
    throw unsupported("the options 'ifAvailable' and 'signal' cannot be combined")
  return { name, mode, ifAvailable: Boolean(ifAvailable), signal, run: run as LockRequest['run'] }
}

function unsupported(message: string): DOMException {
  return new DOMException(message, 'NotSupportedError')
}
