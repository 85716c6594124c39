/**
 * The unanswered `publish` calls of one session for one topic. Calls that follow each other without another request of
 * the session share a write. So each message has the place of its call in the session's order.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import { parentOf } from '../../core/protocol/path.js'
import { Deferred, handled } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { isExpected } from '../common/endings.js'
import { roomBytesOf } from '../common/multis.js'
import { createScaffolds } from '../common/parents.js'
import { PerPath } from '../common/per-path.js'
import { Audience } from './topic-audience.js'
import { IDLE_MS, keptPath, subscribersPath } from './topic-messages.js'

/** UTF-16 code units of the lines that share a write. */
const BATCH_UNITS_MAX = 64 * 1024

interface Batch {
  readonly lines: string[]
  readonly answers: Deferred<void>[]
  readonly signal: AbortSignal | undefined
  units: number
}

const all = new PerPath<Publisher>()

/** @param path The znode of the messages. */
export function publish(
  session: Coordinator,
  path: string,
  line: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  return (all.get(session, path) ?? new Publisher(session, path)).add(line, signal)
}

class Publisher {
  readonly #session: Coordinator
  readonly #path: string
  readonly #unitsMax: number
  readonly #stops: readonly (() => void)[]
  /** The batch that still takes messages. */
  #open: Batch | undefined
  #unanswered = 0
  /** The batches that have found no znode, and those that came after them. They are sent when no write is unanswered. */
  #held: { readonly refused: Map<Batch, unknown>; readonly later: Batch[] } | undefined
  /** The requests that create the znode, while they are unanswered. */
  #creating: Promise<unknown> | undefined
  /** Only a client has it. */
  readonly #audience: Audience | undefined

  constructor(session: Coordinator, path: string) {
    this.#session = session.patient
    this.#path = path
    // A unit takes at most three bytes.
    this.#unitsMax = Math.min(BATCH_UNITS_MAX, roomBytesOf(session) / 3)
    this.#audience = session.hasWholeTree ? undefined : Audience.of(this.#session, path)
    this.#stops = [
      ...(this.#audience === undefined ? [] : [this.#audience.use()]),
      all.set(session, path, this),
      session.jobs.begin({ name: `a message to ${parentOf(path)}` }),
    ]
  }

  add(line: string, signal: AbortSignal | undefined): Promise<void> {
    const open = this.#open
    // A signal withdraws a whole write, so only calls with the same signal share one.
    const fits =
      open !== undefined && open.signal === signal && open.units + line.length < this.#unitsMax
    const batch = fits ? open : this.#begin(signal)
    const answer = new Deferred<void>()
    batch.lines.push(line)
    batch.answers.push(answer)
    batch.units += line.length + 1
    return answer.promise
  }

