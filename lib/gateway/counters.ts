/**
 * Counts packets and latencies for the four-letter words, for one connection or the whole gateway.
 */
import type { ClientRequest } from '../shell/jute/requests.js'

/**
 * Packet counts and request latencies. The latency of a request is the time from its last byte to
 * its answer, in whole ms as in ZooKeeper.
 */
export class Counters {
  /** The number of packets received from the client. */
  received = 0
  /** The number of packets sent to the client: answers and watch events. */
  sent = 0
  #count = 0
  #total = 0
  #least = Number.POSITIVE_INFINITY
  #most = 0

  /** The lowest latency of a request in ms; 0 before the first answer. */
  get latencyMsMin(): number {
    return this.#count === 0 ? 0 : this.#least
  }

  /** The highest latency of a request in ms; 0 before the first answer. */
  get latencyMsMax(): number {
    return this.#most
  }

  /** The mean latency of the requests in ms; 0 before the first answer. */
  get latencyMsAverage(): number {
    return this.#count === 0 ? 0 : this.#total / this.#count
  }

  /**
   * Records the latency of one answered request. The gateway calls this method; an application has
   * no need to.
   */
  answered(latencyMs: number): void {
    this.#count += 1
    this.#total += latencyMs
    this.#least = Math.min(this.#least, latencyMs)
    this.#most = Math.max(this.#most, latencyMs)
  }

  /**
   * Sets all counts and latencies back to 0, as the four-letter word `crst` does for every
   * connection.
   */
  reset(): void {
    this.received = 0
    this.sent = 0
    this.#count = 0
    this.#total = 0
    this.#least = Number.POSITIVE_INFINITY
    this.#most = 0
  }
}

/** The last answered request of a connection. */
export interface LastRequest {
  /**
   * The short name of the operation in ZooKeeper: `CREA`, `GETD`, `PING` and so on; `NA` before the
   * first answer.
   */
  readonly operation: string
  /**
   * The client's number for the request. It is −1 before the first answer, and negative for pings
   * and authentication.
   */
  readonly xid: number
  /** The zxid in the answer; −1 before the first answer. */
  readonly zxid: number
  /** The time of the answer, in ms since 1970; 0 before the first answer. */
  readonly at: number
  /** The time from the request's last byte to its answer, in whole ms. */
  readonly latencyMs: number
}

export const NO_REQUEST: LastRequest = { operation: 'NA', xid: -1, zxid: -1, at: 0, latencyMs: 0 }

/** ZooKeeper's short names of operations, as printed by `cons`. */
const NAMES: Readonly<Record<ClientRequest['kind'], string>> = {
  create: 'CREA',
  create2: 'CREA',
  createContainer: 'CREA',
  createTTL: 'CREA',
  delete: 'DELE',
  exists: 'EXIS',
  getData: 'GETD',
  setData: 'SETD',
  getACL: 'GETA',
  setACL: 'SETA',
  getChildren: 'GETC',
  getChildren2: 'GETC',
  sync: 'SYNC',
  ping: 'PING',
  multi: 'MULT',
  multiRead: 'MLTR',
  reconfig: 'RECO',
  checkWatches: 'CHKW',
  removeWatches: 'REMW',
  auth: 'AUTH',
  sasl: 'SASL',
  setWatches: 'SETW',
  setWatches2: 'STW2',
  getEphemerals: 'GETE',
  getAllChildrenNumber: 'GETACN',
  addWatch: 'ADDW',
  whoAmI: 'HOMI',
  closeSession: 'CLOS',
  unknown: 'NA',
}

export function shortNameOf(kind: ClientRequest['kind']): string {
  return NAMES[kind]
}
