/** Decides whether a result of `vivarium start` is good enough, by itself and beside pm2's. */
import type { Result } from './measure.js'
import type { Scenario } from './scenarios.js'

const COMPARED: Record<string, (result: Result) => number> = {
  'refused connections': ({ refused }) => refused,
  // A sum, because a side that refuses every connection has no request left that could fail.
  'refused or failed requests': ({ refused, failures }) => refused + failures.length,
  'jobs cut off': ({ cutOff }) => cutOff,
  'jobs repeated': ({ repeated }) => repeated,
}

export function problemsOf(scenario: Scenario, ours: Result, pm2: Result | undefined): string[] {
  const problems: string[] = []
  if (ours.serving !== scenario.version)
    problems.push(`the version at the end is ${ours.serving}, not ${scenario.version}`)
  if (!scenario.hasCrashes && ours.refused + ours.cutOff > 0)
    problems.push(`${ours.refused} connections refused and ${ours.cutOff} jobs cut off`)
  if (pm2 === undefined) return problems
  const dependsOnChance = scenario.hasCrashes || scenario.closesPort
  for (const [name, count] of Object.entries(COMPARED)) {
    // A side that no longer answers at all need not refuse or repeat anything.
    if (pm2.serving === 'none' && name !== 'refused or failed requests') continue
    // Two standard deviations of the difference of two Poisson counts.
    const margin = dependsOnChance ? 2 * Math.sqrt(count(ours) + count(pm2)) : 0
    if (count(ours) > count(pm2) + margin)
      problems.push(`${count(ours)} ${name}, but ${count(pm2)} with pm2`)
  }
  return problems
}
