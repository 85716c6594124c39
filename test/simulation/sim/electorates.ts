/** The lists of voters in the members' logs. They differ while the voters change. */
import type { Disk } from '../../../lib/testing/disk.js'
import type { Machine } from '../../../lib/testing/machine.js'
import type { World } from '../../../lib/testing/world.js'
import type { VoterChange } from '../../../lib/core/zab/entry.js'
import { compareHistories, majorityOf } from '../../../lib/core/zab/election.js'

/** The newest list on that disk. */
export function listOn(disk: Disk, { firstVoterIds }: World): readonly number[] {
  const { asOf, voterIds } = disk.meta.registry
  const newest = disk.entries.findLast(({ zxid, registration }) => {
    return zxid > asOf && registration !== undefined && 'voterIds' in registration
  })
  const change = newest?.registration as VoterChange | undefined
  return change?.voterIds ?? voterIds ?? firstVoterIds
}

/** Every list of voters that an election or a leader's quorum may use now. */
export function listsIn(world: World): readonly (readonly number[])[] {
  if (!world.options.canVotersChange) return [world.voterIds]
  const lists = world.machines.flatMap((machine) => {
    const inMemory = machine.process?.replica.loaded?.zab.voterIds
    const onDisk = listOn(machine.disk, world)
    return inMemory === undefined ? [onDisk] : [onDisk, inMemory]
  })
  return [world.voterIds, ...lists]
}

/**
 * True if an old copy has the present list of voters. With an older list it could lead, because no
 * majority of that list may be left to recognize it as old.
 */
export function hasPresentList(copy: Disk, world: World): boolean {
  const list = String(listOn(copy, world))
  return listsIn(world).every((each) => String(each) === list)
}

/** True if these machines hold a majority of the votes in that list. */
export function isMajority(machines: readonly Machine[], voterIds: readonly number[]): boolean {
  const votes = machines.filter(({ id, hasVote }) => hasVote && voterIds.includes(id))
  return votes.length >= majorityOf(voterIds.length)
}

/** Positive if the first has the newer log. */
export function compareDisks(one: Disk, other: Disk): number {
  const [a, b] = [one, other].map(({ lastZxid, meta: { currentEpoch } }) => {
    return { lastZxid, currentEpoch }
  })
  return a === undefined || b === undefined ? 0 : compareHistories(a, b)
}
