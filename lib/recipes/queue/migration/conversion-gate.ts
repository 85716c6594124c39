/**
 * Holds back the calls and workers of an open queue while it may have jobs in the old format
 * (conversion.ts). Otherwise a new job could overtake those of its key, or repeat an id.
 *
 * A replica looks for the old folders in its tree, which costs no request. A client asks its server
 * once for each of its sessions.
 */
import { explain } from '../../../core/base/explanation.js'
import { codeOf } from '../../../core/base/kind.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { handledElsewhere } from '../../../app/api/ignored-errors.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { rejectCall } from '../../common/call-lifecycle.js'
import { EXTENSION } from '../../common/timeouts.js'
import type { CallLimits } from '../../common/timeouts.js'
import { Read } from '../../log/log-calls.js'
import type { Gate, JobWrite } from '../stored/job-writes.js'
import { Conversion, fingerprintOf, foldersOf } from './conversion.js'
import type { Converted } from './conversion.js'

/** After a failure, a worker gets its error for this long before the conversion is tried again. */
const RETRY_MS = 5000
const REFUSALS = ['NO_AUTH', 'QUOTA_EXCEEDED', 'NOT_EMPTY'] as const

export class ConversionGate implements Gate {
  isConverting = false
  readonly #queue: Converted
  readonly #session: Coordinator
  readonly #folders: readonly string[]
  readonly #conversion: Conversion
  readonly #onChange: () => void
  /** What needs no further look: the fingerprint of the folders, or a client's session. */
  #checked: unknown = ''
  #failure: { readonly error: unknown; readonly at: number } | undefined
  #held: (JobWrite | Read)[] = []
  #heldMax = 0
  /** Lets `close` wait for the writes that are held. */
  #endJob: (() => void) | undefined

  /** @param onChange Called when a conversion has ended or failed. */
  constructor(queue: Converted, onChange: () => void) {
    this.#queue = queue
    this.#session = queue.log.session
    this.#folders = foldersOf(queue.path)
    this.#conversion = new Conversion(queue)
    this.#onChange = onChange
  }

  /** Starts a conversion if old znodes may have appeared. Returns true if calls are held. */
  check(): boolean {
    const session = this.#session
    if (this.#queue.writes.gate !== undefined) return true
    const seen = session.hasWholeTree
      ? fingerprintOf(this.#folders.map((path) => session.scope.peek(path)?.stat))
      : session.id
    if (seen === '' || seen === this.#checked || session.endReason !== undefined) return false
    this.#start()
    return true
  }

  /**
   * True while the table may lack jobs.
   *
   * @throws The error of a conversion that has just failed.
   */
  get isShut(): boolean {
    if (this.#failure === undefined) return this.isConverting
    if (this.#session.clock.mono() - this.#failure.at < RETRY_MS) throw this.#failure.error
    this.#start()
    return true
  }

  holds(call: JobWrite | Read): boolean {
    const command = call instanceof Read ? undefined : call.command
    if (typeof command === 'object' && command[0] === 'adopt') return false
    if (!this.isConverting) this.#start()
    if (command !== undefined)
      this.#endJob ??= this.#session.jobs.begin({
        name: `a write to ${this.#queue.path}`,
        isPipeline: true,
        isWrite: true,
      })
    // Calls that time out during an outage must not pile up.
    if (this.#held.push(call) > this.#heldMax) {
      this.#held = this.#held.filter(({ answer }) => answer.isOpen)
      this.#heldMax = 2 * this.#held.length
    }
    return true
  }

  /** Lets the default timeout of `open` count from the conversion's last progress. */
  extend(limits: CallLimits = {}): CallLimits {
    const { timeout = 0, [EXTENSION]: extension } = limits
    if (extension === undefined) return limits
    const restMs = (): number => this.#conversion.progressAt + timeout - this.#session.clock.mono()
    return { ...limits, [EXTENSION]: () => Math.max(extension(), restMs()) }
  }

  #start(): void {
    this.isConverting = true
    this.#failure = undefined
    this.#queue.writes.gate = this
    withoutContext(() => void this.#run())
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const [session, { writes }] = [this.#session, this.#queue]
    try {
      const fingerprint = await this.#conversion.run()
      this.#checked = session.hasWholeTree ? fingerprint : session.id
      writes.gate = undefined
    } catch (error) {
      this.#failure = { error: this.#explained(error), at: session.clock.mono() }
    }
    this.isConverting = false
    const [held, endJob] = [this.#held.filter(({ answer }) => answer.isOpen), this.#endJob]
    ;[this.#held, this.#endJob] = [[], undefined]
    for (const call of held) {
      if (this.#failure === undefined) writes.enqueue(call)
      else rejectCall(call.answer, session, undefined, this.#failure.error)
    }
    this.#onChange()
    await held.findLast((call) => !(call instanceof Read))?.answer.promise.catch(handledElsewhere)
    endJob?.()
  }

  #explained(cause: unknown): unknown {
    const code = REFUSALS.find((one) => one === codeOf(cause))
    if (code === undefined) return this.#session.endReason ?? cause
    const message = `${this.#queue.path} has znodes of an earlier release, which this session cannot convert: ${explain(cause)}`
    return refusalError({ code, message, cause })
  }
}
