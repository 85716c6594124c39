/**
 * Decodes the committed batches of a queue, and applies them to a real table. It reports each
 * command with its result, and the jobs after each batch. Whether these are right is for replay.ts
 * to decide.
 */
import { decodeValue } from '../../../../lib/app/api/value-text.js'
import { nameOf } from '../../../../lib/core/protocol/path.js'
import type { OperationTxn, Txn, TxnBody } from '../../../../lib/core/tree/txn.js'
import type { CommandBatch } from '../../../../lib/recipes/log/log-znodes.js'
import { parseNote } from '../../../../lib/recipes/queue/stored/notes.js'
import type { Command, Result } from '../../../../lib/recipes/queue/table/commands.js'
import type { StoredCommands } from '../../../../lib/recipes/queue/table/commands.js'
import { byPlace } from '../../../../lib/recipes/queue/table/job-order.js'
import { JobTable } from '../../../../lib/recipes/queue/table/job-table.js'
import type { Job } from '../../../../lib/recipes/queue/table/job.js'
import { partsOf } from './history.js'
import { nameIn } from './large-jobs.js'

/** What a completed job has stored. */
export interface Kept {
  readonly result?: unknown
  readonly progress?: unknown
}

/** `data` names the job, and `run` is the id of the batch that has taken it. */
export type Change =
  | {
      readonly kind: 'put'
      readonly data: string
      readonly id: string | undefined
      readonly result: Result
    }
  /** `data` is that of its first job. */
  | { readonly kind: 'putAll'; readonly data: string; readonly result: Result }
  | { readonly kind: 'cancel' | 'purge' | 'runNow'; readonly id: string; readonly result: Result }
  | { readonly kind: 'await'; readonly id: string }
  | { readonly kind: 'pause'; readonly duration: number | undefined }
  /** `trim` stands for the removal of one completed job. */
  | { readonly kind: 'resume' | 'trim' }
  | { readonly kind: 'take'; readonly data: string; readonly owner: string; readonly run: string }
  /** `death` is no command, but the deletion of the owner's ephemeral. */
  | { readonly kind: 'leave' | 'death'; readonly owner: string }
  | { readonly kind: 'remove' | 'retry' | 'hasten'; readonly data: string }
  | ({ readonly data: string; readonly run: string } & (
      | { readonly kind: 'complete'; readonly kept: Kept | undefined; readonly result: Result }
      | { readonly kind: 'fail' | 'bury' | 'release' | 'requeue' | 'expire' }
      | { readonly kind: 'update'; readonly update: string; readonly result: Result }
      | { readonly kind: 'backOff'; readonly backoffMs: number }
      | { readonly kind: 'progress'; readonly value: unknown }
    ))

export interface Commit {
  readonly zxid: number
  /** The id of the session that has sent the txn. */
  readonly session: number | undefined
  readonly changes: readonly Change[]
  /** Set for a batch. Its time is by the leader's clock. */
  readonly batch?: { readonly time: number; readonly jobs: Jobs } | undefined
}

/** The unfinished jobs in the order of their places, and the others in that of their ends. */
export interface Jobs {
  readonly unfinished: readonly Row[]
  readonly dead: readonly string[]
  /** The data of each, and whether it is only awaited. */
  readonly completed: readonly string[]
}

export interface Row {
  readonly data: string
  readonly update: string | undefined
  readonly name: string | undefined
  readonly id: string | undefined
  readonly key: string | undefined
  readonly priority: number
  readonly createdAt: number
  readonly failures: number
  readonly deaths: number
  readonly delayMs: number
  readonly run: string | undefined
  readonly isAwaited: boolean
}

const WITH_BYTES = new Set([
  'put',
  'putAll',
  'replace',
  'update',
  'complete',
  'fail',
  'backOff',
  'bury',
  'move',
])

export class ChangeReader {
  /** It has had every batch, and no checkpoint. */
  readonly table: JobTable = new JobTable()
  /** The zxid of the last batch. */
  zxid = 0
  readonly #queue: string
  readonly #segments = new Map<string, Buffer>()
  readonly #owners = new Set<string>()

  constructor(queue: string) {
    this.#queue = queue
  }

