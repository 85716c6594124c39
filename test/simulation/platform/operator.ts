/**
 * The operator after a disaster. It does only what the warnings advise, and checks that they come.
 */
import { majorityOf } from '../../../lib/core/zab/election.js'
import { demand } from '../sim/observation.js'
import { ailmentOf, leaderOf } from './health.js'
import type { InstanceHost } from './instance-host.js'
import type { Platform } from './platform.js'

/** The operator acts when the ensemble has been ill for this long. */
const ALARM_MS = 30_000

export async function repair(platform: Platform): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    if (await platform.until(ALARM_MS, () => ailmentOf(platform) === undefined)) return
    const holders = platform.instances.filter(({ hasData }) => hasData)
    const chosen = (leaderOf(platform) ?? holders[0])?.clusterId
    const others = holders.filter(({ clusterId }) => clusterId !== chosen)
    if (holders.length === 0) startFounders(platform)
    else if (others.length > 0) replaceSecondEnsemble(platform, holders, others)
    else if (leaderOf(platform) === undefined && isMajorityLost(holders)) await revive(platform)
  }
}

/** Runs the command in all instances at once. */
export async function revive(platform: Platform): Promise<void> {
  const { instances } = platform
  platform.note('the operator revives')
  for (const each of instances) each.revive()
  await platform.until(1000, () => instances.every(({ revival }) => revival !== undefined))
  const revived = instances.filter(({ revival }) => revival && revival.refusal === undefined)
  demand(revived.length === 1, 'revival', () => {
    return `${revived.length} instances have revived: ${instances.map(({ revival }) => revival?.refusal).join('; ')}`
  })
  demand(hasWarned(revived, 'vivarium revive'), 'warnings', () => 'the survivor gave no advice')
}

function startFounders(platform: Platform): void {
  while (platform.instances.length < platform.options.founders) platform.start()
}

function replaceSecondEnsemble(
  platform: Platform,
  holders: readonly InstanceHost[],
  others: readonly InstanceHost[],
): void {
  const sides = [others, holders.filter((each) => !others.includes(each))]
  const areWarned = sides.every((side) => hasWarned(side, 'two ensembles'))
  demand(areWarned, 'warnings', () => 'two ensembles have met, and one of them has not warned')
  platform.note('the operator ends the second ensemble')
  for (const each of others) platform.kill(each)
  for (const _ of others) platform.start()
}

/** True if the log of some survivor names voters of which no majority runs with its vote. */
function isMajorityLost(survivors: readonly InstanceHost[]): boolean {
  return survivors.some(({ voterIds }) => {
    const voters = survivors.filter(({ id, hasVote }) => hasVote && voterIds.includes(id))
    return voters.length < majorityOf(voterIds.length)
  })
}

function hasWarned(instances: readonly InstanceHost[], words: string): boolean {
  return instances.some(({ warnings }) => warnings.some((text) => text.includes(words)))
}
