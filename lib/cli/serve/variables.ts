/** Reads the variables of `open` that also apply to `vivarium serve`, and names those that do not. */
import { Variables } from '../../open/variables.js'
import type { JoinOptions } from '../../app/join/join-options.js'

type Values = Readonly<Record<string, string | undefined>>

/** The variables of clients are missing here, because a service and its server often share a file of variables. */
const IGNORED =
  'acceptSecret advertise dir discover founders id listen name peers secret size voters zone'

export function archiveOptionsIn(values: Values): Pick<JoinOptions, 'archive' | 'autoRestore'> {
  const variables = new Variables(values)
  return { archive: variables.archive(), autoRestore: variables.autoRestore() }
}

export function notesOnVariables(values: Values): string[] {
  return new Variables(values)
    .setAmong(IGNORED.split(' '))
    .map((name) => `${name} has no effect here: serve takes its settings from its options`)
}
