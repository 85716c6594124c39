/**
 * Reads the stats of many znodes in one loop. A server answers one `multiRead` much faster than as
 * many `exists` requests, but that answer also has the data. So a client uses `multiRead` only if
 * all znodes so far, and samples of the next ones, have little data.
 */
import type { AnySessionId, Stat } from '../../core/protocol/stat.js'
import { Deferred } from '../../app/api/deferred.js'
import { microtask } from '../../app/api/microtask.js'
import { op } from '../../app/api/op.js'
import { ignoring, INTERRUPTED } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { PartialStat, StatReader } from '../../app/session/calls/tree-access.js'

/** This many znodes of 1 MiB fit into one answer. */
const READS_PER_REQUEST = 15
const SMALL_BYTES = 2048
/** Reads are batched only after this many answers without a large znode. */
const SMALL_ZNODES_MIN = 500

interface Read {
  readonly path: string
  readonly answer: Deferred<Stat<AnySessionId> | null>
}

export class BulkStatReader implements StatReader {
  readonly #session: Coordinator
  readonly #unsent: Read[] = []
  #answers = 0
  #hasMetLarge = false

  constructor(session: Coordinator) {
    this.#session = session
  }

  withStat(path: string, use: (stat: PartialStat | undefined) => void): Promise<void> {
    const read: Read = { path, answer: new Deferred() }
    if (this.#hasMetLarge || this.#answers < SMALL_ZNODES_MIN) void this.#sendAlone(read)
    else if (this.#unsent.push(read) === 1) microtask(() => void this.#sendAll())
    return read.answer.promise.then((stat) => use(stat ?? undefined))
  }

  async #sendAll(): Promise<void> {
    const groups: Read[][] = []
    while (this.#unsent.length > 0) groups.push(this.#unsent.splice(0, READS_PER_REQUEST + 1))
    await Promise.all(groups.map((reads) => this.#sendAlone(reads.pop()!)))
    for (const reads of groups) {
      if (this.#hasMetLarge) for (const read of reads) void this.#sendAlone(read)
      else if (reads.length > 0) void this.#sendTogether(reads)
    }
  }

  /** A read that fails is sent again alone, which gives its own result or error. */
  async #sendTogether(reads: readonly Read[]): Promise<void> {
    const ops = reads.map(({ path }) => op.getData(path))
    const results = await this.#session.patient
      .multiRead(ops)
      .catch(ignoring('read several stats at once', 'BAD_ARGUMENTS', 'DATA_TOO_LARGE', INTERRUPTED))
    for (const [at, read] of reads.entries()) {
      const result = results?.[at]
      if (result?.kind === 'getData') this.#answer(read, result.stat)
      else void this.#sendAlone(read)
    }
  }

  #sendAlone(read: Read): Promise<void> {
    return this.#session.patient.exists(read.path).then(
      (stat) => this.#answer(read, stat),
      (error: unknown) => read.answer.reject(error),
    )
  }

  #answer({ answer }: Read, stat: Stat<AnySessionId> | null): void {
    this.#answers += 1
    this.#hasMetLarge ||= stat !== null && stat.dataLength > SMALL_BYTES
    answer.resolve(stat)
  }
}
