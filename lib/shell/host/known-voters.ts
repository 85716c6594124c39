/**
 * The known addresses of the voters. They come from the options, from the decided list, and from
 * the handshakes of other voters. So a member that was away during changes finds the leader if any
 * of these addresses is still valid.
 */
import type { Member } from '../../core/protocol/member.js'
import { VOTERS_MAX, isNameAndNumber, isSpellingOf } from '../../core/protocol/voter-list.js'
import type { ListedVoter } from '../../core/protocol/voter-list.js'
import { hasWildcard, reachedBy } from '../../core/protocol/wildcard.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { addressIn } from '../transport/address.js'

type Addresses = ReadonlyMap<number, readonly string[]>

/**
 * The maximum total length of the addresses in a handshake, because a handshake must stay small.
 */
const ADVERTISED_UNITS_MAX = 2000

export class KnownVoters {
  readonly #first: ReadonlyMap<number, string>
  readonly #areSlots: boolean
  #known: Addresses

  /**
   * @param first The addresses in the options.
   * @param areSlots True in a shared directory. Its addresses follow from the ids, so they cannot
   *   be wrong.
   */
  constructor(first: ReadonlyMap<number, string> = new Map(), areSlots: boolean = false) {
    this.#areSlots = areSlots
    this.#first = first
    this.#known = this.#merged([])
  }

  /**
   * Replaces the known addresses by those of a decided list and of the options. Returns all
   * addresses to dial, the decided ones first.
   */
  decided(voters: readonly ListedVoter[]): Addresses {
    this.#known = this.#merged(voters.map(({ id, address }) => [id, address]))
    return this.#known
  }

  /**
   * Adds the addresses that linked voters have sent. Addresses from non-voters are ignored, because
   * a non-voter could otherwise make this replica dial any address.
   *
   * @returns All addresses to dial; `undefined` if none is new.
   */
  told(peers: readonly Member[]): Addresses | undefined {
    const voters = peers.filter(({ replicaId }) => this.#known.has(replicaId))
    const told = voters.flatMap(({ voterAddresses = [] }) => voterAddresses)
    const isNew = told.some(([id, address]) => this.#known.get(id)?.includes(address) !== true)
    if (!isNew) return undefined
    const known = [...this.#known].flatMap(([id, addresses]) =>
      addresses.map((address) => [id, address] as const),
    )
    this.#known = this.#merged([...known, ...told])
    return this.#known
  }

  /**
   * The fields of a handshake once the voters have changed. The options supply the addresses that
   * the list lacks.
   */
  advertised(
    voters: readonly ListedVoter[],
    ownId: number,
  ): Pick<Member, 'voterAddresses' | 'configuredAddresses'> {
    const configured = new Map(configuredAddressesOf(this.#first, ownId))
    const completed = voters.map(({ id, address }) => {
      const isUnknown = address === '' || hasWildcard(address)
      return { id, address: isUnknown ? (configured.get(id) ?? '') : address }
    })
    return { voterAddresses: voterAddressesOf(completed), configuredAddresses: undefined }
  }

  /**
   * Names the addresses at which the voters without a link are dialled, for the status of a waiting
   * replica.
   */
  describe({ id, voters, connected }: ReplicaStatus): string {
    const dialled = voters.flatMap((voter) => {
      const addresses = this.#known.get(voter) ?? []
      const isMissing = voter !== id && !connected.includes(voter) && addresses.length > 0
      return isMissing ? [`replica ${voter} at ${addresses.join(' and ')}`] : []
    })
    if (this.#areSlots || dialled.length === 0) return ''
    return `; it dials ${dialled.join(', ')} (if an address is wrong, start this member with the right one in \`peers\`; if this member has moved, add it again with its own address)`
  }

  #merged(addresses: readonly (readonly [number, string])[]): Addresses {
    const merged = new Map<number, string[]>()
    for (const [id, address] of [...addresses, ...this.#first]) {
      const known = merged.get(id) ?? []
      merged.set(id, known)
      if (address !== '' && !known.includes(address)) known.push(address)
    }
    // A stored list may contain the wildcard at which a leader listens.
    const configured = new Set(this.#first.values())
    for (const [id, known] of merged) {
      const usable = known.filter((each) => !hasWildcard(each) || configured.has(each))
      if (usable.length > 0) merged.set(id, usable)
    }
    return merged
  }
}

/**
 * Returns the voters' valid addresses to send in a handshake, up to a total length of
 * `ADVERTISED_UNITS_MAX`.
 */
export function voterAddressesOf(voters: readonly ListedVoter[]): Member['voterAddresses'] {
  let units = 0
  return voters.flatMap(({ id, address }) => {
    units += address.length
    return addressIn(address) === undefined || units > ADVERTISED_UNITS_MAX
      ? []
      : [[id, address] as const]
  })
}

/** Returns the TCP addresses at which member `ownId` reaches the other voters of its options. */
export function configuredAddressesOf(
  addresses: ReadonlyMap<number, string> | undefined,
  ownId: number,
): Member['configuredAddresses'] {
  const others = [...(addresses ?? [])]
    .filter(([id, each]) => id !== ownId && each.startsWith('tcp:'))
    .slice(0, VOTERS_MAX)
  return voterAddressesOf(others.map(([id, address]) => ({ id, address: reachedBy(address) })))
}

/**
 * Returns a warning if the list gives the member `id` another address than `own`, at which it runs.
 */
export function addressMismatchOf(
  voters: readonly ListedVoter[],
  id: number,
  own: string,
): string | undefined {
  const listed = voters.find((voter) => voter.id === id)?.address
  if (listed === undefined) return undefined
  if (hasWildcard(listed === '' ? own : listed))
    return `member ${id} runs at ${own}, but the list of voters has ${listed || 'no address'} for it, so other machines find it only through their \`peers\`. Add it again with the address at which they reach it`
  if (listed === '' || isSpellingOf(own, listed) || isNameAndNumber(own, listed)) return undefined
  return `member ${id} runs at ${own}, but the list of voters has ${listed} for it, which the others dial after their next start. Unless it is being moved, add it again with its own address`
}
