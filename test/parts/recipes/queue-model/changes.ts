/**
 * Translates the committed txns of a simulated ensemble into changes of a queue's items. It knows
 * only the stored format (docs/internals/queue.md), which all releases share. Whether a change was
 * allowed is for replay.ts to decide.
 */
import type { OperationTxn, Txn, TxnBody } from '../../../../lib/core/tree/txn.js'
import {
  crashNoteOf,
  isMarker,
  itemOf,
  parseItemName,
  parseRegistration,
  idAndKeyOf,
} from '../../../../lib/recipes/old-queue/znodes/queue-format.js'

/** What the name of a new znode tells of its item. */
export interface Stored {
  readonly path: string
  readonly id: string | undefined
  readonly key: string | undefined
  readonly priority: number
  readonly isTemporary: boolean
  readonly delayMs: number
}

/** The first line of a completed job's znode. */
export interface Kept {
  readonly result?: unknown
  readonly progress?: unknown
  readonly attempts: number
}

/** `data` names the item, as it is after the change. */
export type Change =
  /** A put. It has no `stored` if it has written an item in place. */
  | { readonly kind: 'write'; readonly data: string; readonly stored?: Stored }
  | { readonly kind: 'move' | 'revive'; readonly data: string; readonly stored: Stored }
  | { readonly kind: 'lock'; readonly data: string; readonly path: string }
  | { readonly kind: 'unlock' | 'death' | 'fail' | 'bury'; readonly data: string }
  | { readonly kind: 'remove'; readonly data: string; readonly kept?: Kept | undefined }
  | { readonly kind: 'progress' | 'end progress'; readonly data: string; readonly value: string }
  | { readonly kind: 'cancel running' | 'remove completed'; readonly data: string }
  /** The deletion of the lock or the key marker of a job that was cancelled while it ran. */
  | { readonly kind: 'release'; readonly data: string; readonly part: 'holder' | 'key' }
  | { readonly kind: 'end retry delay' | 'remove letter'; readonly data: string }
  | { readonly kind: 'notice crash'; readonly data: string; readonly dueAt: number }
  | { readonly kind: 'pause'; readonly duration: number | undefined }
  | { readonly kind: 'end pause'; readonly isTimed: boolean }
  | { readonly kind: 'registrations'; readonly count: number }

interface Write {
  readonly kind: 'create' | 'delete' | 'setData'
  readonly path: string
  readonly folder: string
  readonly name: string
  readonly data: string
}

export class ChangeReader {
  readonly #queue: string
  /** The data of the items and of the dead letters, by their names. */
  readonly #items = new Map<string, { readonly data: string; readonly path: string }>()
  readonly #letters = new Map<string, string>()
  readonly #completed = new Map<string, string>()
  /** The values of the znodes in `progress`, by their names. */
  readonly #progress = new Map<string, string>()
  /** What the deletions of cancelled jobs' locks and key markers will mean, by their names. */
  readonly #releases = new Map<string, Change & { readonly kind: 'release' }>()
  /** The names of the locked items. */
  readonly #locks = new Set<string>()
  readonly #registrations = new Set<string>()
  readonly #notes = new Set<string>()

  constructor(queue: string) {
    this.#queue = queue
  }

