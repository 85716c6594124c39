/** Checks that the results in an answer belong to the operations of its request. All later code relies on that. */
import { JuteError } from '../../shell/jute/jute-error.js'
import type { Reply } from '../../shell/jute/replies.js'
import type { ClientRequest } from '../../shell/jute/requests.js'
import type { OperationResult } from '../../shell/jute/results.js'

/** @throws JuteError if they do not. */
export function checkResults(request: ClientRequest, { body }: Reply): void {
  if (body === undefined || !('results' in body) || !('operations' in request)) return
  const { results } = body
  const { operations } = request
  // Each read fails by itself. Writes fail together.
  const hasFailed = results[0]?.kind === 'error'
  const fits = ({ kind }: OperationResult, index: number): boolean => {
    if (request.kind === 'multi' && hasFailed) return kind === 'error'
    if (request.kind === 'multiRead' && kind === 'error') return true
    const asked = operations[index]!.kind
    return kind === asked || (kind.startsWith('create') && asked.startsWith('create'))
  }
  if (results.length === operations.length && results.every(fits)) return
  throw new JuteError('BAD_VALUE', `the results do not fit the operations of a ${request.kind}`)
}
