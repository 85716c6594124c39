/**
 * Converts the outcomes in the replicated state into the results and errors of the session's
 * methods.
 */
import { InvariantError } from '../../core/base/assert.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import { refusalOf } from '../../core/protocol/change-refusal.js'
import type { ChangeRefusal } from '../../core/protocol/change-refusal.js'
import type { ErrorCode, TxnErrorCode } from '../../core/protocol/error-code.js'
import { parentOf } from '../../core/protocol/path.js'
import type {
  Operation,
  OperationResult,
  Outcome,
  OutcomeResult,
  RequestBody,
} from '../../core/protocol/request.js'
import type { AnySessionId, Stat } from '../../core/protocol/stat.js'
import { refusingLimitOf } from '../../core/protocol/state-refusal.js'
import { addressRefusalOf } from '../../core/protocol/voter-list.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { EXPIRED } from './refusal.js'
import { stateFullReason } from './state-limit.js'

type Failure = Extract<Outcome, { readonly kind: 'error' }>

/** The error messages for a refused write, by code. */
export const MEANING: Record<TxnErrorCode, string> = {
  NO_NODE: 'no such znode',
  NO_AUTH: 'no permission',
  INVALID_ACL: 'the ACL is empty, or has an unknown scheme or an invalid id',
  BAD_VERSION: 'the znode has another version',
  NO_CHILDREN_FOR_EPHEMERALS: 'the parent is an ephemeral',
  NODE_EXISTS: 'the znode exists',
  NOT_EMPTY: 'the znode has children',
  BAD_ARGUMENTS: 'the root and the system’s own znodes cannot be deleted',
  SESSION_EXPIRED: EXPIRED.message,
  QUOTA_EXCEEDED:
    'over the hard limit of a quota, the limit on the state, or the size limit for the ephemerals of one session',
  RUNTIME_INCONSISTENCY: 'another operation of the multi failed',
}

/** The error messages for a refused `reconfigure`, by code. */
export const REFUSALS: Record<Exclude<ChangeRefusal, 'NO_AUTH'>, string> = {
  BAD_ARGUMENTS: 'the last voter cannot be removed',
  BAD_VERSION: 'the voters have changed meanwhile',
  NEW_CONFIG_NO_QUORUM:
    'the new member (with that id and address) and a majority of the new voters must be connected and in sync',
  RECONFIG_DISABLED:
    'only `size` can be changed in a shared directory, or a connected member runs a release without reconfiguration',
  RECONFIG_IN_PROGRESS: 'another change of the voters is not decided yet',
}

function meaningOf(
  request: Operation | RequestBody | undefined,
  failure: Failure,
  toClientPath: (path: string) => string,
  stateBytes: number,
): string {
  const { code } = failure
  const limitBytes = refusingLimitOf(failure)
  if (limitBytes !== undefined) return stateFullReason(stateBytes, limitBytes)
  if (request?.kind !== 'create' || code !== 'NO_NODE') return MEANING[code]
  const { path, sequential } = request
  const parent = parentOf(sequential ? `${path}0` : path)
  if (parent !== '/' && !sequential && toClientPath(path) === '/')
    return `the chroot or namespace ${path} has no parent: create ${parent} first`
  const isRoot = parent !== '/' && toClientPath(parent) === '/'
  return `its parent is missing${isRoot ? `, which is the chroot or namespace ${parent}` : ''}`
}

/** Methods whose name differs from the kind of their request. */
const NAMES: Partial<Record<RequestBody['kind'], string>> = { setAcl: 'setACL' }

/**
 * Returns the error of a refused request. For a multi, the error contains one result per operation.
 *
 * @param toClientPath Removes the namespace prefix from a path.
 * @param stateBytes The present size of the state.
 */
