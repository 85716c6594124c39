/** The public calls, and the comparison of a table's rows with them. */
import { declarations } from './declared.js'

/** Lists of calls, separated by spaces, under the reason why a table does not concern them. */
export type Exemptions = Readonly<Record<string, string>>

/** A function, method, constructor or getter. */
const CALL = /^(?:(?:function|static|abstract|get) )*[\w.[\]]+\??[(<]/

/**
 * These belong to running and testing an ensemble, and not to `open`, the recipes, the adapters or
 * the znode API.
 */
const OTHER_OWNERS = new Set(
  `AdminHandler Archive Clock ConnectionReport Counters Ensemble Gateway Inherited ReplicaHandle Workers ZooKeeperError`.split(
    ' ',
  ),
)

/**
 * Each row runs on a replica and on a client, so one name stands for the call of both kinds of
 * session.
 */
function publicCalls(): Set<string> {
  const calls = declarations().filter(
    ({ owner = '', text }) => CALL.test(text) && !OTHER_OWNERS.has(owner),
  )
  return new Set(calls.map(({ name }) => name.replace(/^(Client|Session)\./, 'Coordinator.')))
}

/** Expands `Queue.{put,get} open` to `Queue.put`, `Queue.get` and `open`. */
function expand(list: string): string[] {
  return (list.match(/[^\s{]+(?:\{[^}]*\})?/g) ?? []).flatMap((word) => {
    const [owner = '', members] = word.split(/[{}]/)
    return members?.split(',').map((member) => owner + member.trim()) ?? [owner]
  })
}

/**
 * Returns what is wrong with a table's list of calls.
 *
 * @param titles The title of a row is a list of calls, and may go on after a colon.
 */
export function gapsIn(titles: Iterable<string>, exemptions: Exemptions): string[] {
  const calls = publicCalls()
  const rows = new Set([...titles].flatMap((title) => expand(title.replace(/:.*/, ''))))
  const exempt = new Set(Object.values(exemptions).flatMap(expand))
  return [...new Set([...calls, ...rows, ...exempt])].flatMap((name) => {
    if (!calls.has(name)) return [`${name} is not a public call`]
    if (rows.has(name) !== exempt.has(name)) return []
    return [`${name} has ${rows.has(name) ? 'a row and an' : 'no row and no'} exemption`]
  })
}
