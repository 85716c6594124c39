/** Use `Queue`, and `counts` or `valuesIn` of ./support.js, instead. This file will be deleted. */
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'

export { Queue as PersistentQueue }

export function queueOfKind<S extends Coordinator>(session: S, path: string, _: object): Queue<S> {
  return new Queue(session, path)
}

export function itemNamesIn(_session: Session, _queue: string): string[] {
  throw new Error('a job is no znode: use counts or list')
}
