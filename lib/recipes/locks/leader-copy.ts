/**
 * A client's copy of the leader of an election. It watches the leader's znode, or the queue while there is no leader.
 * So it gets no event when another candidate comes or goes.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { contendersAmong } from '../common/contenders.js'
import { notReady } from '../common/mirrors.js'
import { inSessions, onAliveChange } from '../common/session-life.js'
import { ReadWatches } from './read-watches.js'

/** The first candidate. */
export interface First {
  readonly data: Buffer
  readonly term: number
  readonly session: Coordinator['id']
  readonly path: string
}

export class LeaderCopy {
  readonly #session: Coordinator
  readonly #path: string
  readonly #labels: readonly string[]
  readonly #users = new Set<() => void>()
  readonly #stopping = new AbortController()
  #state: { readonly first: First | undefined } | { readonly error: unknown } | undefined
  /** The calls of `refresh`. */
  readonly #waiting: (() => void)[] = []
  /** Makes the loop read again. */
  #wake: () => void = () => undefined
  #isOver = false

  constructor(session: Coordinator, path: string, labels: readonly string[]) {
    this.#session = session
    this.#path = path
    this.#labels = labels
    const { signal } = this.#stopping
    inSessions(session, { signal }, (current) => this.#follow(current)).catch((error: unknown) => {
      this.#isOver = true
      this.#publish({ error }, this.#waiting.length)
    })
  }

  /** True after the last user has left. */
  get isUnused(): boolean {
    return this.#stopping.signal.aborted
  }

  /** True if it is unused, or an error has ended it. */
  get isOver(): boolean {
    return this.#isOver || this.isUnused
  }

  /** @throws ZooKeeperError `CONNECTION_LOSS` before the first read, or the error that has ended the copy. */
  get first(): First | undefined {
    const end = this.#session.endReason
    if (end !== undefined) throw end
    if (this.#state === undefined) throw notReady(this.#path)
    if ('error' in this.#state) throw this.#state.error
    const { first } = this.#state
    return first && { ...first, data: Buffer.from(first.data) }
  }

  /** @returns The function that removes the user. The copy ends with its last user. */
  use(onChange: () => void): () => void {
    const user = (): void => onChange()
    this.#users.add(user)
    return () => {
      if (this.#users.delete(user) && this.#users.size === 0) this.#stopping.abort()
    }
  }

  /** Resolves when the copy shows a read that began after this call, or has ended. */
  refresh(): Promise<void> {
    if (this.#isOver) return Promise.resolve()
    this.#wake()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  async #follow(session: Coordinator): Promise<never> {
    const { signal } = this.#stopping
    const watches = new ReadWatches(session, () => this.#wake())
    const onState = (): unknown => session.endReason && this.#wake()
    const stops = [onAliveChange(session, onState), onAbort(signal, () => this.#wake())]
    try {
      for (;;) {
        signal.throwIfAborted()
        const changed = new Promise<void>((resolve) => (this.#wake = resolve))
        const served = this.#waiting.length
        this.#publish({ first: await this.#read(session, watches) }, served)
        await changed
      }
    } finally {
      watches.clear()
      for (const stop of stops) stop()
    }
  }

  async #read(session: Coordinator, watches: ReadWatches): Promise<First | undefined> {
    const queue = this.#path
    const firstOf = ({ children }: { readonly children: string[] }): string | undefined =>
      contendersAmong(queue, children, this.#labels)[0]?.path
    for (;;) {
      watches.clear()
      try {
        const listed = await session.patient.getChildren(queue).catch(noChildren)
        const path = firstOf(listed)
        if (path !== undefined) {
          const { data, stat } = await watches.set(path, (zk, watch) => zk.getData(path, watch))
          // In a queue that was created again, another candidate can have that name.
          if (stat.czxid > (listed.stat?.pzxid ?? 0)) continue
          return { data, term: stat.czxid, session: stat.ephemeralOwner, path }
        }
        if ((await watches.set(queue, (zk, watch) => zk.exists(queue, watch))) === null)
          return undefined
        const listing = await watches.set(queue, (zk, watch) => zk.getChildren(queue, watch))
        if (firstOf(listing) === undefined) return undefined
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw session.endReason ?? error
      }
    }
  }

  /** @param served The number of calls of `refresh` that came before the read. */
  #publish(state: { first: First | undefined } | { error: unknown }, served: number): void {
    this.#state = state
    for (const user of this.#users) user()
    for (const resolve of this.#waiting.splice(0, served)) resolve()
  }
}

function noChildren(error: unknown): { children: string[]; stat?: undefined } {
  if (codeOf(error) === 'NO_NODE') return { children: [] }
  throw error
}
