/**
 * Limits the faults to those that an ensemble must survive. Crashes, pauses and broken links are
 * unlimited, and observers may lose all data. A majority of the voting databases always keeps its
 * data.
 *
 * An old copy comes back only if the others can recognize it. So every other voting database must
 * have a decided, newer opening on its disk; otherwise the copy looks like a restart. And the copy
 * must not be opened as often as the original; otherwise its counter proves nothing.
 */
import type { Disk } from '../../../../lib/testing/disk.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import type { World } from '../../../../lib/testing/world.js'
import type { RegisterTxn, Txn } from '../../../../lib/core/tree/txn.js'
import { isSame } from '../checkers/order/prefix.js'
import type { Decided } from '../decided.js'
import { hasPresentList, isMajority, listsIn } from '../electorates.js'

interface OldCopy {
  readonly databaseId: string
  /**
   * The newest opening of the original that all other voters know; Infinity if they know another
   * database id.
   */
  readonly incarnation: number
}

export class Budget {
  readonly #world: World
  readonly #decided: Decided
  readonly #oldCopies = new Map<Machine, OldCopy>()
  #isSpent = false

  constructor(world: World, decided: Decided) {
    this.#world = world
    this.#decided = decided
  }

  /** True while a majority of the databases that vote keeps its data without this one. */
  mayLose(machine: Machine): boolean {
    if (this.#isSpent) return false
    const others = this.#world.machines.filter((each) => each !== machine)
    // Otherwise the members of the first list would bootstrap a new ensemble.
    const { firstVoterIds } = this.#world
    const isFirst = others.every(
      ({ id, disk }) => !firstVoterIds.includes(id) || disk.lastZxid === 0,
    )
    if (isFirst && firstVoterIds.includes(machine.id)) return false
    return listsIn(this.#world).every((list) => {
      if (list.includes(machine.id)) return isMajority(others, list)
      // It has its vote, and may become a voter before a leader notices its loss.
      return !machine.hasVote || isMajority(others, [...list, machine.id])
    })
  }

  /** Records that the machine has lost data. */
  lose(machine: Machine): void {
    machine.lostDatabaseId = machine.disk.meta.databaseId
    this.#oldCopies.delete(machine)
  }

  /** Records the loss of a majority. No further data is lost after it. */
  spend(): void {
    this.#isSpent = true
  }

  mayRestore(machine: Machine, copy: Disk): boolean {
    if (!hasPresentList(copy, this.#world)) return false
    return this.mayLose(machine) && this.#knownBy(machine, copy) > copy.incarnation
  }

  restore(machine: Machine, copy: Disk): void {
    const known = this.#knownBy(machine, copy)
    machine.disk = copy
    this.lose(machine)
    this.#oldCopies.set(machine, { databaseId: copy.meta.databaseId, incarnation: known })
  }

  /** True if the machine's database is an old copy that was not recognized yet. */
  isOldCopy(machine: Machine): boolean {
    const { databaseId, voter } = machine.disk.meta
    return voter && this.#oldCopies.get(machine)?.databaseId === databaseId
  }

  /** False if another opening would make an old copy look like its original. */
  mayRestart(machine: Machine): boolean {
    if (!this.isOldCopy(machine)) return true
    return machine.disk.incarnation < (this.#oldCopies.get(machine)?.incarnation ?? 0)
  }

  /**
   * The newest opening of that database that is decided and on the disk of everybody else who
   * votes; 0 if none.
   */
  #knownBy(machine: Machine, copy: Disk): number {
    const { databaseId } = copy.meta
    const others = this.#world.machines.filter((each) => each !== machine && each.isVoting)
    // Votes for earlier ids of the database do not show that the copy is old.
    const named = this.#decided.entries.findLast(({ txn }) => {
      return openingOf(txn, machine.id)?.incarnation.databaseId === databaseId
    })
    const entry = this.#decided.entries.findLast(({ zxid, txn }) => {
      const opening = openingOf(txn, machine.id)
      if (opening === undefined) return false
      const isNewer =
        opening.incarnation.databaseId === databaseId
          ? opening.incarnation.incarnation > copy.incarnation
          : opening.vote && zxid > (named?.zxid ?? 0)
      return isNewer && others.every(({ disk }) => holds(disk, { zxid, txn }))
    })
    const known = entry && openingOf(entry.txn, machine.id)?.incarnation
    if (known === undefined) return 0
    return known.databaseId === databaseId ? known.incarnation : Infinity
  }
}

function openingOf({ body }: Txn, replica: number): RegisterTxn | undefined {
  return body.kind === 'register' && body.replica === replica ? body : undefined
}

function holds(disk: Disk, entry: Parameters<typeof isSame>[0]): boolean {
  if (disk.base >= entry.zxid) return true
  const found = disk.entries.findLast(({ zxid }) => zxid <= entry.zxid)
  return found !== undefined && isSame(found, entry)
}
