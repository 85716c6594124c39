/**
 * Runs inside the instrumented library, in every process and thread. It activates one mutant, or
 * records the mutants that a test reaches.
 */
import { appendFileSync, openSync } from 'node:fs'

export const ACTIVE_MUTANT = Number(process.env.VIVARIUM_TEST_MUTANT ?? -1)

const path = process.env.VIVARIUM_TEST_MUTANTS_REACHED
/** Each bundle has its own copy of this module. */
const state =
  path && (globalThis[Symbol.for('mutants')] ??= { file: openSync(path, 'a'), seen: new Set() })

/** The write is synchronous, because tests kill their processes. */
export function reachMutants(id, allIds) {
  if (state === undefined || state.seen.has(id)) return
  state.seen.add(id)
  appendFileSync(state.file, `[${allIds}]\n`)
}

/** Marks the begin of each test in the record, and the end of each that has passed. */
export function recordTests(test) {
  const mark = (fields) => {
    const { user, system } = process.cpuUsage()
    const times = { ms: 1000 * process.uptime(), cpuMs: (user + system) / 1000 }
    state.seen.clear()
    appendFileSync(state.file, `${JSON.stringify({ ...fields, ...times })}\n`)
  }
  test.beforeEach((t) => mark({ title: t.title.replace('beforeEach hook for ', '') }))
  test.afterEach(() => mark({}))
}
