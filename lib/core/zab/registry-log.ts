/**
 * The voter ids, and the database that holds the vote of each, according to the whole log,
 * committed or not.
 *
 * A txn that gives a database its vote counts as soon as it is in this member's log. Otherwise a
 * stale leader that believes it is established could make a majority with a database that has been
 * replaced. A change of the voters also counts as soon as it is logged. Truncating either kind of
 * txn from the log undoes its effect.
 */
import { assert } from '../base/assert.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Incarnation } from '../protocol/member.js'
import type { RecoveredLog, Registration, Registry, RegistryRow, VoterChange } from './entry.js'

type Change = Registration | VoterChange

interface State {
  readonly rows: Map<number, RegistryRow>
  voterIds: readonly number[] | undefined
}

export class RegistryLog {
  #base: Registry
  /** Changes of the registry in the log after `#base`, ascending by zxid. */
  #tail: { readonly zxid: Zxid; readonly change: Change }[] = []
  #state: State

  constructor(base: Registry) {
    this.#base = base
    this.#state = stateOf(base)
  }

  /** Ids of all voters, ascending; `undefined` if `ZabOptions.voterIds` applies. */
  get voterIds(): readonly number[] | undefined {
    return this.#state.voterIds
  }

  /**
   * True if some database holds the vote of `replica`, even if `replica` has not joined the voters
   * yet.
   */
  has(replica: number): boolean {
    return this.#state.rows.has(replica)
  }

  /**
   * True if this database holds the vote of `replica`, and `incarnation` is the registered one or
   * newer.
   */
  matches(replica: number, incarnation: Incarnation): boolean {
    const row = this.#state.rows.get(replica)
    if (row === undefined || row.databaseId !== incarnation.databaseId) return false
    return !isOldCopy(row, incarnation)
  }

  /**
   * If `incarnation` belongs to an old copy of the database that holds the vote of `replica`,
   * returns the newest known incarnation of that database. Otherwise returns `undefined`.
   */
  newerThan(replica: number, incarnation: Incarnation): Incarnation | undefined {
    const row = this.#state.rows.get(replica)
    if (row === undefined || row.databaseId !== incarnation.databaseId) return undefined
    if (!isOldCopy(row, incarnation)) return undefined
    return {
      databaseId: row.databaseId,
      incarnation: row.incarnation,
      incarnationKey: row.incarnationKey,
    }
  }

  /**
   * Zxid of the txn that granted the vote of `replica` to its current database. If `#base` already
   * includes that txn, returns `#base.asOf`.
   */
  grantedAt(replica: number): Zxid {
    const grant = this.#tail.findLast(({ change }) => {
      return !isVoterChange(change) && change.vote && change.replica === replica
    })
    return grant?.zxid ?? this.#base.asOf
  }

  /** True if a txn after `zxid` changes the voters. Changes that `#base` includes do not count. */
  isChangedAfter(zxid: Zxid): boolean {
    return this.#tail.some((each) => each.zxid > zxid && isVoterChange(each.change))
  }

  /**
   * Zxid of the newest txn that registers a database or changes the voters; 0 if `#base` includes
   * all such txns.
   */
  get changedAt(): Zxid {
    return this.#tail.at(-1)?.zxid ?? 0
  }

  /**
   * The registry as of the zxid `asOf`. If `#base` is newer than `asOf`, the result equals `#base`.
   */
  snapshot(asOf: Zxid): Registry {
    return registryOf(Math.max(asOf, this.#base.asOf), this.#at(asOf))
  }

  add(zxid: Zxid, change: Change): void {
    // After a NEWLEADER, the leader's registry is the base. It may already include entries that are
    // being logged now.
    if (zxid <= this.#base.asOf) return
    assert((this.#tail.at(-1)?.zxid ?? 0) < zxid, 'registry changes must be logged in zxid order')
    this.#tail.push({ zxid, change })
    apply(this.#state, change)
  }

  truncate(after: Zxid): void {
    const length = this.#tail.length
    while ((this.#tail.at(-1)?.zxid ?? 0) > after) this.#tail.pop()
    if (this.#tail.length !== length) this.#recount()
  }

  /** Called when entries up to `upTo` leave the log: their changes become part of the base. */
  fold(upTo: Zxid): void {
    this.#base = this.snapshot(upTo)
    this.#tail = this.#tail.filter(({ zxid }) => zxid > upTo)
  }

  /**
   * Replaces `#base` with a leader's registry. Changes in log entries after `base.asOf` still
   * apply.
   */
  replace(base: Registry): void {
    this.#base = base
    this.#tail = this.#tail.filter(({ zxid }) => zxid > base.asOf)
    this.#recount()
  }

  #recount(): void {
    this.#state = this.#at(Infinity)
  }

  #at(upTo: Zxid): State {
    const state = stateOf(this.#base)
    for (const { zxid, change } of this.#tail) if (zxid <= upTo) apply(state, change)
    return state
  }
}

/**
 * Ids of all voters according to a recovered log, ascending; `undefined` if `ZabOptions.voterIds`
 * applies.
 */
export function voterIdsOf({
  meta,
  entries,
}: Pick<RecoveredLog<unknown>, 'meta' | 'entries'>): readonly number[] | undefined {
  const registry = new RegistryLog(meta.registry)
  for (const { zxid, registration } of entries)
    if (registration !== undefined) registry.add(zxid, registration)
  return registry.voterIds
}

export function isVoterChange(change: Change): change is VoterChange {
  return 'voterIds' in change
}

function stateOf({ voters, voterIds }: Registry): State {
  return { rows: new Map(voters.map((row) => [row.replica, row])), voterIds }
}

/** Builds a `Registry`. It has `voterIds` only once the voters have changed. */
function registryOf(asOf: Zxid, { rows, voterIds }: State): Registry {
  const voters = [...rows.values()].sort((a, b) => a.replica - b.replica)
  return voterIds === undefined ? { asOf, voters } : { asOf, voters, voterIds }
}

function apply(state: State, change: Change): void {
  if (!isVoterChange(change)) return register(state.rows, change)
  state.voterIds = change.voterIds
  if (change.removed !== undefined) state.rows.delete(change.removed)
}

function register(rows: Map<number, RegistryRow>, registration: Registration): void {
  const row = rows.get(registration.replica)
  const same = row?.databaseId === registration.databaseId
  // A registration that grants no vote can only update the incarnation of the database that holds
  // the vote.
  if (!registration.vote && !same) return
  // A registration without a vote is also ignored if it comes from an old copy of the database.
  if (!registration.vote && row !== undefined && isOldCopy(row, registration)) return
  const { replica, databaseId, incarnation, incarnationKey } = registration
  rows.set(replica, { replica, databaseId, incarnation, incarnationKey })
}

/**
 * Compares two incarnations of one database. True if the second one was opened from an outdated
 * copy of the file.
 */
export function isOldCopy(
  newest: Incarnation,
  { incarnation, incarnationKey }: Incarnation,
): boolean {
  if (incarnation > newest.incarnation) return false
  return incarnation < newest.incarnation || incarnationKey !== newest.incarnationKey
}