export function requestError(
  body: RequestBody,
  failure: Failure,
  toClientPath: (path: string) => string,
  stateBytes = 0,
): ZooKeeperError {
  if (body.kind === 'multi' && failure.index !== undefined) {
    return multiError(body.operations, failure, failure.index, toClientPath, stateBytes)
  }
  if (body.kind === 'reconfigure') {
    const code = refusalOf(failure.code)
    const isAddress = code === 'BAD_ARGUMENTS' && body.add !== undefined
    const reasons: Partial<Record<ErrorCode, string>> = REFUSALS
    const reason = isAddress ? addressRefusalOf(body.add) : reasons[code]
    return new ZooKeeperError(code, `reconfigure: ${reason ?? MEANING[failure.code]}`)
  }
  const path = 'path' in body ? toClientPath(body.path) : undefined
  const message = `${NAMES[body.kind] ?? body.kind}${path === undefined ? '' : ` ${path}`}: ${meaningOf(body, failure, toClientPath, stateBytes)}`
  return new ZooKeeperError(failure.code, message, { path })
}

function multiError(
  operations: readonly Operation[],
  failure: Failure,
  index: number,
  toClientPath: (path: string) => string,
  stateBytes: number,
): ZooKeeperError {
  const operation = operations[index]
  const path = operation && toClientPath(operation.path)
  const where = operation === undefined ? '' : ` (${operation.kind} ${path})`
  const meaning = meaningOf(operation, failure, toClientPath, stateBytes)
  const message = `multi: operation ${index}${where}: ${meaning}`
  const results = operations.map((_, at) => operationFailure(at, failure.code, index))
  return new ZooKeeperError(failure.code, message, { path, results, index })
}

/**
 * Returns the result of operation `at` in a multi that failed at `index`. As in ZooKeeper, earlier
 * operations get OK and later ones RUNTIME_INCONSISTENCY (−2), although no operation was applied.
 */
function operationFailure(at: number, code: TxnErrorCode, index: number): OperationResult {
  if (at < index) return { kind: 'error', code: 'OK', errno: 0 }
  const shown = at === index ? code : 'RUNTIME_INCONSISTENCY'
  return { kind: 'error', code: shown, errno: ERRNO[shown] }
}

/** Removes the namespace prefix from paths. */
interface Names {
  toClientPath(path: string): string
}

/** The result of `create` with the option `stat: true`. */
export interface Created<Id extends AnySessionId = number> {
  /** The actual path of the new znode, with its sequence number if it is sequential. */
  path: string
  /** The stat of the new znode. */
  stat: Stat<Id>
}

/**
 * The cast is safe, because the stats in an outcome use the id type of the session that receives
 * them.
 */
function frozen<Id extends AnySessionId>(stat: Stat<AnySessionId>): Stat<Id> {
  return Object.freeze(stat) as Stat<Id>
}

export function nothing(): void {}

export function created(names: Names): (result: OutcomeResult) => string {
  return (result) => createdWithStat(names)(result).path
}

export function createdWithStat<Id extends AnySessionId = number>(
  names: Names,
): (result: OutcomeResult) => Created<Id> {
  return (result) => {
    if (result.kind === 'create')
      return { path: names.toClientPath(result.path), stat: frozen(result.stat) }
    throw new InvariantError('the outcome of a create must have a path')
  }
}

export function statFrom<Id extends AnySessionId = number>(result: OutcomeResult): Stat<Id> {
  if (result.kind === 'setData' || result.kind === 'setAcl') return frozen(result.stat)
  throw new InvariantError('the outcome of a setData or setACL must have a stat')
}

/**
 * Copies the results, so that the application cannot change the originals in the replicated session
 * table.
 */
export function resultsFrom<Id extends AnySessionId = number>(
  names: Names,
): (result: OutcomeResult) => OperationResult<Id>[] {
  return (result) => {
    if (result.kind !== 'multi')
      throw new InvariantError('the outcome of a multi must have results')
    return result.results.map((part) => {
      if ('stat' in part) Object.freeze(part.stat)
      return part.kind === 'create' ? { ...part, path: names.toClientPath(part.path) } : { ...part }
    }) as OperationResult<Id>[]
  }
}
