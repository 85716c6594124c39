/**
 * The links with guests. A guest is a member that is not in this replica's list of peers, but has
 * this replica in its own list.
 *
 * A link needs a socket from each side. So if the host's policy allows a guest, this replica dials
 * it back, and the guest must prove its identity like any peer. After the link or the attempt has
 * ended, nothing about the guest is kept, and the guest dials again.
 *
 * A guest without a link takes memory only while a socket that it opened waits for its proof. The
 * transport limits the number of such sockets, and so the number of these guests.
 */
import { GUESTS_MAX } from '../../core/base/limits.js'
import type { Member } from '../../core/protocol/member.js'
import { mayBeSame } from '../../core/protocol/voter-list.js'
import { isWildcardHost } from '../../core/protocol/wildcard.js'
import { formatAddress, type Address } from './address.js'
import { HandshakeError, readAddress } from './handshake.js'
import { Pairing, type PairingContext } from './pairing.js'

export interface GuestOptions {
  /**
   * The admission policy for guests. It returns the address at which to dial a member back. Without
   * a policy, no guest is allowed.
   */
  readonly addressOf: ((member: Member) => string | undefined) | undefined
  /** The address of this replica. */
  readonly listen: Address
  readonly insecure: boolean
  /**
   * A guest with a certificate for one of these hosts needs no secret. Contains the hosts of the
   * members if TLS is required, and is empty otherwise.
   */
  readonly provedHosts: ReadonlySet<string>
  /** True if TLS is required, and the certificates of all members are for one common name. */
  readonly isNameProved: boolean
}

export class Guests {
  readonly #options: GuestOptions
  readonly #context: PairingContext
  /**
   * The pairings by id and claimed address. If another process falsely claims an id, the real owner
   * still gets its own pairing.
   */
  readonly #pairings = new Map<string, Pairing>()

  constructor(options: GuestOptions, context: PairingContext) {
    this.#options = options
    this.#context = context
  }

  find(member: Member): Pairing | undefined {
    return this.#pairings.get(keyOf(member))
  }

  /**
   * Admits a new guest (a member that is not in the list of peers), and returns the `Pairing` that
   * dials it back.
   *
   * @param check  Throws if the member's TLS certificate matches none of the addresses.
   * @param remoteHost  The host from which the guest has connected. It replaces a wildcard.
   * @throws HandshakeError if the guest is not allowed, or there are `GUESTS_MAX` guests already.
   */
  admit(
    member: Member,
    check: (addresses: readonly Address[]) => void,
    remoteHost?: string,
  ): Pairing {
    const address = this.#addressOf(member, remoteHost)
    check([address])
    if (this.#pairings.size >= GUESTS_MAX) {
      const detail = `replica ${member.replicaId} was refused: there are already ${GUESTS_MAX} guests`
      throw new HandshakeError('TOO_MANY_GUESTS', detail)
    }
    const key = keyOf(member)
    const pairing = new Pairing(member.replicaId, address, this.#context, {
      proved: () => this.#endOthers(key, pairing),
      gone: () => this.#pairings.delete(key),
    })
    this.#pairings.set(key, pairing)
    return pairing
  }

  /**
   * Removes the guest with that id, because the id is now that of a listed peer. Returns the
   * guest's pairing if it belongs to the listed peer.
   *
   * @param addresses The addresses in the list. A guest with the same id at another address is
   *   another member. Its link is closed.
   */
  release(id: number, addresses: readonly string[]): Pairing | undefined {
    const found = [...this.#pairings].filter(([, pairing]) => pairing.id === id)
    for (const [key] of found) this.#pairings.delete(key)
    const pairings = found.map(([, pairing]) => pairing)
    const meant = pairings.filter((pairing) => {
      const known = pairing.addresses.map(formatAddress)
      return known.some((one) => addresses.some((other) => mayBeSame(one, other)))
    })
    const kept = meant.find(({ isLinked }) => isLinked) ?? meant[0]
    for (const pairing of pairings)
      if (pairing !== kept) pairing.close('the list has another address for its id')
    return kept
  }

  close(reason: string): void {
    for (const pairing of this.#pairings.values()) pairing.close(reason)
    this.#pairings.clear()
  }

  #addressOf(member: Member, remoteHost: string | undefined): Address {
    const id = member.replicaId
    const text = this.#options.addressOf?.(member)
    if (text === undefined) {
      const detail = `it claims to be replica ${id}, which is not a peer of this replica`
      throw new HandshakeError('UNKNOWN_PEER', detail)
    }
    const told = readAddress(text)
    const address = remoteHost === undefined ? told : locatedAt(remoteHost, told)
    if (this.#isSafe(address)) return address
    const detail = `replica ${id} is not in the list of peers: over TCP it needs a secret, or \`insecure: true\``
    throw new HandshakeError('UNKNOWN_PEER', detail)
  }

  /**
   * True if a guest at this address can be authenticated, or if `insecure` is set.
   *
   * Without a secret, a listed peer is authenticated by its configured address. A guest has no such
   * address, so over plain TCP, even on loopback, any user could join and read all data. With TLS,
   * only a certificate for a member's host counts, because other certificates of the authority may
   * belong to clients. A Unix socket is protected by its file mode (socket-file.ts).
   */
  #isSafe(address: Address): boolean {
    const { listen, insecure, provedHosts, isNameProved } = this.#options
    if (this.#context.secret.length > 0 || insecure || isNameProved) return true
    if (address.kind === 'tcp' && provedHosts.has(address.host)) return true
    return listen.kind === 'unix' && address.kind === 'unix'
  }

  /** If two processes use one id, the one that has proved its identity last keeps its link. */
  #endOthers(key: string, proved: Pairing): void {
    for (const [other, pairing] of this.#pairings) {
      if (other === key || pairing.id !== proved.id) continue
      this.#pairings.delete(other)
      pairing.close('the peer made a newer link')
    }
  }
}

function locatedAt(host: string, address: Address): Address {
  if (address.kind !== 'tcp' || !isWildcardHost(address.host)) return address
  // A guest that listens at the wildcard of IPv4 cannot be reached by IPv6.
  return host.includes(':') && !address.host.includes(':') ? address : { ...address, host }
}

function keyOf({ replicaId, address = '' }: Member): string {
  return `${replicaId} ${address}`
}
