/**
 * Keeps the order of one session's `put` and `cancel` calls for an id. A `cancel` reads before it writes, and a `put` may
 * wait for its folder. So either could overtake the other, and a `cancel` could remove the item that replaces its own.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { PerPath } from '../../common/per-path.js'
import { abortable } from '../../common/requests.js'

interface Place {
  readonly session: Coordinator
  readonly queue: string
  readonly idTag: string | undefined
  readonly signal: AbortSignal | undefined
}

/** Each resolves when the calls so far have settled. Their kind is the tag of the id. */
const cancels = new PerPath<Promise<unknown>>()
const calls = new PerPath<Promise<unknown>>()
/** Resolves when the last put that had to wait has begun. All later puts of the queue wait behind it. */
const delayedPuts = new PerPath<Promise<unknown>>()

/** @param replaces Such a put may read before it writes, like a `cancel`. */
export function putInOrder<T>(place: Place, put: () => Promise<T>, replaces: boolean): Promise<T> {
  const { session, queue, idTag, signal } = place
  const cancelling = idTag === undefined ? undefined : cancels.get(session, queue, idTag)
  const delayed = delayedPuts.get(session, queue)
  let putting: Promise<T>
  if (cancelling === undefined && delayed === undefined) putting = put()
  else {
    const turn = Promise.all([cancelling, delayed])
    const beginning = abortable(turn, signal).then(() => ({ putting: put() }))
    append(delayedPuts, place, '', beginning)
    putting = beginning.then((begun) => begun.putting)
  }
  if (idTag !== undefined) append(calls, place, idTag, putting)
  if (idTag !== undefined && replaces) append(cancels, place, idTag, putting)
  return putting
}

export function cancelInOrder<T>(
  place: Place & { readonly idTag: string },
  cancel: () => Promise<T>,
): Promise<T> {
  const { session, queue, idTag, signal } = place
  const before = calls.get(session, queue, idTag)
  const cancelling = before === undefined ? cancel() : abortable(before, signal).then(cancel)
  append(calls, place, idTag, cancelling)
  append(cancels, place, idTag, cancelling)
  return cancelling
}

function append(
  all: PerPath<Promise<unknown>>,
  { session, queue }: Place,
  kind: string,
  call: Promise<unknown>,
): void {
  const last = Promise.allSettled([all.get(session, queue, kind), call]).then((): void => forget())
  const forget = all.set(session, queue, last, kind)
}
