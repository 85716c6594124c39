/**
 * Chooses the route of a View's requests and syncs: its own replica, or a direct link to the leader
 * (docs/internals/direct-link.md). All other outputs always go to the replica.
 *
 * The unsettled requests are either all at the replica, or all only on the link. So none overtakes
 * another. Before the route changes to the replica, the replica gets those of the link, and the
 * leader ignores the ones that it has seen.
 */
import { assert } from '../../core/base/assert.js'
import { Fifo } from '../../core/base/fifo.js'
import { DIRECT_BATCH_BYTES_MAX } from '../../core/base/limits.js'
import type { Request, SessionRequest } from '../../core/protocol/request.js'
import type { DialDirectly, DirectConnection, DirectReply } from '../../core/replica/direct-link.js'
import type { ReplicaStatus, ViewInput, ViewOutput } from '../../core/replica/view-message.js'
import { isSettled } from '../../core/tree/session-state.js'
import { sizeOfRequest } from '../../core/tree/size.js'
import { withoutContext } from '../api/caller-context.js'
import { Log } from '../api/log.js'
import type { ViewPort } from '../session/lifecycle/port.js'
import type { SessionHost } from '../session/lifecycle/session-host.js'

/** The bounds of the backoff after a link has ended, or could not be opened. */
const RETRY_MS_MIN = 1000
const RETRY_MS_MAX = 60_000

const NO_REQUESTS: readonly Request[] = []

const log = new Log('route')

export interface DirectRouteOptions {
  readonly view: Pick<SessionHost, 'clock' | 'localState' | 'isDiverged' | 'isGone'> & {
    flushLater(): void
  }
  readonly replica: Pick<ViewPort, 'send'>
  readonly dial: DialDirectly
  /** Gets the txns and answers of the link. */
  readonly onInputs: (inputs: readonly ViewInput[]) => void
}

export class DirectRoute implements Pick<ViewPort, 'send'> {
  /** True while the leader accepts requests on the link. */
  isOpen = false
  readonly #options: DirectRouteOptions
  /** The leader that the replica observes. */
  #leader: { readonly id: number; readonly epoch: number } | undefined
  #link: DirectConnection | undefined
  #retryAt = 0
  #retryMs = RETRY_MS_MIN
  readonly #onLink = new Fifo<SessionRequest>()
  /** Enough of the replica's requests to tell when all are settled. */
  readonly #atReplica = new Fifo<Pick<SessionRequest, 'session' | 'attached' | 'cxid'>>()
  /** The newest round of syncs, while it is unanswered and only on the link. */
  #round: number | undefined
  /** What the replica's counters lack. */
  #uncounted = { requests: 0, syncRounds: 0 }

  constructor(options: DirectRouteOptions) {
    this.#options = options
  }

