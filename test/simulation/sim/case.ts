/**
 * A saved run: a seed with all its options, so that it stays the same when the drawing of options
 * changes. In its JSON, `null` stands for Infinity.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { drawOptions } from './options.js'
import type { SimOptions } from './options.js'

export interface Case {
  readonly seed: number
  /** Describes the defect that the case has found. */
  readonly story: string
  /** The parsed JSON. Missing options are drawn from the seed. */
  readonly options: Readonly<Record<string, unknown>>
}

const KEPT = fileURLToPath(new URL('../../../../test/simulation/sim/seeds.json', import.meta.url))

/** The saved cases, which are regression tests. */
export function keptCases(): Case[] {
  return JSON.parse(readFileSync(KEPT, 'utf8')) as Case[]
}

export function keep(kept: Case): void {
  writeFileSync(KEPT, `${JSON.stringify([...keptCases(), kept], undefined, 2)}\n`)
}

export function readCase(file: string): Case {
  return JSON.parse(readFileSync(file, 'utf8')) as Case
}

export function caseOf(options: SimOptions, story: string): Case {
  return { seed: options.seed, story, options: JSON.parse(JSON.stringify(options)) }
}

export function optionsOf({ seed, options }: Case): SimOptions {
  return { ...(merge(drawOptions(seed), options) as SimOptions), seed }
}

/** Merges field by field, so that an option missing from the case keeps its drawn value. */
function merge(drawn: unknown, kept: unknown): unknown {
  if (kept === null) return Infinity
  if (Array.isArray(kept) || !isRecord(kept) || !isRecord(drawn)) return kept
  const merged: Record<string, unknown> = { ...drawn }
  for (const [name, value] of Object.entries(kept)) merged[name] = merge(drawn[name], value)
  return merged
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
