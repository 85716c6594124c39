/**
 * Looks for running members of an older release, before a listed member or an instance first writes
 * to its directory. So a refused process leaves files that the older release can still use.
 *
 * Only a peer that proves its identity counts. A member that this check misses, such as a suspended
 * one, does no harm: two releases never link, and an instance founds no ensemble while an older one
 * is listed.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { codeOf } from '../../core/base/kind.js'
import { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from '../../core/protocol/member.js'
import type { Member } from '../../core/protocol/member.js'
import { olderReleaseError } from '../../core/protocol/upgrade.js'
import { checkNoOlderProcess, isUpgraded } from '../directory/format-upgrade.js'
import { isAnswered } from '../directory/probe.js'
import { databasePathOf, lockPathOf } from '../directory/slots.js'
import type { Ensemble, InstanceEnsemble } from '../directory/slots.js'
import { handledElsewhere } from '../logging/ignored-errors.js'
import { exists } from '../platform/presence.js'
import { createFile } from '../storage/file-access.js'
import { SocketTransport } from '../transport/socket-transport.js'
import type { TransportEvents } from '../transport/transport.js'
import type { ThreadOptions } from './thread-options.js'

/** How long to wait for peers that accept a connection, but do not answer. */
const TIMEOUT_MS = 2000
/** How long to wait for the listen address. No process may start without its check. */
const ADDRESS_WAIT_MS: number = 3 * TIMEOUT_MS
const PAUSE_MS = 20

const NO_EVENTS: TransportEvents = {
  up: () => undefined,
  frame: () => undefined,
  heard: () => undefined,
  down: () => undefined,
  refused: () => undefined,
}

/** What the peers have shown so far. */
interface Findings {
  /** Names a peer of an older release. */
  older: string | undefined
  /** True if a peer of this release has data. Older peers have then come second. */
  hasCurrent: boolean
  isComplete: boolean
}

/**
 * Changes no file if it throws. Does nothing in a directory that this release has used before.
 *
 * @throws ZooKeeperError INCOMPATIBLE_RELEASE if the ensemble runs an older release.
 */
export async function checkPeers(
  options: ThreadOptions,
  lookUp: (() => Promise<readonly string[]>) | undefined,
): Promise<void> {
  const { dir, ensemble } = options
  if (ensemble.kind === 'shared' || isUpgraded(dir)) return
  const found: Findings = { older: undefined, hasCurrent: false, isComplete: false }
  if (ensemble.kind === 'listed') await greetMembers(options, ensemble, found)
  else await probeInstances(options, ensemble, lookUp, found)
  if (found.older !== undefined && !found.hasCurrent) throw olderReleaseError(found.older)
}

/** Resolves when the findings are enough, or the time is up. */
async function awaitAnswers(found: Findings, isNeedless = (): boolean => false): Promise<void> {
  const end = performance.now() + TIMEOUT_MS
  while (!found.isComplete && !found.hasCurrent && !isNeedless() && performance.now() < end)
    await delay(PAUSE_MS)
}

/** Runs the handshake with each voter that listens, up to its proof, and then refuses the link. */
async function greetMembers(
  options: ThreadOptions,
  { id, listen, peers }: Extract<Ensemble, { kind: 'listed' }>,
  found: Findings,
): Promise<void> {
  const others = peers.filter(([voter]) => voter !== id)
  const answers = await Promise.all(
    others.map(([, address]) => isAnswered(address).catch(handledElsewhere)),
  )
  const running = new Map(others.filter((_, index) => answers[index] === true))
  if (running.size === 0) return
  const awaited = new Set(running.keys())
  const accept = ({ replicaId, protocol, empty }: Member): string => {
    if (protocol >= OLDEST_PROTOCOL_VERSION) found.hasCurrent ||= !empty
    else found.older = `replica ${replicaId} at ${running.get(replicaId)}`
    awaited.delete(replicaId)
    found.isComplete = awaited.size === 0
    return 'this replica has not started yet'
  }
  const voterIds = peers.map(([voter]) => voter).sort((a, b) => a - b)
  // An older member answers only a peer that offers its version.
  const identity = {
    ...identityOf(id, voterIds, new Map(peers).get(id) ?? listen),
    oldestProtocol: 1,
  }
  const { dir } = options
  const lockPath = lockPathOf(dir, id)
  // A process that has passed the check needs the listen address, so the others must leave it free.
  // Until its database exists, the lock file alone tells them.
  const hasPassed = (): boolean =>
    isUpgraded(dir) || (exists(lockPath) && !exists(databasePathOf(dir, id)))
  const end = performance.now() + ADDRESS_WAIT_MS
  while (!hasPassed()) {
    checkNoOlderProcess(dir)
    const transport = transportOf(options, { identity, listen, peers: running, accept })
    try {
      await transport.start(NO_EVENTS)
      await awaitAnswers(found, hasPassed)
      if (found.older === undefined) createFile(lockPath)
      return
    } catch (error) {
      // Another process of this directory may be making the same check.
      if (codeOf(error) !== 'ADDRESS_IN_USE' || performance.now() > end) throw error
      await delay(PAUSE_MS)
    } finally {
      await transport.close()
    }
  }
}

async function probeInstances(
  options: ThreadOptions,
  { listen, address, service }: InstanceEnsemble,
  lookUp: (() => Promise<readonly string[]>) | undefined,
  found: Findings,
): Promise<void> {
  const identity = { ...identityOf(1, [], address), service }
  const transport = transportOf(options, { identity, listen, peers: new Map(), accept: () => '' })
  const probe = async (each: string): Promise<void> => {
    const result = await transport.probe(each)
    if ('descriptor' in result)
      found.hasCurrent ||= result.descriptor.service === service && result.descriptor.hasData
    else if (result.isOlder === true) found.older = `the instance at ${each}`
  }
  // The replica reports a failing lookup.
  void Promise.resolve(lookUp?.() ?? [])
    .then((addresses) => Promise.all(addresses.map(probe)))
    .catch(handledElsewhere)
    .finally(() => (found.isComplete = true))
  await awaitAnswers(found)
  await transport.close()
}

/** Returns the identity of a member without a database. */
function identityOf(replicaId: number, voterIds: readonly number[], address: string): Member {
  return {
    protocol: PROTOCOL_VERSION,
    oldestProtocol: OLDEST_PROTOCOL_VERSION,
    clusterId: '',
    replicaId,
    voterIds,
    databaseId: '',
    incarnation: 0,
    incarnationKey: 0,
    role: voterIds.includes(replicaId) ? 'voter' : 'observer',
    empty: true,
    process: undefined,
    address,
  }
}

function transportOf(
  { ensemble, secret, otherSecrets, insecure, tls }: ThreadOptions,
  own: {
    readonly identity: Member
    readonly listen: string
    readonly peers: ReadonlyMap<number, string>
    readonly accept: (peer: Member) => string
  },
): SocketTransport {
  const commonHost = ensemble.kind === 'instance' ? ensemble.commonHost : undefined
  const security = { secret, otherSecrets, insecure, tls, commonHost }
  return new SocketTransport({ ...own, ...security, identity: () => own.identity })
}