  /** @throws InvariantError, with which the View's `Outbox` stops the replica. */
  send(outputs: readonly ViewOutput[]): void {
    this.#send(outputs)
    const isOnLink = this.#onLink.length > 0
    assert(!isOnLink || this.#atReplica.length === 0, 'unsettled requests must be on one route')
    assert(
      this.isOpen || (!isOnLink && this.#round === undefined),
      'only an open link may have unanswered requests or syncs',
    )
  }

  #send(outputs: readonly ViewOutput[]): void {
    let requests = NO_REQUESTS
    let round: number | undefined
    const others: ViewOutput[] = []
    for (const output of outputs) {
      if (output.kind === 'requests') {
        assert(requests === NO_REQUESTS, 'the requests of a flush must be in one output')
        requests = output.requests
      } else if (output.kind === 'sync') round = output.round
      else others.push(output)
    }
    if (requests.length === 0 && round === undefined) return this.#toReplica(outputs)
    if (this.#options.view.isGone) this.close('the replica has stopped')
    this.#dropSettled()
    const link = this.#link
    const isFree = this.isOpen && link?.isWritable === true && this.#atReplica.length === 0
    if (!isFree || !fitsLink(requests)) return this.#sendThroughReplica(outputs, requests, round)
    for (const request of requests) this.#onLink.push(request)
    if (round !== undefined) this.#uncounted.syncRounds += 1
    this.#round = round ?? this.#round
    link.send({ position: this.#options.view.localState.lastZxid, requests, round })
    // The rest of the bytes would wait for as long as the application blocks this thread.
    if (!link.isWritable) others.push(...this.#takeUnanswered())
    this.#toReplica(others)
  }

  /** A link lasts only while the replica observes the same leader. */
  onStatus({ role, leader: id, epoch }: ReplicaStatus): void {
    const leader = role === 'observing' && id !== undefined ? { id, epoch } : undefined
    if (leader?.id === this.#leader?.id && leader?.epoch === this.#leader?.epoch) return
    this.close('the leader has changed')
    this.#leader = leader
    this.#retryAt = 0
    this.#retryMs = RETRY_MS_MIN
  }

  /** The number of unsettled requests that the replica does not know. */
  get pending(): number {
    this.#dropSettled()
    return this.#onLink.length
  }

  /** Called when the replica has passed on txns. Its counters are updated that often. */
  onReplicaTxns(): void {
    this.#dropSettled()
    if (this.#uncounted.requests > 0) this.#options.view.flushLater()
  }

  /** Gives the replica the requests that only the link has had. Idempotent. */
  close(reason: string): void {
    const link = this.#link
    if (link === undefined) return
    log.debug('requests go through this process’s replica: %s', reason)
    const outputs = this.#takeUnanswered()
    link.close()
    this.#link = undefined
    this.isOpen = false
    this.#toReplica(outputs)
  }

  #sendThroughReplica(
    outputs: readonly ViewOutput[],
    requests: readonly Request[],
    round: number | undefined,
  ): void {
    // The answer to a later round holds for the earlier ones too.
    if (round !== undefined) this.#round = undefined
    const earlier = this.#takeUnanswered()
    this.#noteAtReplica(requests)
    this.#toReplica(earlier.length === 0 ? outputs : [...earlier, ...outputs])
    // A process that only opens its session and reads needs no link.
    if (round !== undefined || requests.some(isForLink)) this.#dial()
  }

  #takeUnanswered(): ViewOutput[] {
    const outputs: ViewOutput[] = []
    this.#link?.forgetRequests()
    if (this.#onLink.length > 0) {
      const requests = this.#onLink.toArray()
      this.#onLink.clear()
      this.#noteAtReplica(requests)
      outputs.push({ kind: 'requests', requests })
    }
    if (this.#round !== undefined) outputs.push({ kind: 'sync', round: this.#round })
    this.#round = undefined
    return outputs
  }

  #noteAtReplica(requests: readonly Request[]): void {
    for (const [at, request] of requests.entries()) {
      if (request.kind === 'createSession') continue
      const { session, attached, cxid } = request
      const next = requests[at + 1]
      if (next?.kind !== 'request' || next.session !== session)
        this.#atReplica.push({ session, attached, cxid })
    }
  }

  #dropSettled(): void {
    const { localState, isDiverged } = this.#options.view
    if (isDiverged) return
    const { sessions } = localState.tree
    const [atReplica, onLink] = [this.#atReplica, this.#onLink]
    while (atReplica.first !== undefined && isSettled(atReplica.first, sessions)) atReplica.shift()
    for (; onLink.first !== undefined && isSettled(onLink.first, sessions); onLink.shift())
      this.#uncounted.requests += 1
  }

  #toReplica(outputs: readonly ViewOutput[]): void {
    if (outputs.length === 0) return
    const { replica } = this.#options
    const { requests, syncRounds } = this.#uncounted
    if (requests + syncRounds === 0) return replica.send(outputs)
    this.#uncounted = { requests: 0, syncRounds: 0 }
    replica.send([...outputs, { kind: 'sentDirectly', requests, syncRounds }])
  }

  #dial(): void {
    const { view, dial } = this.#options
    const leader = this.#leader?.id
    if (this.#link !== undefined || leader === undefined || view.isDiverged || view.isGone) return
    if (view.clock.mono() < this.#retryAt) return
    this.#backOff()
    this.#link = withoutContext(() =>
      dial(leader, {
        onAccepted: (id) => this.#toReplica([{ kind: 'directLink', id }]),
        onReplies: (replies) => this.#onReplies(replies, leader),
        onClose: (reason) => {
          if (this.isOpen) this.#backOff()
          this.close(reason)
        },
      }),
    )
  }

  #backOff(): void {
    this.#retryAt = this.#options.view.clock.mono() + this.#retryMs
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX)
  }

  #onReplies(replies: readonly DirectReply[], leader: number): void {
    const inputs: ViewInput[] = []
    for (const reply of replies) {
      if (reply.kind === 'opened') {
        log.debug('requests go directly to the leader, replica %d', leader)
        this.isOpen = true
        this.#retryMs = RETRY_MS_MIN
      } else if (reply.kind === 'synced') {
        if (reply.round === this.#round) this.#round = undefined
        inputs.push(reply)
      } else inputs.push({ kind: 'txns', entries: reply.entries, isDirect: true })
    }
    if (inputs.length > 0) this.#options.onInputs(inputs)
  }
}

/** The replica keeps track of the start and the end of each session. */
function isForLink(request: Request): request is SessionRequest {
  return request.kind === 'request' && request.body.kind !== 'closeSession'
}

function fitsLink(requests: readonly Request[]): requests is readonly SessionRequest[] {
  let bytes = 0
  for (const request of requests) {
    bytes += sizeOfRequest(request)
    if (!isForLink(request) || bytes > DIRECT_BATCH_BYTES_MAX) return false
  }
  return true
}
