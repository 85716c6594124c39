/** `replica.reconfigure`: adds and removes voters, one at a time. */
import { throwIfAborted } from '../api/abort.js'
import type { Identity } from '../../core/protocol/acl.js'
import type { ReconfigureOperation } from '../../core/protocol/request.js'
import { CONFIG_PATH, VOTERS_MAX, validateVoter, votersIn } from '../../core/protocol/voter-list.js'
import type { ListedVoter } from '../../core/protocol/voter-list.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import {
  badArguments,
  checkDuration,
  checkInteger,
  checkOptions,
  checkSignal,
  describe,
} from '../api/arguments.js'
import { SUPERUSER } from '../api/auth.js'
import { Deferred } from '../api/deferred.js'
import type { Reconfiguration, Voter } from '../session/handle.js'
import type { ReplicaHandle } from '../session/session.js'
import { requestError } from '../api/outcome.js'
import type { Clock } from '../session/lifecycle/port.js'
import type { RemoteEnd, RemoteSession } from '../view/gateway-port.js'
import { remoteSessions, viewOf } from '../view/gateway-sessions.js'
import { Resizes } from '../view/wanted-size.js'
import { lazyModule } from '../api/loading.js'

const importEnsembleFile = lazyModule(() => import('../../shell/directory/ensemble-file.js'))

/**
 * The identity with which `replica.reconfigure` sends its requests: the superuser, because every
 * process that runs a replica may change the voters. A client of a gateway instead needs permission
 * to write `/zookeeper/config`.
 */
const OPERATOR: readonly Identity[] = [SUPERUSER]

const ID_MAX = 0xffff
const TIMEOUT_MS_DEFAULT = 30_000
const SESSION_TIMEOUT_MS = 10_000
const RETRY_DELAY_MS = 100

/**
 * Errors after which the change is tried again: the new voter is not ready to vote or is catching
 * up, another change is not committed yet, or there is no leader.
 */
const TEMPORARY: ReadonlySet<string> = new Set([
  'NEW_CONFIG_NO_QUORUM',
  'RECONFIG_IN_PROGRESS',
  'CONNECTION_LOSS',
])

/**
 * Sends one reconfiguration and resolves with the resulting voters. Without `body`, only reads the
 * current voters.
 */
type Change = (body?: ReconfigureOperation) => Promise<readonly Voter[]>

/**
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid.
 * @throws ZooKeeperError if a change fails. A `TEMPORARY` error is thrown only after the timeout.
 * @throws `signal.reason` if the signal is aborted.
 */
export async function reconfigure(
  replica: ReplicaHandle,
  dir: string,
  clock: Clock,
  given: Reconfiguration | undefined,
): Promise<readonly Voter[]> {
  checkCommon(given)
  const options = given ?? {}
  const { size, timeout = TIMEOUT_MS_DEFAULT, signal } = options
  const changes = size === undefined ? changesOf(options) : []
  const end = clock.mono() + timeout
  const change: Change = async (body) => {
    for (;;) {
      throwIfAborted(signal)
      try {
        return await sendChange(replica, body, signal)
      } catch (error) {
        const isTemporary = error instanceof ZooKeeperError && TEMPORARY.has(error.code)
        if (!isTemporary || clock.mono() >= end) throw error
      }
      await new Promise<void>((resolve) => clock.setTimer(RETRY_DELAY_MS, resolve))
    }
  }
  if (size !== undefined) return resize(replica, dir, checkSize(options), change)
  let voters: readonly Voter[] = []
  for (const body of changes) voters = await change(body)
  return voters
}

/**
 * Adds or removes one voter at a time, always at the highest id, until the shared directory has
 * `size` voters.
 */
async function resize(
  replica: ReplicaHandle,
  dir: string,
  size: number,
  change: Change,
): Promise<readonly Voter[]> {
  const { sizeOf } = await importEnsembleFile()
  if (sizeOf(dir) === undefined) {
    const message =
      "reconfigure: 'size' is for a shared directory: add and remove members by their ids"
    throw new ZooKeeperError('RECONFIG_DISABLED', message)
  }
  const endResize = viewOf(replica)?.context.of(Resizes).begin(size)
  try {
    let voters = await change()
    // `/zookeeper/config` lists no voters before the first reconfiguration. In that case the voters
    // have never changed, so the list in `status()` is current.
    if (voters.length === 0) voters = replica.status().voters.map((id) => ({ id, address: '' }))
    while (voters.length !== size) {
      const last = voters.length
      const isGrowing = last < size
      const body = isGrowing ? { add: { id: last + 1, address: '' } } : { remove: last }
      voters = await change({ kind: 'reconfigure', version: -1, ...body })
    }
    return voters
  } finally {
    endResize?.()
  }
}

