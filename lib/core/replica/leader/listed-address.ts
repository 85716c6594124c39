/**
 * Finds the address that the list of members gets in place of a wildcard, at which every other
 * machine would dial itself. docs/internals/members.md has the reasons.
 */
import type { Member } from '../../protocol/member.js'
import { hasWildcard, reachedBy, withHostOf } from '../../protocol/wildcard.js'
import type { ListedServer } from '../../protocol/voter-list.js'

/** What a leader knows about the addresses of the members. */
export interface AddressSources {
  readonly ownId: number
  /** The list before the change. */
  readonly stored: readonly ListedServer[]
  /** The addresses in the leader's options. */
  readonly configured: ReadonlyMap<number, string> | undefined
  /** The handshakes of the linked voters, with those of the new list. */
  readonly voters: readonly Member[]
}

const LOOPBACK = /^tcp:\/\/(127\.[\d.]+|\[::1\]|localhost):/i

/**
 * Returns the line without a wildcard. A voter's address is '' if nobody knows one. The members
 * then dial the one in their options.
 *
 * @param isRequested True if the request names this line. It may then change the port.
 */
export function withoutWildcard(
  server: ListedServer,
  isRequested: boolean,
  { ownId, stored, configured, voters }: AddressSources,
): ListedServer {
  const { id, address } = server
  if (!hasWildcard(address)) return server
  const option = configured?.get(id) ?? ''
  const announced = id === ownId ? option : voters.find((each) => each.replicaId === id)?.address
  const told = voters
    .flatMap(
      ({ voterAddresses, configuredAddresses = [] }) => voterAddresses ?? configuredAddresses,
    )
    .flatMap(([voter, each]) => (voter === id ? each : []))
    // A voter on the same machine may use an address that no other machine can.
    .sort((a, b) => Number(LOOPBACK.test(a)) - Number(LOOPBACK.test(b)))
  const known = [stored.find((each) => each.id === id)?.address, option, announced, ...told].find(
    (each) => each !== undefined && each !== '' && !hasWildcard(each),
  )
  // The others may reach the port of a container under another number.
  const hasNewPort = isRequested && address !== announced
  if (known !== undefined)
    return { ...server, address: hasNewPort ? withHostOf(known, address) : known }
  // No member dials an observer's line, so it stays as the operator has written it.
  if (server.isObserver === true) return server
  // This leader dials a wildcard only for a member on its own machine.
  const isLocal = id !== ownId && hasWildcard(option)
  return { ...server, address: isLocal ? reachedBy(address) : '' }
}
