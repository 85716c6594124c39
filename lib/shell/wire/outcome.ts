/** The format of the outcomes of requests, which are part of the session table of a snapshot. */
import { MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import type { TxnErrorCode } from '../../core/protocol/error-code.js'
import type { OperationResult, Outcome, OutcomeResult } from '../../core/protocol/request.js'
import type { Stat } from '../../core/protocol/stat.js'
import { list, record, union } from './codec.js'
import type { Codec } from './codec.js'
import {
  codeOf,
  countOf,
  fieldsOf,
  finiteOf,
  int32Of,
  optionalOf,
  pathOf,
  txnErrorCodeOf,
  unexpected,
  zxidOf,
} from './field.js'

const STAT_FIELDS = record<Stat>({
  czxid: zxidOf,
  mzxid: zxidOf,
  pzxid: zxidOf,
  ctime: finiteOf,
  mtime: finiteOf,
  version: int32Of,
  cversion: finiteOf,
  aversion: int32Of,
  ephemeralOwner: zxidOf,
  dataLength: countOf,
  numChildren: countOf,
})
const STAT: Codec<Stat> = {
  encode: STAT_FIELDS.encode,
  decode: (value) => Object.freeze(STAT_FIELDS.decode(value)),
}

const ERROR_OR_OK: Codec<TxnErrorCode | 'OK'> = {
  encode: (code) => (code === 'OK' ? 0 : ERRNO[code]),
  decode: (value) => (value === 0 ? 'OK' : txnErrorCodeOf(value)),
}

const OPERATION_RESULT = union<OperationResult>({
  create: [1, { path: pathOf, stat: STAT }],
  delete: [2, {}],
  setData: [3, { stat: STAT }],
  check: [4, {}],
  error: [7, { code: ERROR_OR_OK, errno: int32Of }],
})

const RESULT = union<OutcomeResult>({
  create: [1, { path: pathOf, stat: STAT }],
  setData: [3, { stat: STAT }],
  multi: [5, { results: list(OPERATION_RESULT, MULTI_OPERATIONS_MAX) }],
  none: [6, {}],
  setAcl: [8, { stat: STAT }],
})

const OK = 1
const ERROR = 2

export const OUTCOME: Codec<Outcome> = {
  encode: (outcome) => {
    const { zxid } = outcome
    if (outcome.kind === 'ok') return [OK, zxid, RESULT.encode(outcome.result)]
    return [ERROR, zxid, ERRNO[outcome.code], outcome.index, outcome.count]
  },
  decode: (value) => {
    const code = codeOf(value)
    if (code === ERROR) return decodeError(value)
    if (code !== OK) throw unexpected('the type code of a request’s outcome', code)
    const fields = fieldsOf(value, 3)
    return { kind: 'ok', zxid: zxidOf(fields[1]), result: RESULT.decode(fields[2]) }
  },
}

function decodeError(value: unknown): Outcome {
  const fields = fieldsOf(value, 5)
  const [zxid, code] = [zxidOf(fields[1]), txnErrorCodeOf(fields[2])]
  const index = optionalOf(fields[3], countOf)
  const count = optionalOf(fields[4], countOf)
  if ((index === undefined) !== (count === undefined))
    throw unexpected('a failed multi’s operation index and count together', index)
  return index === undefined
    ? { kind: 'error', zxid, code }
    : { kind: 'error', zxid, code, index, count }
}