function checkCommon(options: Reconfiguration | undefined): void {
  checkOptions(options, { size: true, add: true, remove: true, timeout: true, signal: true })
  const { timeout, signal } = (options ?? {}) as Record<string, unknown>
  checkSignal(signal)
  if (timeout !== undefined) checkDuration('timeout', timeout, 0, Number.MAX_SAFE_INTEGER)
}

function checkSize({ size, add, remove }: Reconfiguration): number {
  if (add === undefined && remove === undefined) return checkInteger('size', size, VOTERS_MAX)
  throw badArguments("reconfigure takes either 'size', or members to 'add' and to 'remove'")
}

/**
 * Returns one operation per member. Additions come before removals, so that the ensemble does not
 * shrink in between.
 */
function changesOf(options: object): ReconfigureOperation[] {
  const { add = {}, remove = [] } = options as Record<string, unknown>
  if (typeof add !== 'object' || add === null || Array.isArray(add))
    throw badArguments(`option 'add' must map ids to addresses, not ${describe(add)}`)
  if (!Array.isArray(remove))
    throw badArguments(`option 'remove' must be an array of ids, not ${describe(remove)}`)
  const added = Object.entries(add).map(([id, given]) => voterOf(Number(id), given))
  for (const voter of added) {
    const problem = validateVoter(voter)
    if (problem !== undefined) throw badArguments(`member ${voter.id} cannot be added: ${problem}`)
  }
  const removed = remove.map((id, index) => checkInteger(`remove[${index}]`, id, ID_MAX))
  if (added.length + removed.length === 0)
    throw badArguments("reconfigure needs members to 'add' or to 'remove'")
  const both = added.find(({ id }) => removed.includes(id))
  if (both !== undefined)
    throw badArguments(
      `member ${both.id} is in both 'add' and 'remove': to change its address, only add it`,
    )
  return [
    ...added.map((voter) => ({ kind: 'reconfigure', add: voter, version: -1 }) as const),
    ...removed.map((id) => ({ kind: 'reconfigure', remove: id, version: -1 }) as const),
  ]
}

function voterOf(id: number, given: unknown): ListedVoter {
  checkInteger('add', id, ID_MAX)
  const { address, client } = (
    typeof given === 'object' && given !== null ? given : { address: given }
  ) as Record<string, unknown>
  if (typeof address !== 'string' || !/^(tcp:\/\/[^\s;]+:\d+|unix:\/[^\n;]+)$/.test(address))
    throw badArguments(
      `option 'add' needs 'tcp://host:port' or 'unix:/path' for member ${id}, not ${describe(address)}`,
    )
  if (client === undefined) return { id, address }
  if (typeof client !== 'string' || !/^([^\s;]+:)?\d{1,5}$/.test(client))
    throw badArguments(
      `option 'add' needs 'host:port' as the client address of member ${id}, not ${describe(client)}`,
    )
  return { id, address, client }
}

/**
 * Sends `change` and resolves with the resulting voters. Without `change`, only reads the current
 * voters.
 */
function sendChange(
  replica: ReplicaHandle,
  change: ReconfigureOperation | undefined,
  signal: AbortSignal | undefined,
): Promise<readonly Voter[]> {
  const answer = new Deferred<readonly Voter[]>(signal, (reason) => answer.reject(reason))
  const onEnd = (reason: RemoteEnd): void => {
    const message = `the session that requested the change has ended (${reason}): check the voters, or repeat the change`
    answer.reject(new ZooKeeperError('OUTCOME_UNKNOWN', message))
  }
  const request = (session: RemoteSession): void => {
    const close = (): void => session.request({ kind: 'closeSession' }, () => undefined)
    if (!answer.isOpen) return close()
    if (change === undefined) {
      // This replica has applied the txn that opened the session, and so every earlier change of
      // the voters too.
      answer.resolve(votersIn(session.data(CONFIG_PATH)))
      return close()
    }
    session.request(change, (outcome) => {
      if (outcome.kind === 'error') answer.reject(requestError(change, outcome, (path) => path))
      // This code runs while the txn of the change is applied, so it reads the list that this txn
      // has written.
      else answer.resolve(votersIn(session.data(CONFIG_PATH)))
      close()
    })
  }
  remoteSessions(replica)
    .open(SESSION_TIMEOUT_MS, { auth: OPERATOR, onEvent: () => undefined, onEnd })
    .then(request)
    .catch((error: unknown) => answer.reject(error))
  return answer.promise
}
