/**
 * Reads the `VIVARIUM_*` environment variables of `open` that also apply to `vivarium serve` (those
 * for automatic backups), and warns about those that are set but have no effect.
 */
import { Variables } from '../../open/variables.js'
import type { JoinOptions } from '../../app/join/join-options.js'
import { usageFailure } from '../failure.js'

type Values = Readonly<Record<string, string | undefined>>

/**
 * The options whose variables cause a warning. Those that configure a client are not listed,
 * because an application and its server often share one environment file.
 */
const IGNORED =
  'acceptSecret advertise dir discover founders id listen name peers secret size voters zone'

export function archiveOptionsIn(values: Values): Pick<JoinOptions, 'archive' | 'autoRestore'> {
  const variables = new Variables(values)
  return { archive: variables.archive(), autoRestore: variables.autoRestore() }
}

/**
 * A server that took only its directory from the variables could found an ensemble of its own
 * there, in place of the one that the other variables describe.
 */
export function checkNoIgnoredVariables(values: Values): void {
  const names = new Variables(values).setAmong(IGNORED.split(' ').filter((name) => name !== 'dir'))
  if (names.length === 0) return
  throw usageFailure(
    `serve does not read ${names.join(', ')}, so it needs --dir and its other settings as options`,
  )
}

export function notesOnVariables(values: Values): string[] {
  return new Variables(values)
    .setAmong(IGNORED.split(' '))
    .map((name) => `${name} has no effect here: serve takes its settings from its options`)
}
