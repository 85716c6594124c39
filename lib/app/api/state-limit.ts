/** Tells the application that the state is near its limit, or has reached it. */
import { warn } from './warning.js'

/**
 * The warning is emitted at `WARN_SHARE` of the limit. It is repeated only after the state has been
 * below `REARM_SHARE`.
 */
const WARN_SHARE = 0.8
const REARM_SHARE = 0.7

const ADVICE =
  'Delete znodes that you no longer need, or give every member more memory. ' +
  'The limit follows from the heap and the container, unless the option `maxStateBytes` sets it'

function mib(bytes: number): string {
  return `${Number((bytes / 2 ** 20).toFixed(2))} MiB`
}

/** The reason for a refused write. */
export function stateFullReason(bytes: number, limitBytes: number): string {
  return `the state has ${mib(bytes)}, and this write would take it over the leader's limit of ${mib(limitBytes)}. ${ADVICE}`
}

export class StateWarning {
  readonly #name: string
  #hasWarned = false

  constructor(dir: string) {
    this.#name = `the state of the replica in ${dir}`
  }

  /** Call it whenever the state may have changed. */
  check(bytes: number, limitBytes: number): void {
    if (bytes < limitBytes * REARM_SHARE) this.#hasWarned = false
    if (this.#hasWarned || bytes < limitBytes * WARN_SHARE) return
    this.#hasWarned = true
    warn(
      `${this.#name} has ${mib(bytes)}, and this process has a limit of ${mib(limitBytes)}. ` +
        `A leader refuses writes that grow the state past its limit. ${ADVICE}`,
    )
  }
}