  #begin(signal: AbortSignal | undefined): Batch {
    const batch: Batch = { lines: [], answers: [], signal, units: 0 }
    this.#session.scope.core.collect(() => {
      this.#open = undefined
      if (this.#held !== undefined) this.#held.later.push(batch)
      else if (this.#audience?.isKnown === false) void this.#learn(this.#audience, [batch])
      else this.#send(batch, false)
    })
    this.#open = batch
    return batch
  }

  /** Holds the batches back until a client knows how to write them. */
  async #learn(audience: Audience, later: Batch[]): Promise<void> {
    this.#held = { refused: new Map(), later }
    this.#unanswered += 1
    try {
      await audience.learn()
    } catch (error) {
      for (const batch of later.splice(0)) this.#reject(batch, error)
    }
    this.#unanswered -= 1
    if (this.#unanswered === 0) this.#onAnswered()
  }

  #send(batch: Batch, isMissing: boolean): void {
    this.#unanswered += 1
    const mayCreate = this.#audience === undefined && this.#creating === undefined
    if (mayCreate && (isMissing || this.#mayExpire())) this.#create()
    void this.#write(batch)
  }

  async #write(batch: Batch): Promise<void> {
    const creation = this.#creating
    try {
      await this.#request(batch)
      this.#rejectOvertaken()
      for (const answer of batch.answers) answer.resolve()
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') this.#reject(batch, error)
      else if (this.#audience?.onMissing() === 'nobody')
        for (const answer of batch.answers) answer.resolve()
      else (this.#held ??= { refused: new Map(), later: [] }).refused.set(batch, error)
      const refusal = await creation
      if (refusal !== undefined && this.#held?.refused.delete(batch) === true)
        this.#reject(batch, refusal)
    }
    this.#unanswered -= 1
    if (this.#unanswered === 0) this.#onAnswered()
  }

  #request({ lines, signal }: Batch): Promise<unknown> {
    const [session, data] = [this.#session, lines.join('\n')]
    const acl = this.#audience === undefined ? this.#aclToKeep() : this.#audience.aclToKeep
    if (acl === undefined) return session.setData(this.#path, data, -1, { signal })
    const ttl = session.hasWholeTree || this.#audience?.hasTtl === true ? IDLE_MS : undefined
    return session.create(keptPath(this.#path), data, { sequential: true, ttl, acl, signal })
  }

  /** Returns the ACL for a kept write; `undefined` if no client subscribes. */
  #aclToKeep(): readonly Acl[] | undefined {
    const { scope } = this.#session
    const { tree } = scope.core.localState
    const at = scope.toTreePath(this.#path)
    const znode = tree.get(at)
    if (znode === undefined || znode.created === 0) return undefined
    return (tree.get(subscribersPath(at))?.stat.numChildren ?? 0) > 0 ? znode.acl : undefined
  }

  /** True unless the znode is so young that the leader will keep it until the write arrives. */
  #mayExpire(): boolean {
    const { scope, clock, state } = this.#session
    const znode = scope.core.localState.tree.get(scope.toTreePath(this.#path))
    // A client's entry keeps the znode.
    if (this.#aclToKeep() !== undefined) return false
    if (znode === undefined || state !== 'connected') return true
    return clock.wall() - znode.stat.mtime > IDLE_MS / 3
  }

  /**
   * Sends the requests after which the znode exists and is young. It gets the ACL of the topic's path.
   * `#creating` resolves with a lasting refusal.
   */
  #create(): void {
    const session = this.#session
    // If the znode exists, the create fails, and the leader could delete the znode right after that. A write prevents it.
    void handled(session.setData(this.#path, ''))
    const parents = createScaffolds(session, parentOf(this.#path))
    const { scope } = session
    const acl = scope.core.localState.tree.get(scope.toTreePath(parentOf(this.#path)))?.acl
    const created = session
      .create(this.#path, '', { ttl: IDLE_MS, acl })
      .catch((error: unknown) => {
        if (codeOf(error) !== 'NODE_EXISTS' && codeOf(error) !== 'NO_NODE') throw error
      })
    this.#creating = Promise.all([...parents, created])
      .then(
        () => undefined,
        (error: unknown) => error,
      )
      .finally(() => (this.#creating = undefined))
  }

  /** Another session has created the znode between two writes of this one. The refused ones must not come late. */
  #rejectOvertaken(): void {
    if (this.#held === undefined) return
    for (const [batch, error] of this.#held.refused) this.#reject(batch, error)
    this.#held.refused.clear()
  }

  #reject({ answers, signal }: Batch, error: unknown): void {
    const isQuiet = isExpected(this.#session, signal, error)
    for (const answer of answers) {
      if (isQuiet) answer.rejectQuietly(error)
      else answer.reject(error)
    }
  }

  #onAnswered(): void {
    const held = this.#held
    // The open batch joins the held ones, so that it does not overtake them.
    if (held !== undefined) this.#session.scope.core.submitCollected()
    this.#held = undefined
    const batches = held === undefined ? [] : [...held.refused.keys(), ...held.later]
    if (batches.length > 0 && this.#audience?.isKnown === false)
      void this.#learn(this.#audience, batches)
    else for (const batch of batches) this.#send(batch, true)
    if (this.#unanswered === 0 && this.#open === undefined) for (const stop of this.#stops) stop()
  }
}
