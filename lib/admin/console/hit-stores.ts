/** Tells which stores are the rate limits of adapters, so that the console shows them as limits. */
import { READ_REFUSED, ignoring } from '../../app/api/ignored-errors.js'
import type { Session } from '../../app/session/session.js'
import { knownRateOf } from '../../recipes/limits/one-interval.js'
import { UNREADABLE } from '../../recipes/log/log-copy.js'
import { SharedKeys } from '../../recipes/store/shared-keys.js'
import { hasHits, isOfAdapter } from '../limit-keys.js'

const VERDICTS_MAX = 1000

/** By the czxid and the path of a store. So an overview does not keep each store loaded. */
const verdicts = new WeakMap<Session, Map<string, boolean | undefined>>()

/** Needs no leader. */
export async function isHitStore(session: Session, path: string): Promise<boolean> {
  if (knownRateOf(session, path) !== undefined) return true
  if (!isOfAdapter(path)) return false
  const known = verdicts.get(session) ?? new Map<string, boolean | undefined>()
  if (known.size > VERDICTS_MAX) known.clear()
  verdicts.set(session, known)
  const judge = async (): Promise<boolean | undefined> => {
    const id = `${session.existsSync(path)?.czxid} ${path}`
    if (known.get(id) === undefined) {
      const { copy } = SharedKeys.of(session, path, 'store')
      await copy.catchUp()
      known.set(id, hasHits(copy.read()))
    }
    return known.get(id)
  }
  return (await judge().catch(ignoring('read a store', READ_REFUSED, UNREADABLE))) === true
}
