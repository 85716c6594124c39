/**
 * The last phase of `vivarium import`: sends the requests of the planned steps in pipelined
 * batches. It stops after the first batch with an error, and reports every change that was or may
 * have been made, so that the user knows the state after a failure.
 */
import { EXIT, Failure, failureOf } from '../failure.js'
import type { Write } from './import-requests.js'
import type { ImportZnode } from './import-scan.js'
import { isOutcomeUnknown } from './import-target.js'
import type { ImportTarget } from './import-target.js'
import type { Step } from './import-znode.js'

/**
 * The limits of one batch. Each operation of a multi counts as one operation, and so does any other
 * request.
 */
const BATCH_OPERATIONS_MAX = 2000
const BATCH_REQUESTS_MAX = 256
const BATCH_BYTES_MAX = 4 * 1024 * 1024

export interface Report {
  /** The step has changed its znode. */
  made(step: Step): void
  /** A request of the step got no reply, so it may or may not have taken effect. */
  unknown(step: Step): void
  /**
   * The import has stopped while this znode still has a temporary ACL, which allows more than the
   * ACL in the file.
   */
  temporaryAclLeft(znode: ImportZnode): void
}

interface Sent {
  readonly step: Step
  readonly request: Write
}

/**
 * @throws Failure with the file name and line number of the first step that failed, or with the
 *   code `INTERRUPTED`.
 */
export async function writeSteps(
  send: ImportTarget['send'],
  steps: readonly Step[],
  report: Report,
  signal: AbortSignal,
): Promise<void> {
  const withTemporaryAcl = new Set<ImportZnode>()
  let reported: Step | undefined
  let failure: Failure | undefined
  for (const batch of batchesOf(steps)) {
    if (signal.aborted)
      failure ??= new Failure(EXIT.refused, 'INTERRUPTED', 'the import was interrupted')
    if (failure !== undefined) break
    const errors = await Promise.all(
      batch.map(({ request }) => send(request).then(() => undefined, failureOf)),
    )
    for (const [index, { step, request }] of batch.entries()) {
      const error = errors[index]
      failure ??= error && failureAt(step, error)
      if (error !== undefined && !isOutcomeUnknown(error.code)) continue
      if (step.usesTemporaryAcl === true) withTemporaryAcl.add(step.znode)
      const setsFinalAcl = request.kind === 'setACL' && request.acl === step.znode.wanted.acl
      if (setsFinalAcl && error === undefined) withTemporaryAcl.delete(step.znode)
      if (step !== reported) report[error === undefined ? 'made' : 'unknown'](step)
      reported = step
    }
  }
  for (const znode of withTemporaryAcl) report.temporaryAclLeft(znode)
  if (failure !== undefined) throw failure
}

function failureAt({ znode }: Step, { exitCode, code, message, cause }: Failure): Failure {
  return new Failure(exitCode, code, `${znode.wanted.location}: ${message}`, cause)
}

function* batchesOf(steps: readonly Step[]): Generator<readonly Sent[]> {
  let batch: Sent[] = []
  let [operations, bytes] = [0, 0]
  for (const step of steps) {
    for (const request of step.requests()) {
      const isFull =
        batch.length >= BATCH_REQUESTS_MAX ||
        operations >= BATCH_OPERATIONS_MAX ||
        bytes >= BATCH_BYTES_MAX
      if (isFull || mustWait(step, batch.at(-1)?.step)) {
        yield batch
        ;[batch, operations, bytes] = [[], 0, 0]
      }
      batch.push({ step, request })
      operations += request.kind === 'multi' ? request.operations.length : 1
      bytes += step.znode.wanted.data?.length ?? 0
    }
  }
  yield batch
}

/**
 * True if the step must start a new batch. An ACL is replaced only after the steps of its subtree
 * have succeeded, because the new ACL could prevent a second import from retrying them. The
 * batches of a queue must leave no gap.
 */
function mustWait(step: Step, previous: Step | undefined): boolean {
  if (step.znode.wanted.request !== undefined) return previous !== undefined
  if (step.replacesAcl !== true || previous === undefined || previous === step) return false
  const { path } = step.znode
  return path === '/' || `${previous.znode.path}/`.startsWith(`${path}/`)
}