  read({ body }: Txn): Change[] {
    const writes = operationsOf(body).flatMap((operation) => this.#writeOf(operation))
    const isSessionEnd = body.kind === 'closeSession' || body.kind === 'register'
    const changes: Change[] = []
    while (writes.length > 0) {
      const change = this.#changeOf(writes.shift()!, writes)
      if (change === undefined) continue
      changes.push(isSessionEnd && change.kind === 'unlock' ? { ...change, kind: 'death' } : change)
    }
    return changes
  }

  /** A restore ends all sessions without a txn. */
  endSessions(): Change[] {
    const locked = [...this.#locks].flatMap((name) => this.#items.get(name) ?? [])
    this.#locks.clear()
    this.#registrations.clear()
    const deaths = locked.map(({ data }): Change => ({ kind: 'death', data }))
    const releases = [...this.#releases.values()].filter(({ part }) => part === 'holder')
    for (const [name, { part }] of this.#releases)
      if (part === 'holder') this.#releases.delete(name)
    return [...deaths, ...releases, { kind: 'registrations', count: 0 }]
  }

  #writeOf(operation: OperationTxn): Write[] {
    if (operation.kind === 'check' || !operation.path.startsWith(`${this.#queue}/`)) return []
    const { kind, path } = operation
    const [folder = '', name, deeper] = path.slice(this.#queue.length + 1).split('/')
    if (name === undefined || deeper !== undefined) return []
    const data = kind === 'delete' ? '' : Buffer.from(operation.data ?? []).toString()
    return [{ kind, path, folder, name, data }]
  }

  /** @param later The other writes of the txn. Those that belong to this change are taken out. */
  #changeOf(write: Write, later: Write[]): Change | undefined {
    if (isItem(write)) return this.#itemChange(write, later)
    const release = this.#releases.get(write.name)
    const mayRelease = write.folder === 'locks' || write.folder === 'temporary'
    if (mayRelease && write.kind === 'delete' && this.#releases.delete(write.name)) return release
    if (write.folder === 'completed' && write.kind === 'delete')
      return { kind: 'remove completed', data: this.#completed.get(write.name)! }
    if (write.folder === 'progress') return this.#progressChange(write)
    if (write.folder === 'locks') return this.#lockChange(write, later)
    if (write.folder === 'begun') return this.#crashChange(write)
    if (write.folder === 'retries') return this.#retryChange(write)
    if (write.folder !== 'dead' || write.kind !== 'delete') return undefined
    const data = this.#letters.get(write.name)!
    const creation = takeOut(later, (other) => other.kind === 'create' && isItem(other))
    if (creation === undefined) return { kind: 'remove letter', data }
    return { kind: 'revive', data: creation.data, stored: this.#store(creation) }
  }

  #itemChange(write: Write, later: Write[]): Change | undefined {
    const { kind, name, path } = write
    if (kind === 'create') return { kind: 'write', data: write.data, stored: this.#store(write) }
    const { data } = this.#items.get(name)!
    // A replacement writes the entry of the id after the item.
    const isReplacement = later.some((other) => other.kind === 'setData' && isMarker(other.name))
    if (kind === 'setData') {
      // A delayed item is written to learn the leader's time.
      if (!isReplacement && parseItemName(name)!.delayMs > 0) return undefined
      if (!isReplacement) return (this.#locks.delete(name), { kind: 'fail', data: write.data })
      this.#items.set(name, { data: write.data, path })
      takeOut(later, (other) => other.kind === 'create' && other.name.startsWith(`${name}@`))
      return { kind: 'write', data: write.data }
    }
    this.#items.delete(name)
    const isNew = (other: Write): boolean => isItem(other) || other.folder === 'dead'
    const creation = takeOut(later, (other) => other.kind === 'create' && isNew(other))
    if (creation === undefined) return this.#removal(data, later)
    if (creation.folder !== 'dead') {
      const stored = this.#store(creation)
      return { kind: isReplacement ? 'write' : 'move', data: creation.data, stored }
    }
    this.#letters.set(creation.name, creation.data)
    return { kind: 'bury', data: creation.data }
  }

  #cancellation(name: string, later: Write[]): Change | undefined {
    const { data } = this.#items.get(name)!
    if (!takeOut(later, (other) => other.name === name && isItem(other))) return undefined
    this.#items.delete(name)
    const { keyMarker } = parseItemName(name)!
    this.#releases.set(name, { kind: 'release', data, part: 'holder' })
    if (keyMarker) this.#releases.set(keyMarker, { kind: 'release', data, part: 'key' })
    return { kind: 'cancel running', data }
  }

  #removal(data: string, later: Write[]): Change {
    const record = takeOut(
      later,
      (one) => one.folder === 'completed' && one.data.endsWith(`\n${data}`),
    )
    if (record === undefined) return { kind: 'remove', data }
    this.#completed.set(record.name, data)
    return { kind: 'remove', data, kept: JSON.parse(record.data.split('\n')[0]!) as Kept }
  }

  #progressChange({ kind, name, data }: Write): Change | undefined {
    const item = this.#items.get(name.replace(/@\d+$/, ''))
    if (kind === 'delete')
      return item && { kind: 'end progress', data: item.data, value: this.#progress.get(name)! }
    const { progress } = JSON.parse(data) as { progress: string }
    this.#progress.set(name, progress)
    return { kind: 'progress', data: item?.data ?? name, value: progress }
  }

  #lockChange({ kind, name, path, data }: Write, later: Write[]): Change | undefined {
    if (name.startsWith('paused')) {
      const isTimed = name !== 'paused'
      if (kind === 'delete') return { kind: 'end pause', isTimed }
      return { kind: 'pause', duration: isTimed ? Number(data) : undefined }
    }
    if (data === 'cancelled') return this.#cancellation(name, later)
    const item = this.#items.get(name)
    if (kind === 'delete')
      return this.#locks.delete(name) && item ? { kind: 'unlock', data: item.data } : undefined
    // A lock that the same txn deletes only checks that there is none.
    if (takeOut(later, (other) => other.kind === 'delete' && other.path === path)) return undefined
    this.#locks.add(name)
    return item && { kind: 'lock', ...item }
  }

  /** A late failure writes the same note again. */
  #crashChange({ name, data }: Write): Change | undefined {
    const [item, note] = [this.#items.get(itemOf(name)), crashNoteOf(Buffer.from(data))]
    if (!item || !note || this.#notes.has(name + data)) return undefined
    this.#notes.add(name + data)
    return { kind: 'notice crash', data: item.data, dueAt: note.dueAt }
  }

  #retryChange({ kind, name }: Write): Change | undefined {
    if (parseRegistration(name) !== undefined) {
      if (kind === 'delete') this.#registrations.delete(name)
      else this.#registrations.add(name)
      return { kind: 'registrations', count: this.#registrations.size }
    }
    const item = this.#items.get(/^(.*)@\d+-0+$/.exec(name)?.[1] ?? '')
    return item && kind === 'create' ? { kind: 'end retry delay', data: item.data } : undefined
  }

  #store({ name, path, data }: Write): Stored {
    const item = parseItemName(name)!
    const [{ id, key }, { priority, isTemporary, delayMs }] = [idAndKeyOf(item), item]
    this.#items.set(name, { data, path })
    return { path, id, key, priority, isTemporary, delayMs }
  }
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

function isItem({ folder, name }: Write): boolean {
  return (folder === 'items' || folder === 'temporary') && name.startsWith('item-')
}

function takeOut(writes: Write[], test: (write: Write) => boolean): Write | undefined {
  const at = writes.findIndex(test)
  return at < 0 ? undefined : writes.splice(at, 1)[0]
}
