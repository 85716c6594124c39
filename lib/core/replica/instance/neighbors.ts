/**
 * Derives from the node descriptors of the other instances which peers an instance dials, and which
 * warnings it emits.
 */
import { escaped } from '../../base/brief.js'
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import type { ListedVoter } from '../../protocol/voter-list.js'
import { leadersIn } from './founding.js'
import { continues } from './lineage.js'

/** A valid name or address is shorter than this. A peer may still send a longer one. */
const SHOWN_UNITS_MAX = 300
/** An instance warns of at most this many other service names at a time. */
const OTHER_NAMES_MAX = 3
const LOOPBACK = /^tcp:\/\/(127(\.\d+){3}|\[::1\]|localhost):/

/**
 * Returns the addresses of the members to dial, by id.
 *
 * @param voterIds  The voters according to the log, or the agreed founders.
 * @param locations  The known addresses. If an id has several, the last one is used.
 */
export function peersOf(
  own: NodeDescriptor,
  descriptors: readonly NodeDescriptor[],
  voterIds: readonly number[],
  locations: readonly ListedVoter[],
): Map<number, string> {
  const addresses = new Map(
    locations.filter(({ address }) => address !== '').map(({ id, address }) => [id, address]),
  )
  const ids = [...voterIds, ...(own.leader === undefined ? electorsIn(own, descriptors) : [])]
  const peers = new Map<number, string>()
  for (const id of ids.sort((a, b) => a - b)) {
    const address = addresses.get(id) ?? ''
    if (id !== own.id && address !== '') peers.set(id, address)
  }
  return peers
}

/** Names the voters without a link, each with the address at which it is dialled. */
export function missingIn(
  peers: ReadonlyMap<number, string>,
  voterIds: readonly number[],
  isLinked: (id: number) => boolean,
): string {
  return [...peers]
    .filter(([id]) => voterIds.includes(id) && !isLinked(id))
    .map(([id, address]) => `replica ${id} at ${address}`)
    .join(', ')
}

/** The members that may lead this one, although its log does not list them. */
function electorsIn(own: NodeDescriptor, descriptors: readonly NodeDescriptor[]): number[] {
  if (own.clusterId !== '')
    return descriptors
      .filter((each) => each.clusterId === own.clusterId && each.voter)
      .map(({ id }) => id)
  const leaders = leadersIn(descriptors)
  return leaders.length === 1 ? leaders.map(({ id }) => id) : []
}

/**
 * Returns the warning, if any, for a descriptor that has just arrived from the same service: a
 * duplicate id, or a second ensemble. Repetitions of a warning have the same `topic`.
 */
export function warningOf(
  own: NodeDescriptor,
  descriptor: NodeDescriptor,
): { topic: string; text: string } | undefined {
  if (descriptor.id === own.id && descriptor.incarnationKey !== own.incarnationKey) {
    return {
      topic: 'twin',
      text: `the instance at ${descriptor.address} has the same id as this one (${own.id}), so one directory is probably a copy of the other. Their data and their locks may be separate. End one of them, and give each instance a directory of its own`,
    }
  }
  if (!apartFrom(own)(descriptor)) return undefined
  return {
    topic: descriptor.clusterId,
    text: `this service has two ensembles, with separate data and locks: this instance belongs to ${own.clusterId}, and the one at ${descriptor.address} to ${descriptor.clusterId}. Nothing is merged or deleted. Make a backup of both, and choose one. End all instances of the other at once, and only then start empty ones in their place`,
  }
}

/** Returns a test of whether an instance of the same service stays in another ensemble. */
export function apartFrom(own: NodeDescriptor): (other: NodeDescriptor) => boolean {
  return (other) =>
    [own, other].every(({ hasData, clusterId }) => hasData && clusterId !== '') &&
    other.clusterId !== own.clusterId &&
    !mayJoin(own, other) &&
    !mayJoin(other, own)
}

/**
 * Returns a warning if this instance is empty and a listed instance has data under another service
 * name, unless both names were set explicitly.
 */
export function nameWarningOf(
  own: NodeDescriptor,
  otherServices: readonly NodeDescriptor[],
): { topic: string; text: string } | undefined {
  const descriptor = otherServices.find(({ isNamed }) => isNamed !== true || own.isNamed !== true)
  if (descriptor === undefined || own.hasData) return undefined
  return {
    topic: `name ${descriptor.service}`,
    text: `the listed instance at ${shown(descriptor.address)} has data under the name ${shown(JSON.stringify(descriptor.service))}, and this one has the name ${JSON.stringify(own.service)}, so they share nothing. The default of \`name\` (VIVARIUM_NAME) is the host name in \`discover\`. If both are one service, keep that instance running, and give this one the same name. Otherwise give this one a \`name\` of its own`,
  }
}

/**
 * Returns the warnings of an instance that waits for more instances, while listed ones do not count
 * because they have other service names. The names are not part of `waitingFor`, which `/readyz`
 * shows to everybody.
 */
export function uncountedWarningsOf(
  own: NodeDescriptor,
  otherNames: readonly NodeDescriptor[],
): { topic: string; text: string }[] {
  const holdersFirst = otherNames.toSorted((a, b) => Number(b.hasData) - Number(a.hasData))
  const byName = new Map<string, NodeDescriptor>()
  for (const each of holdersFirst)
    if (byName.size < OTHER_NAMES_MAX && !byName.has(each.service)) byName.set(each.service, each)
  // If an instance with data stopped to be renamed, the empty ones could found a second ensemble.
  const adviceForEmpty = holdersFirst[0]?.hasData
    ? 'keep the instances with data running, and give this one their name'
    : 'give all its instances the same name'
  const advice = own.hasData ? 'undo the change of the name, and keep all data' : adviceForEmpty
  return Array.from(byName.values(), ({ address, service, hasData }) => ({
    topic: `name ${service}`,
    text: `the listed instance at ${shown(address)} (${hasData ? 'with' : 'without'} data) does not count, because it has the name ${shown(JSON.stringify(service))}, and this one has the name ${JSON.stringify(own.service)} (the option \`name\`, or VIVARIUM_NAME). If both belong to one service, ${advice}`,
  }))
}

/**
 * For an instance that has derived its address from `discover`: returns a warning if that is a
 * loopback address, and the instance of `descriptor` has none.
 */
export function loopbackWarningOf(
  own: NodeDescriptor,
  descriptor: NodeDescriptor,
): { topic: string; text: string } | undefined {
  if (!LOOPBACK.test(own.address) || LOOPBACK.test(descriptor.address)) return undefined
  return {
    topic: 'loopback',
    text: `this instance advertises the loopback address ${own.address}, to which \`discover\` resolves on this machine, but another instance is at ${shown(descriptor.address)}. Other machines cannot dial this one. Set \`advertise\` (VIVARIUM_ADVERTISE) to an address at which they reach this machine, or give its name that address in /etc/hosts. Then restart this process`,
  }
}

/** Makes the text of a peer fit for a terminal. */
function shown(text: string): string {
  return escaped(text.length > SHOWN_UNITS_MAX ? `${text.slice(0, SHOWN_UNITS_MAX)}…` : text)
}

function mayJoin(member: NodeDescriptor, revived: NodeDescriptor): boolean {
  return member.leader === undefined && continues(revived.clusterId, member)
}
