/** Says what an ensemble at rest must look like, and waits for that. */
import { CONFIG_PATH, votersIn } from '../../../lib/core/protocol/voter-list.js'
import { demand } from '../sim/observation.js'
import type { InstanceHost } from './instance-host.js'
import type { Platform } from './platform.js'

const PATIENCE_MS = 40_000

export function leaderOf({ instances }: Platform): InstanceHost | undefined {
  return instances.find(({ id, status }) => status?.leader === id)
}

/**
 * Waits until all instances are settled under one leader, and the votes are where they belong. Then
 * it checks the writes.
 */
export async function becomesHealthy(platform: Platform): Promise<InstanceHost> {
  await platform.until(PATIENCE_MS, () => ailmentOf(platform) === undefined)
  const [ailment, leader] = [ailmentOf(platform), leaderOf(platform)]
  demand(ailment === undefined, 'liveness', () => `${ailment}\n${describe(platform)}`)
  if (leader === undefined) throw new Error('a healthy ensemble must have a leader')
  const members = platform.instances.map(({ process }) => process)
  platform.ledger.checkWrites(leader.process, members)
  return leader
}

/** Waits until no instance keeps anything of the instances that have ended. */
export async function becomesTidy(platform: Platform): Promise<void> {
  const leftover = (): string | undefined =>
    platform.instances.map((each) => leftoverIn(each, platform.instances)).find(Boolean)
  await platform.until(PATIENCE_MS, () => leftover() === undefined)
  demand(leftover() === undefined, 'growth', () => `${leftover()}\n${describe(platform)}`)
}

export function ailmentOf(platform: Platform): string | undefined {
  const { instances, options } = platform
  const leader = leaderOf(platform)
  if (leader === undefined) return 'there is no leader'
  const stray = instances.find((each) => each.status?.leader !== leader.id || !each.isSettled)
  if (stray !== undefined) return `${stray.id} is not settled under ${leader.id}`
  const { voterIds } = leader
  const voters = instances.filter(({ id, hasVote }) => hasVote && voterIds.includes(id))
  if (voters.length !== Math.min(options.size, instances.length) || voterIds.length > options.size)
    return `${voters.length} of ${voterIds.length} voters run`
  const crowdOf = ({ options: { zone } }: InstanceHost): number =>
    voters.filter((each) => each.options.zone === zone).length
  const fullest = Math.max(...voters.map(crowdOf))
  const spare = instances.find((each) => !voters.includes(each) && crowdOf(each) + 1 < fullest)
  return spare && `${spare.id} would spread the votes over more zones`
}

function leftoverIn(host: InstanceHost, instances: readonly InstanceHost[]): string | undefined {
  const { tree, zab } = host.process.replica.loaded ?? {}
  if (tree === undefined || zab === undefined) return `${host.id} has not loaded its disk`
  const addresses = new Map(instances.map(({ id, options }) => [id, options.address]))
  const stored = votersIn(tree.get(CONFIG_PATH))
  if (stored.map(({ id }) => id).join() !== zab.voterIds.join())
    return `${host.id} stores another list of voters`
  if (stored.some(({ id, address }) => address !== (addresses.get(id) ?? address)))
    return `${host.id} stores an old address`
  const kept = {
    record: [...tree.members.keys()],
    vote: zab.history.registry.snapshot(Infinity).voters.map(({ replica }) => replica),
    session: [...tree.sessions.values()].map(({ origin }) => origin.replica),
    link: zab.links.all().map(({ member }) => member.replicaId),
  }
  for (const [what, ids] of Object.entries(kept)) {
    // A dead voter keeps its place until there is a spare.
    const gone = ids.find((id) => !addresses.has(id) && !zab.voterIds.includes(id))
    if (gone !== undefined) return `${host.id} keeps a ${what} of ${gone}`
  }
  const gone = host.process.replica.descriptor?.known.find(
    (address) => ![...addresses.values()].includes(address),
  )
  return gone && `${host.id} keeps the address ${gone}`
}

function describe({ instances }: Platform): string {
  const lines = instances.map(({ process, clusterId, hasVote, voterIds }) => {
    const { waitingFor = 'nothing' } = process.replica.status ?? {}
    const vote = hasVote ? 'with' : 'without'
    return `  ${process.name} of "${clusterId}", ${vote} a vote, voters [${voterIds.join()}], waits for ${waitingFor}`
  })
  return lines.join('\n')
}