  read(zxid: number, { body, time, origin }: Txn): Commit | undefined {
    const changes: Change[] = []
    let stored: CommandBatch<StoredCommands> | undefined
    for (const operation of operationsOf(body)) {
      if (operation.kind !== 'create' && operation.kind !== 'delete') continue
      if (!operation.path.startsWith(`${this.#queue}/`)) continue
      const [, role, name = ''] =
        /^(queue-batch|segment|owner)-(.*)/.exec(nameOf(operation.path)) ?? []
      const data = operation.kind === 'create' ? Buffer.from(operation.data ?? []) : undefined
      if (role === 'queue-batch' && data) stored = JSON.parse(String(data)) as typeof stored
      if (role === 'segment') this.#onSegment(name, data)
      if (role === 'owner' && data) this.#owners.add(name)
      else if (role === 'owner' && this.#owners.delete(name))
        changes.push({ kind: 'death', owner: name })
    }
    const session = origin?.session
    if (stored === undefined) return changes.length > 0 ? { zxid, session, changes } : undefined
    this.zxid = zxid
    changes.push(...this.#apply(stored, time))
    return { zxid, session, changes, batch: { time, jobs: this.#jobs() } }
  }

  /** The chunks of a segment are created in their order. It is lost with any of them. */
  #onSegment(znode: string, data: Buffer | undefined): void {
    const [name = '', index = '0'] = znode.split('.')
    const before = index === '0' ? [] : [this.#segments.get(name) ?? Buffer.of()]
    if (data === undefined) this.#segments.delete(name)
    else this.#segments.set(name, Buffer.concat([...before, data]))
  }

  /** A restore ends all sessions without a txn. */
  endSessions(): Change[] {
    const changes = Array.from(this.#owners, (owner): Change => ({ kind: 'death', owner }))
    this.#owners.clear()
    return changes
  }

  #apply({ commands: stored, seen }: CommandBatch<StoredCommands>, time: number): Change[] {
    const { table } = this
    const [run, [, ...commands]] = [String(seen), stored]
    const names = new Map(Array.from(table.jobs.values(), (job) => [job.number, this.#dataOf(job)]))
    const results = table.apply(stored, time, run)
    const changes: Change[] = []
    const takes: Change[] = []
    let offset = 0
    for (const [at, command] of commands.entries()) {
      const result = results[at]!
      const bytes = WITH_BYTES.has(command[0]) ? Number(command[1]) : 0
      const payload =
        bytes > 0
          ? this.#segments.get(stored[0]?.[2]?.id ?? run)!.subarray(offset, offset + bytes)
          : undefined
      offset += bytes
      if (command[0] !== 'take') changes.push(...changesOf(command, result, payload, names))
      else
        for (const number of result as number[]) {
          const data = this.#dataOf(table.jobs.get(number)!)
          takes.push({ kind: 'take', data, owner: command[1], run })
        }
    }
    return [...changes, ...takes]
  }

  #dataOf(job: Job): string {
    return partsOf(this.#valueOf(job)).data
  }

  #valueOf({ value }: Job): string {
    const { segment, start, bytes } = value!
    const data = this.#segments.get(segment.name)
    return data ? nameIn(data.subarray(start, start + bytes)) : 'deleted'
  }

  #jobs(): Jobs {
    const { jobs, dead, completed, time } = this.table
    const dataOf = (job: Job): string => this.#dataOf(job)
    const unfinished = [...jobs.values()]
      .filter(({ state, run }) => state === 'waiting' || (run && run.isCancelled !== true))
      .sort(byPlace)
      .map((job): Row => {
        const { id, key, priority, createdAt, failures, crashes: deaths } = job
        const [delayMs, run] = [Math.max(job.dueAt - time, 0), job.run?.id]
        const own = { ...partsOf(this.#valueOf(job)), name: job.options?.name, id, key, priority }
        return { ...own, createdAt, failures, deaths, delayMs, run, isAwaited: job.isAwaited }
      })
    const kept = Array.from(completed, (job) => `${dataOf(job)} ${job.isAwaited}`)
    return { unfinished, dead: Array.from(dead, dataOf), completed: kept }
  }
}

/** @param names The data of the jobs by their numbers. A put adds to it. */
function changesOf(
  command: Exclude<Command, { 0: 'take' }>,
  result: Result,
  payload: Buffer | undefined,
  names: Map<number, string>,
): Change[] {
  const inRun = (job: number, run: string) => ({ data: names.get(job) ?? 'unknown', run })
  switch (command[0]) {
    case 'put':
    case 'replace':
      if (typeof result === 'number') names.set(result, nameIn(payload))
      return [{ kind: 'put', data: nameIn(payload), id: command[2] ?? undefined, result }]
    case 'putAll':
      return [{ kind: 'putAll', data: payload!.toString('latin1', 0, command[2][0]![1]), result }]
    case 'update':
      return [
        {
          kind: 'update',
          ...inRun(command[2], command[3]),
          update: partsOf(payload!).update!,
          result,
        },
      ]
    case 'cancel':
    case 'purge':
    case 'runNow':
      return [{ kind: command[0], id: String(command[1]), result }]
    case 'await':
      return [{ kind: 'await', id: command[1] }]
    case 'pause':
      // A pause of 0 ms only reads the leader's clock.
      return command[1] === 0 ? [] : [{ kind: 'pause', duration: command[1] ?? undefined }]
    case 'resume':
      return [{ kind: 'resume' }]
    case 'leave':
      return [{ kind: 'leave', owner: command[1] }]
    case 'complete': {
      const kept = keptIn(typeof command[5] === 'string' ? Buffer.from(command[5]) : payload)
      return [{ kind: 'complete', ...inRun(command[2], command[3]), kept, result }]
    }
    case 'fail':
    case 'bury':
      return [{ kind: command[0], ...inRun(command[2], command[3]) }]
    case 'expire':
      return [{ kind: 'expire', ...inRun(command[1], command[2]) }]
    case 'backOff':
      return [{ kind: 'backOff', ...inRun(command[2], command[3]), backoffMs: command[4] }]
    case 'release':
      return [
        { kind: command[3] === null ? 'release' : 'requeue', ...inRun(command[1], command[2]) },
      ]
    case 'progress':
      return [
        { kind: 'progress', ...inRun(command[1], command[2]), value: decodeValue(command[3]) },
      ]
    case 'remove':
    case 'retry':
    case 'hasten':
      return result === true ? [{ kind: command[0], data: names.get(command[1])! }] : []
    case 'trim':
      return Array.from({ length: Number(result) }, () => ({ kind: 'trim' }))
    default:
      // Any other command must leave the jobs as they are.
      return []
  }
}

function keptIn(note: Buffer | undefined): Kept | undefined {
  const { result, progress } = parseNote(note)
  return (
    note && { result: result && decodeValue(result), progress: progress && decodeValue(progress) }
  )
}

export function operationsOf(body: TxnBody): readonly OperationTxn[] {
  switch (body.kind) {
    case 'multi':
      return body.operations
    case 'create':
    case 'delete':
    case 'setData':
      return [body]
    case 'closeSession':
      return body.paths.map((path) => ({ kind: 'delete', path }))
    case 'register':
      return body.closed.flatMap(operationsOf)
    default:
      return []
  }
}
