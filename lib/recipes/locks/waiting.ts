/**
 * Makes a contender (for a lock, a permit or leadership) wait for its turn. The contender reads the local state, which
 * contains all earlier contenders. So waiting sends no requests to the ensemble. line.ts decides whose turn it is.
 * On a client, listed-line.ts does.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import { abortable } from '../common/requests.js'
import { enter, leave } from '../common/entry.js'
import type { Entry } from '../common/entry.js'
import { onAliveChange } from '../common/session-life.js'
import { Line } from './line.js'
import { ListedLine } from './listed-line.js'
import type { Outlook, TurnRules, TurnState } from './turn-rules.js'

type Outcome<T> = { readonly kind: 'taken'; readonly value: T } | { readonly kind: 'gone' }

/**
 * Adds a contender to the queue and waits for its turn, without a time limit. If the contender's znode is deleted
 * meanwhile, a new znode is created at the end of the queue. A call that rejects removes its znode.
 *
 * @param take Called at the moment when the contender has its turn and the session's lease is valid. Must not throw.
 * @throws `signal.reason` if the signal is aborted.
 * @throws The error that ended the session, if it ends first.
 * @throws The error of `queue.check`, if it throws.
 */
export async function contend<T>(
  queue: TurnRules,
  signal: AbortSignal | undefined,
  take: (entry: Entry) => T,
): Promise<T> {
  const outlook = outlookOf(queue)
  try {
    for (;;) {
      const entry = await enterAndLook(queue, outlook, signal)
      try {
        const outcome = await awaitTurn(queue, outlook, entry, signal, take)
        if (outcome.kind === 'taken') return outcome.value
      } catch (error) {
        leaveQuietly(queue, entry)
        throw error
      }
    }
  } finally {
    outlook.end()
  }
}

/** Like `contend`, but if it would have to wait, it leaves the queue and resolves with `undefined`. */
export async function contendNow<T>(
  queue: TurnRules,
  signal: AbortSignal | undefined,
  take: (entry: Entry) => T,
): Promise<T | undefined> {
  const { session } = queue
  const outlook = outlookOf(queue)
  try {
    if (outlook.look) await abortable(outlook.look(), signal, () => undefined)
    if (outlook.isTaken()) {
      // The local state may be stale. Check with a sync, not by entering the queue: a new znode could block others.
      await session.patient.sync('/', { signal })
      if (outlook.look) await abortable(outlook.look(), signal, () => undefined)
      if (outlook.isTaken()) return undefined
    }
    const entry = await enterAndLook(queue, outlook, signal)
    try {
      if (outlook.look) await abortable(outlook.look(entry), signal, () => undefined)
      if (outlook.turnOf(entry) === 'turn' && session.alive) return take(entry)
    } catch (error) {
      leaveQuietly(queue, entry)
      throw error
    }
    await abortable(leave(session, entry.path), signal, () => undefined)
    return undefined
  } finally {
    outlook.end()
  }
}

function outlookOf(queue: TurnRules): Outlook {
  return queue.session.hasWholeTree ? new LocalOutlook(queue) : ListedLine.outlook(queue)
}

function enterAndLook(
  queue: TurnRules,
  outlook: Outlook,
  signal: AbortSignal | undefined,
): Promise<Entry> {
  const entering = enter(queue, signal)
  outlook.onEnter?.()
  return entering
}

/** What one call of a replica sees of its queue. It uses the line only if there are other contenders. */
class LocalOutlook implements Outlook {
  readonly queue: TurnRules
  #line: Line | undefined

  constructor(queue: TurnRules) {
    this.queue = queue
  }

  get line(): Line {
    const { session, path, rule } = this.queue
    this.#line ??= Line.use(session, path, rule)
    return this.#line
  }

  turnOf({ path, name, czxid }: Entry): TurnState {
    const { session, check } = this.queue
    if (session.local.existsSync(path)?.czxid !== czxid) return 'gone'
    check?.(this.#data)
    return this.#children === 1 || this.line.hasTurn(name) ? 'turn' : 'wait'
  }

  onTurn({ name }: Entry, wake: () => void): () => void {
    return this.line.onTurn(name, wake)
  }

  isTaken(): boolean {
    const { check, label } = this.queue
    try {
      if (this.#children === 0) return false
      check?.(this.#data)
      return !this.line.isOpenTo(label)
    } catch {
      // A read or `check` threw. The local state may be stale, so let the caller try to enter.
      return false
    }
  }

  end(): void {
    this.#line?.release()
  }

  get #data(): string {
    return this.queue.session.local.getDataSync(this.queue.path, { encoding: 'utf8' }).data
  }

  get #children(): number {
    return this.queue.session.local.existsSync(this.queue.path)?.numChildren ?? 0
  }
}

/** Resolves when it is the contender's turn or its znode was deleted. */
function awaitTurn<T>(
  { session }: TurnRules,
  outlook: Outlook,
  entry: Entry,
  signal: AbortSignal | undefined,
  take: (entry: Entry) => T,
): Promise<Outcome<T>> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    let stops: (() => void)[] | undefined = []
    const finish = (settle: () => void): void => {
      if (stops === undefined) return
      for (const stop of stops) stop()
      stops = undefined
      settle()
    }
    const check = (): void => {
      if (stops === undefined) return
      try {
        const state = outlook.turnOf(entry)
        if (state === 'gone') finish(() => resolve({ kind: 'gone' }))
        // A session whose lease has lapsed cannot own anything. The next change of its state calls this function again.
        else if (state === 'turn' && session.alive)
          finish(() => resolve({ kind: 'taken', value: take(entry) }))
      } catch (error) {
        // CONNECTION_LOSS: the replica has diverged. The session's next state event calls this function again.
        if (codeOf(error) !== 'CONNECTION_LOSS') finish(() => reject(session.endReason ?? error))
      }
    }
    check()
    stops?.push(outlook.onTurn(entry, check), onAliveChange(session, check))
    if (signal !== undefined)
      stops?.push(onAbort(signal, () => finish(() => reject(signal.reason))))
  })
}

function leaveQuietly({ session }: TurnRules, { path }: Entry): void {
  leave(session, path).catch(() => undefined)
}
