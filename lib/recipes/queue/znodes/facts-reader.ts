/**
 * Reads the facts of many znodes in one loop. A server answers one `multiRead` much faster than as many `exists` requests, but
 * that answer also has the data. So a client uses it only while the znodes have little data.
 */
import { Deferred } from '../../../app/api/deferred.js'
import { microtask } from '../../../app/api/microtask.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Stat } from '../../common/persistent-watch.js'
import { peekFacts } from './queue-folders.js'
import type { Facts } from './queue-format.js'

/** This many znodes of 1 MiB fit into one answer. */
const READS_PER_REQUEST = 15
const SMALL_BYTES = 2048
/** Reads share requests after so many small znodes in a row. */
const SMALL_IN_ROW_MIN = 500

export class FactsReader {
  readonly #session: Coordinator
  readonly #unsent: { readonly path: string; readonly answer: Deferred<Stat | null> }[] = []
  #smallInRow = 0

  constructor(session: Coordinator) {
    this.#session = session
  }

  /** Like `withFacts`. */
  read(path: string, use: (facts: Facts | undefined) => void): Promise<void> | void {
    if (this.#session.hasWholeTree) return use(peekFacts(this.#session, path))
    return this.#fetchStat(path).then((stat) => {
      if (stat !== null) this.#smallInRow = stat.dataLength > SMALL_BYTES ? 0 : this.#smallInRow + 1
      return use(stat ?? undefined)
    })
  }

  #fetchStat(path: string): Promise<Stat | null> {
    if (this.#smallInRow < SMALL_IN_ROW_MIN) return this.#session.patient.exists(path)
    const answer = new Deferred<Stat | null>()
    if (this.#unsent.push({ path, answer }) === 1)
      microtask(() => {
        while (this.#unsent.length > 0) void this.#sendSome()
      })
    return answer.promise
  }

  /** A read that fails is sent again alone, which gives its own result or error. */
  async #sendSome(): Promise<void> {
    const { patient } = this.#session
    const reads = this.#unsent.splice(0, READS_PER_REQUEST)
    const ops = reads.map(({ path }) => op.getData(path))
    const results = await patient.multiRead(ops).catch(() => undefined)
    for (const [at, { path, answer }] of reads.entries()) {
      const result = results?.[at]
      if (result?.kind === 'getData') answer.resolve(result.stat)
      else
        patient.exists(path).then(
          (stat) => answer.resolve(stat),
          (error: unknown) => answer.reject(error),
        )
    }
  }
}
