/**
 * Finds the processes that hold a voting slot of this directory and do not answer. No other process
 * can take their votes. The watch runs only while this replica has no leader.
 *
 * A link proves nothing here: it may stay up while its peer is stopped, and a wrong secret prevents
 * it although the peer runs. So the watch asks each voter for its status (query-server.ts). The
 * voter's replica thread answers, even while its application is blocked or waits at a breakpoint.
 */
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { Log } from '../logging/log.js'
import { codeOf } from '../../core/base/kind.js'
import type { ReplicaStatus, StalledVoter } from '../../core/replica/view-message.js'
import { isLocked } from '../storage/slot-lock.js'
import { querySocketNameOf } from '../directory/query-message.js'
import type { Query } from '../directory/query-message.js'
import { SharedDirectory } from '../directory/shared-directory.js'
import { holderOf } from '../directory/slot-holder.js'
import type { Slots } from '../directory/slots.js'
import { connectTo, connectErrorOf, showsListener } from '../platform/sockets.js'

const log = new Log('slots')

const CHECK_MS = 500
/**
 * A voter counts as stalled after this many checks without an answer. The watch counts checks and
 * not time, so a pause of this process or of the whole machine counts as one check.
 */
const MISSES_MAX = 6
/** Fewer checks are enough if the system says that the process is stopped. */
const STOPPED_MISSES_MAX = 2

export class StallWatch {
  readonly #slots: Slots
  readonly #ownId: number
  readonly #onChange: (stalled: readonly StalledVoter[]) => void
  readonly #probes = new Map<number, Probe>()
  #directory: SharedDirectory | undefined
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(slots: Slots, ownId: number, onChange: (stalled: readonly StalledVoter[]) => void) {
    this.#slots = slots
    this.#ownId = ownId
    this.#onChange = onChange
  }

  onStatus({ established }: Pick<ReplicaStatus, 'established'>): void {
    if (established) this.#stop()
    else if (!this.#isClosed) this.#timer ??= setInterval(() => this.#check(), CHECK_MS)
  }

  close(): void {
    this.#isClosed = true
    this.#stop()
  }

  #stop(): void {
    if (this.#timer === undefined) return
    clearInterval(this.#timer)
    this.#timer = undefined
    for (const probe of this.#probes.values()) probe.close()
    this.#probes.clear()
    this.#directory?.close()
    this.#directory = undefined
    this.#onChange([])
  }

  #check(): void {
    try {
      const others = this.#slots.localVoterIds.filter((id) => id !== this.#ownId)
      this.#onChange(others.flatMap((id) => this.#checkVoter(id) ?? []))
    } catch (error) {
      // The directory cannot be read. This process's own replica reports that.
      log.failure(error, 'cannot check the voters')
    }
  }

  #checkVoter(id: number): StalledVoter | undefined {
    const slot = this.#slots.slot(id)
    if (!isLocked(slot.lockPath)) {
      this.#probes.get(id)?.close()
      this.#probes.delete(id)
      return undefined
    }
    this.#directory ??= new SharedDirectory(this.#slots.dir)
    const probe =
      this.#probes.get(id) ?? new Probe(join(this.#directory.shortName, querySocketNameOf(id)))
    this.#probes.set(id, probe)
    const { misses, isListening } = probe.check()
    if (misses < STOPPED_MISSES_MAX) return undefined
    const { pid, name, isStopped } = holderOf(slot)
    // A process that does not listen yet is reading its database, which may take long.
    if (!isStopped && (misses < MISSES_MAX || !isListening)) return undefined
    const reason = `${name} holds the vote of replica ${id} and ${isStopped ? 'is stopped' : 'does not answer'}`
    return { id, pid, reason }
  }
}

/** Polls one replica. At most one query is in flight, because a stopped process reads none. */
class Probe {
  readonly #path: string
  #socket: Socket | undefined
  #isAsked = false
  #isListening = false
  #misses = 0

  constructor(path: string) {
    this.#path = path
  }

  /** Sends the next query. Returns the number of checks since the last answer. */
  check(): { readonly misses: number; readonly isListening: boolean } {
    const found = { misses: this.#misses, isListening: this.#isListening }
    this.#misses += 1
    this.#socket ??= this.#connect()
    if (!this.#isAsked) this.#socket.write(`${JSON.stringify({ ask: 'status' } satisfies Query)}\n`)
    this.#isAsked = true
    return found
  }

  close(): void {
    this.#socket?.destroy()
  }

  #connect(): Socket {
    const socket = connectTo(this.#path)
    void connectErrorOf(socket).then((refusal) => (this.#isListening = showsListener(refusal)))
    socket.on('data', () => {
      this.#isAsked = false
      this.#misses = 0
    })
    socket.on(
      'error',
      (error) => (this.#isListening = showsListener(codeOf(error) ?? 'ECONNREFUSED')),
    )
    socket.once('close', (hasFailed) => {
      this.#socket = undefined
      this.#isAsked = false
      if (!hasFailed) this.#isListening = false
      // The silence of a process that has exited, or is still starting, must not count against the
      // next one that listens.
      if (!this.#isListening) this.#misses = Math.min(this.#misses, STOPPED_MISSES_MAX)
    })
    return socket
  }
}
