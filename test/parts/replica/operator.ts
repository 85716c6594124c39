/** Requests changes of the voters in a `Cluster`. */
import { refusalOf } from '../../../lib/core/protocol/change-refusal.js'
import type { Identity } from '../../../lib/core/protocol/acl.js'
import type { ListedServer } from '../../../lib/core/protocol/voter-list.js'
import type { Cluster } from './cluster.js'

const SUPER = [{ scheme: 'super', id: '' }]

/** A session that requests changes, at the given replica. */
export class Operator {
  readonly #cluster: Cluster
  readonly #at: number
  readonly #session: number
  #cxid = 0

  constructor(cluster: Cluster, at: number) {
    this.#cluster = cluster
    this.#at = at
    this.#session = cluster.openSession(at, 1, 60_000)
  }

  /** Returns the error of one request, or `ok`. */
  ask(
    change: { add?: ListedServer; remove?: number; version?: number },
    auth: readonly Identity[] = SUPER,
  ): string {
    this.#cxid += 1
    const { version = -1, ...rest } = change
    this.#cluster.ask(this.#at, {
      kind: 'request',
      session: this.#session,
      cxid: this.#cxid,
      settled: this.#cxid - 1,
      auth,
      body: { kind: 'reconfigure', version, ...rest },
    })
    this.#cluster.run(200)
    const answer = this.#cluster.node(this.#at).txns.findLast(({ txn }) => {
      return txn.origin?.session === this.#session && txn.origin.cxid === this.#cxid
    })
    const body = answer?.txn.body
    if (body === undefined) return 'no answer'
    return body.kind === 'error' ? refusalOf(body.code) : 'ok'
  }

  /**
   * Repeats the request, because a new voter needs its vote before it gets its place in the list.
   */
  add(id: number, address: string = `tcp://host:${id}`): string {
    const add = { id, address }
    const first = this.ask({ add })
    return first === 'NEW_CONFIG_NO_QUORUM' ? this.ask({ add }) : first
  }
}
