/**
 * The error of a replica whose state differs from the leader's.
 */
import { formatZxid } from '../protocol/zxid.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Digest } from './txn.js'

/**
 * After the txn at `zxid`, the state's digest differs from the leader's. The code that catches this
 * error must stop serving from that tree and load it again (P9 in docs/reference/promises.md).
 */
export class DivergenceError extends Error {
  override readonly name = 'DivergenceError'
  readonly zxid: Zxid
  readonly expected: Digest
  readonly found: Digest

  constructor(
    zxid: Zxid,
    expected: Digest,
    found: Digest,
    reason: string = `expected digest ${expected}, found ${found}`,
  ) {
    super(`diverged at ${formatZxid(zxid)}: ${reason}`)
    this.zxid = zxid
    this.expected = expected
    this.found = found
  }
}
