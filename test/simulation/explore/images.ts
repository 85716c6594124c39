/** Disks that members start with. */
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import { VOTER_IDS, incarnationKeyOf } from './machine.js'
import type { Image } from './machine.js'

/** An empty database. `name` distinguishes it from others of the same member. */
export function emptyImage(id: number, name = 'a'): Image {
  return {
    meta: {
      clusterId: '',
      databaseId: `${id}${name}`,
      voter: false,
      acceptedEpoch: 0,
      currentEpoch: 0,
      registry: { asOf: 0, voters: [] },
    },
    incarnation: 0,
    base: 0,
    entries: [],
  }
}

/** A member of an ensemble that was formed by these voters, or else by the first three. */
export function memberImage(
  id: number,
  epochs: { readonly accepted: number; readonly current: number },
  entries: readonly Entry<unknown>[],
  {
    base = 0,
    voterIds = VOTER_IDS,
  }: { readonly base?: number; readonly voterIds?: readonly number[] } = {},
): Image {
  const voters = voterIds.map((replica) => {
    const incarnationKey = incarnationKeyOf(replica, 1)
    return { replica, databaseId: `${replica}a`, incarnation: 1, incarnationKey }
  })
  return {
    meta: {
      clusterId: 'c',
      databaseId: `${id}a`,
      voter: voterIds.includes(id),
      acceptedEpoch: epochs.accepted,
      currentEpoch: epochs.current,
      registry: { asOf: 0, voters },
    },
    incarnation: 1,
    base,
    entries: entries.filter(({ zxid }) => zxid > base),
  }
}

/** Entries by position, as `epoch:counter`. */
export function logOf(...positions: string[]): Entry<string>[] {
  return positions.map((position) => {
    const [epoch = 0, counter = 0] = position.split(':').map(Number)
    return { zxid: makeZxid(epoch, counter), txn: `t${position}` }
  })
}
