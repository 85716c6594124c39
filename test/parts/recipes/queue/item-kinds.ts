/** Queues that put persistent items, which the stored data of earlier releases contains. */
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { namesIn } from '../support.js'

export class PersistentQueue<S extends Coordinator = Session> extends Queue<S> {
  override putsTemporaryItems = false
}

export function queueOfKind<S extends Coordinator>(
  session: S,
  path: string,
  { temporary }: { readonly temporary: boolean },
): Queue<S> {
  return temporary ? new Queue(session, path) : new PersistentQueue(session, path)
}

/** Returns the names of a queue's items of both kinds, without markers and keep-alive nodes. */
export function itemNamesIn(session: Session, queue: string): string[] {
  return ['items', 'temporary']
    .flatMap((folder) => namesIn(session, `${queue}/${folder}`))
    .filter((name) => name.startsWith('item-'))
}
