/**
 * Implements `Config.set`: an upsert of a znode that keeps the order of a session's calls. Each
 * write is sent at once, without waiting for earlier ones. If a write must be retried because the
 * znode or its parent was missing, later calls wait, and are then all sent together with the retry.
 */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { onAbort, throwIfAborted } from '../../app/api/abort.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import { Deferred, handled } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { createParent } from '../common/parents.js'
import { perPath } from '../common/per-path.js'
import { peekStat } from '../common/reads.js'
import { abortable } from '../common/requests.js'

interface Write {
  readonly data: string
  /** The version that the znode must have. With −1, a missing znode is created. */
  readonly version: number
  readonly signal: AbortSignal | undefined
}

interface Call extends Write {
  readonly number: number
  readonly answer: Deferred<number>
}

/** Writes the znode, and resolves with its new version. */
export function overwrite(session: Coordinator, path: string, write: Write): Promise<number> {
  const busy = perPath(session, Overwrites, 'namespace')
  return busy.ensure(path, (forget) => new Overwrites(session, path, forget)).add(write)
}

/** Resolves when the session's earlier calls of `overwrite` for this path have settled. */
export async function earlierOverwrites(session: Coordinator, path: string): Promise<void> {
  await perPath(session, Overwrites, 'namespace').get(path)?.ended
}

class Overwrites {
  ended: Promise<void> | undefined
  readonly #session: Coordinator
  readonly #path: string
  readonly #forget: () => void
  readonly #waiting = new Set<Call>()
  #calls = 0
  #running = 0
  /** The latest call that has taken effect. */
  #written = { number: 0, version: 0 }

  constructor(session: Coordinator, path: string, forget: () => void) {
    this.#session = session
    this.#path = path
    this.#forget = forget
  }

  add(write: Write): Promise<number> {
    const call = { ...write, number: ++this.#calls, answer: new Deferred<number>() }
    const { signal, answer } = call
    const stop =
      signal && onAbort(signal, () => this.#waiting.delete(call) && answer.reject(signal.reason))
    this.ended = Promise.allSettled([this.ended, answer.promise]).then(() => stop?.())
    if (this.#waiting.size > 0 && signal?.aborted !== true) this.#waiting.add(call)
    else void this.#send(call, this.#running === 0 && peekStat(this.#session, this.#path) === null)
    return answer.promise
  }

  /** Never rejects. */
  async #send(call: Call, mayCreate: boolean): Promise<void> {
    this.#running += 1
    try {
      const version = await this.#tryWrite(call, mayCreate && call.version === -1)
      if (version === undefined) {
        throwIfAborted(call.signal)
        this.#waiting.add(call)
      } else {
        if (call.number > this.#written.number) this.#written = { number: call.number, version }
        call.answer.resolve(version)
      }
    } catch (error) {
      call.answer.reject(error)
    }
    this.#running -= 1
    if (this.#running === 0) this.#sendWaiting()
  }

  #sendWaiting(): void {
    const calls = [...this.#waiting].sort((left, right) => left.number - right.number)
    this.#waiting.clear()
    for (const call of calls) {
      // A later write has succeeded, because another process has created the znode in between. This
      // one counts as overwritten by it.
      if (call.number < this.#written.number) call.answer.resolve(this.#written.version)
      else void this.#send(call, this.#running === 0)
    }
    if (this.#running === 0) this.#forget()
  }

  /** Resolves with `undefined` if the write must be repeated. */
  async #tryWrite({ data, version, signal }: Write, creates: boolean): Promise<number | undefined> {
    const [session, path] = [this.#session, this.#path]
    const setting = session.patient.setData(path, data, version, { signal })
    // The create is sent without waiting for the response to `setData`, so that the write keeps its
    // place in the session's order.
    const creating = creates ? handled(session.patient.create(path, data, { signal })) : undefined
    try {
      const stat = await setting
      creating?.catch(ignoring('create a config', 'NODE_EXISTS', INTERRUPTED, signal))
      return stat.version
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE' || version !== -1) throw error
    }
    try {
      return await creating?.then(() => 0)
    } catch (error) {
      if (codeOf(error) === 'NODE_EXISTS') return undefined
      if (codeOf(error) !== 'NO_NODE') throw error
    }
    const parents = createParent(session, parentOf(path), { lifetime: 'persistent' })
    await abortable(Promise.all(parents), signal)
    return undefined
  }
}
