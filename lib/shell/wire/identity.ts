/**
 * Codecs for the values that identify a session's opening request, a replica's start, a process,
 * and the voters.
 */
import type { Incarnation, ProcessIdentity } from '../../core/protocol/member.js'
import type { SessionOrigin } from '../../core/protocol/request.js'
import type { Registry, RegistryRow } from '../../core/zab/entry.js'
import { list, optional, record } from './codec.js'
import type { Codec } from './codec.js'
import { countOf, fieldsOf, listOf, nameOf, uint32Of, unexpected, zxidOf } from './field.js'

/** Limit for decoded lists of voters. It is far above the size of any real ensemble. */
const VOTERS_MAX = 255

export const SESSION_ORIGIN: Codec<SessionOrigin> = record({
  replica: uint32Of,
  incarnationKey: uint32Of,
  view: countOf,
  number: countOf,
})

export const INCARNATION: Codec<Incarnation> = record({
  databaseId: nameOf,
  incarnation: countOf,
  incarnationKey: uint32Of,
})

export const PROCESS: Codec<ProcessIdentity | undefined> = optional(
  record<ProcessIdentity>({
    bootId: nameOf,
    pidNamespace: nameOf,
    pid: countOf,
    startTime: countOf,
  }),
)

const VOTERS: Codec<readonly RegistryRow[]> = list(
  record<RegistryRow>({
    replica: uint32Of,
    databaseId: nameOf,
    incarnation: countOf,
    incarnationKey: uint32Of,
  }),
  VOTERS_MAX,
)

/**
 * A registry is encoded as `[asOf, voters]`. After the first change of the voters, `voterIds` is a
 * third field.
 */
export const REGISTRY: Codec<Registry> = {
  encode: ({ asOf, voters, voterIds }) => {
    const fields = [asOf, VOTERS.encode(voters)]
    return voterIds === undefined ? fields : [...fields, voterIds]
  },
  decode: (value) => {
    const isPlain = Array.isArray(value) && value.length === 2
    const fields = fieldsOf(value, isPlain ? 2 : 3)
    const [asOf, voters] = [zxidOf(fields[0]), VOTERS.decode(fields[1])]
    return isPlain ? { asOf, voters } : { asOf, voters, voterIds: voterIdsOf(fields[2]) }
  },
}

/** Ids of voters, ascending. */
export function voterIdsOf(value: unknown): readonly number[] {
  const ids = listOf(value, VOTERS_MAX, uint32Of)
  const isAscending = ids.every((id, index) => id > (ids[index - 1] ?? 0))
  if (ids.length === 0 || !isAscending) throw unexpected('ascending ids of voters', value)
  return ids
}
