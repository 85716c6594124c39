/** Runs one check on the build that this file is in. Each loads only the modules that it needs. */
import { spawnSync } from 'node:child_process'
import type { Check, SeededCheck } from './bug.js'

/** Returns the violations that the check finds. */
export async function violationsOf(check: Check): Promise<readonly string[]> {
  if (check.kind === 'script') {
    const { readScript, runScript } = await import('../simulation/golden/script.js')
    return runScript(readScript(`${check.name}.txt`)).complaints
  }
  if (check.kind === 'test') return failedTests(check.name)
  const violation = await (check.kind === 'explorer' ? exploreSpace(check) : runSeed(check))
  return violation === undefined ? [] : [violation]
}

/** False for a violation of another rule than the one that the check names. */
export function isExpected(check: Check, violation: string): boolean {
  if (check.kind === 'script') return violation.startsWith('expect ')
  return check.kind !== 'supervisor' || violation.startsWith(check.invariant)
}

const SEEDS_MAX = { simulator: 1000, failover: 40, platform: 200, supervisor: 3000, recipe: 500 }

/** The seeds to search if the recorded one misses the bug. */
export async function seedsOf(check: SeededCheck): Promise<number[]> {
  const length = SEEDS_MAX[check.kind]
  if (check.kind !== 'simulator') return Array.from({ length }, (_, index) => index + 1)
  const { nextWantedSeed } = await import('../simulation/sim/selection.js')
  const selection = { needs: check.needs ?? [], isBrisk: true }
  const seeds: number[] = []
  while (seeds.length < length) seeds.push(nextWantedSeed((seeds.at(-1) ?? 0) + 1, selection))
  return seeds
}

function failedTests(name: string): string[] {
  const args = ['node_modules/ava/entrypoints/cli.mjs', '--timeout=2m', `dist/test/${name}.test.js`]
  const cwd = new URL('../../../', import.meta.url)
  const { stdout } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
  return stdout.match(/(?<=\[fail\]: ).*/g) ?? []
}

async function exploreSpace(check: Check & { kind: 'explorer' }): Promise<string | undefined> {
  const { explore } = await import('../simulation/explore/explore.js')
  const { openLibrary } = await import('../simulation/explore/library.js')
  const { SPACES } = await import('../simulation/explore/spaces.js')
  const space = SPACES.find(({ name }) => name === check.space)
  if (space === undefined) throw new Error(`no such space: ${check.space}`)
  const limits = { states: 2_000_000, depth: Infinity }
  const { outcome, path } = explore(space, await openLibrary(), check.budget, limits)
  return outcome.violation && [outcome.violation.message, ...path].join('\n')
}

async function runSeed(check: SeededCheck): Promise<string | undefined> {
  const { seed } = check
  switch (check.kind) {
    case 'simulator': {
      const { simulate } = await import('../simulation/sim/simulation.js')
      return (await simulate(seed)).violation?.message
    }
    case 'failover': {
      const { caseOf, simulate } = await import('../simulation/failover/simulation.js')
      return (await simulate(caseOf(seed, check.given))).violation
    }
    case 'platform': {
      const { simulate } = await import('../simulation/platform/simulation.js')
      return (await simulate(seed)).violation
    }
    case 'supervisor': {
      const { simulate } = await import('../simulation/supervisor/simulation.js')
      return (await simulate(seed)).violation
    }
    case 'recipe': {
      const { PROPERTIES } = await import('../parts/recipes/property/all.js')
      const { runProperty } = await import('../parts/recipes/property/frame.js')
      const property = PROPERTIES.find(({ name }) => name === check.name)
      if (property === undefined) throw new Error(`no such recipe: ${check.name}`)
      return (await runProperty(property, seed, {})).violation
    }
  }
}
