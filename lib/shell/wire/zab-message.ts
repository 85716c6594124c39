/** The fields of Zab's own messages. Their codes are 1 … 14 and 23. */
import type { Txn } from '../../core/tree/txn.js'
import type { Entry } from '../../core/zab/entry.js'
import type { MemberState, Vote, ZabMessage } from '../../core/zab/message.js'
import { EPOCH_ENDS_MAX } from '../../core/base/limits.js'
import { list, record, word } from './codec.js'
import type { Codec, Variants } from './codec.js'
import { ENTRY } from './entry.js'
import { booleanOf, countOf, epochOf, nameOf, uint32Of, unexpected, zxidOf } from './field.js'
import { REGISTRY } from './identity.js'

const STATES: readonly MemberState[] = ['looking', 'following', 'leading', 'observing']
const VOTE = record<Vote>({ leader: uint32Of, epoch: epochOf, zxid: zxidOf })
const PULSE = { epoch: epochOf, number: countOf }

const ENTRIES: Codec<readonly Entry<Txn>[]> = {
  encode: list(ENTRY).encode,
  decode: (value) => checkProposed(list(ENTRY).decode(value)),
}

/**
 * Returns the entries of a proposal. @throws WireError unless there is at least one, and their
 * zxids ascend.
 */
export function checkProposed(entries: readonly Entry<Txn>[]): readonly Entry<Txn>[] {
  if (entries.length === 0) throw unexpected('at least one log entry in a proposal', 0)
  let previous = 0
  for (const { zxid } of entries) {
    if (zxid <= previous) throw unexpected('ascending zxids in a proposal', zxid)
    previous = zxid
  }
  return entries
}

export const ZAB_MESSAGES: Variants<ZabMessage<Txn>> = {
  notification: [
    1,
    {
      state: word(STATES),
      round: countOf,
      vote: VOTE,
      voter: booleanOf,
      empty: booleanOf,
      established: booleanOf,
    },
  ],
  followerInfo: [
    2,
    {
      acceptedEpoch: epochOf,
      voter: booleanOf,
      empty: booleanOf,
      role: word(['voter', 'observer']),
    },
  ],
  leaderInfo: [3, { epoch: epochOf }],
  ackEpoch: [
    4,
    {
      epoch: epochOf,
      fresh: booleanOf,
      currentEpoch: epochOf,
      lastZxid: zxidOf,
      voter: booleanOf,
      empty: booleanOf,
      epochEnds: list(zxidOf, EPOCH_ENDS_MAX),
      needsSnapshot: booleanOf,
    },
  ],
  diff: [5, { from: zxidOf }],
  snap: [6, { start: zxidOf }],
  newLeader: [
    7,
    {
      epoch: epochOf,
      clusterId: nameOf,
      lastZxid: zxidOf,
      registry: REGISTRY,
      bootstrap: booleanOf,
    },
  ],
  ackNewLeader: [8, { epoch: epochOf, lastZxid: zxidOf, voter: booleanOf }],
  upToDate: [9, { epoch: epochOf, committed: zxidOf }],
  proposal: [10, { entries: ENTRIES }],
  ack: [11, { zxid: zxidOf, voter: booleanOf }],
  commit: [12, { zxid: zxidOf }],
  ping: [13, PULSE],
  pong: [14, PULSE],
  commitIfDurable: [23, { zxid: zxidOf }],
}
