/**
 * Records the calls of a run, and the order in which the ensemble has committed their writes. A
 * stored command only identifies its call: the model gets the arguments of the call.
 */
import { inspect } from 'node:util'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import type { StoreChange } from '../../../../lib/recipes/index.js'
import { isLarge } from '../../../../lib/recipes/log/chunks.js'
import { operationsOf } from '../queue-model/changes.js'
import { numberOf } from './large-key.js'
import { isRead } from './model.js'
import type { Read, Write } from './model.js'

export interface Moment {
  /** Orders the starts and ends of all calls, also within one instant. */
  readonly step: number
  readonly time: number
  /** The number of writes that were committed by then. */
  readonly committed: number
}

export interface Call<Operation = Read | Write> {
  readonly caller: string
  readonly operation: Operation
  readonly start: Moment
  /** Missing unless the call has resolved. */
  end?: Moment
  result?: unknown
  /** The code or the name of the error with which the call has rejected. */
  error?: string
  /** The number of writes up to this write, or the fewest that this read can have seen. */
  position?: number
}

/** A call of a listener of `onChange`. */
export interface Event extends StoreChange<number> {
  readonly caller: string
  readonly step: number
}

export class History {
  readonly events: Event[] = []
  readonly calls: Call[] = []
  readonly commits: { readonly call: Call<Write>; readonly time: number }[] = []
  /** The moments at which checkpoints were committed. */
  readonly compactions: Moment[] = []
  readonly #clock: () => number
  readonly #uncommitted = new Map<string, Call<Write>>()
  /** The texts of the chunks so far, by the id of their upload. */
  readonly #chunks = new Map<string, string>()
  #steps = 0

  constructor(clock: () => number) {
    this.#clock = clock
  }

  now(): Moment {
    return { step: (this.#steps += 1), time: this.#clock(), committed: this.commits.length }
  }

  /** True if the command of this write could not be told from that of an earlier call. */
  isAmbiguous(caller: string, { kind, key, value }: Write): boolean {
    return this.#uncommitted.has(idOf(caller, kind, key, value))
  }

  begin(caller: string, operation: Read | Write, start: Moment = this.now()): Call {
    const call = { caller, operation, start }
    this.calls.push(call)
    if (isRead(operation)) return call
    const { kind, key, value } = operation
    this.#uncommitted.set(idOf(caller, kind, key, value), call as Call<Write>)
    return call
  }

  resolve(call: Call, result: unknown): void {
    call.end = this.now()
    call.result = result
  }

  /** Records the writes in a txn of that caller. Returns a violation. */
  commit(caller: string, txn: Txn): string | undefined {
    for (const [kind, key, value] of commandsIn(txn, this.#chunks)) {
      const id = idOf(caller, kind, key, value)
      const call = this.#uncommitted.get(id)
      if (call === undefined) return `${id} was written twice, or without a call`
      this.#uncommitted.delete(id)
      call.position = this.commits.push({ call, time: txn.time })
    }
    return undefined
  }
}

export function describe({ caller, operation, start, end, result, error, position }: Call): string {
  const show = (value: unknown): string => inspect(value, { breakLength: Infinity, compact: true })
  const outcome = end ? `gave ${show(result)} in step ${end.step}` : (error ?? 'is pending')
  return `[step ${start.step}, ${caller}: ${show(operation)} ${outcome}, position ${position}]`
}

function idOf(caller: string, kind: string, key: string, value: unknown): string {
  const hasValue = !['touch', 'delete', 'clear'].includes(kind)
  return `${hasValue ? String(value) : kind} for '${key}' of ${caller}`
}

type StoredCommand = [kind: string, key: string, value: unknown]
/** Consecutive commands that differ only in key and value. */
type StoredRun = [kind: string, keys: string[], values: unknown[]]

function commandsIn({ body }: Txn, chunks: Map<string, string>): StoredCommand[] {
  const valueOf = (value: unknown): unknown =>
    isLarge(value) ? numberOf(JSON.parse(chunks.get(value.id)!)) : value
  return operationsOf(body).flatMap((operation) => {
    if (operation.kind !== 'create') return []
    const text = Buffer.from(operation.data ?? []).toString()
    const [, id] = /\/store-chunk-(.+)\./.exec(operation.path) ?? []
    if (id !== undefined) chunks.set(id, (chunks.get(id) ?? '') + text)
    if (!operation.path.includes('/store-batch-')) return []
    const { commands } = JSON.parse(text) as { commands: (StoredCommand | StoredRun)[] }
    return commands
      .flatMap(([kind, keys, values]) =>
        [keys].flat().map((key, at): StoredCommand => [kind, key, valueOf([values].flat()[at])]),
      )
      .filter(([kind]) => kind !== 'refund') // A sync is stored as an empty refund.
  })
}
