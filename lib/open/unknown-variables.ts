/**
 * Refuses environment variables that look like those of `open` but have no effect, such as
 * misspelled ones. Without the intended variable, the process might run on data of its own.
 */
import { badArguments } from '../app/api/arguments.js'

const OPEN_NAMES =
  'ACCEPT_SECRET ADVERTISE ARCHIVE AUTH CONNECT DIR DISCOVER FOUNDERS ID LISTEN NAME PEERS SECRET SIZE TLS TOKEN VOTERS ZONE'
const LIBRARY_NAMES = 'LOCK_TOKEN NODE_FLAGS'
const TEST_NAMES =
  'TEST_.+ .+_GROUND BUILD COVERAGE EXIT_ROUNDS HISTORY IN_THREAD QUICK SEEDS? SHORT THOROUGH TORTURE_MS'
const KNOWN = new RegExp(
  `^VIVARIUM_(${[OPEN_NAMES, LIBRARY_NAMES, TEST_NAMES].join(' ').replaceAll(' ', '|')})$`,
)
/**
 * Kubernetes sets these for each service whose name begins with `vivarium`. The pattern is for
 * `NAME=value`.
 */
const SERVICE_LINK = /^\w+_(SERVICE_(HOST|PORT)|PORT_\d+_|PORT=(tcp|udp|sctp):)/
/**
 * Also matches a mistyped prefix, and a name that includes stray text from a malformed env file.
 */
const SIMILAR = /\bviv[aeiouyr]{3,5}m[_.-]\w+/i

/** @throws TypeError (`BAD_ARGUMENTS`) for the first such variable. */
export function checkVariableNames(values: Readonly<Record<string, string | undefined>>): void {
  for (const [name, value = ''] of Object.entries(values)) {
    // The rest of the name is not shown, because a malformed line can put a secret there.
    const [shown] = SIMILAR.exec(name) ?? []
    if (shown === undefined || value === '') continue
    if (KNOWN.test(name) || SERVICE_LINK.test(`${name}=${value}`)) continue
    throw badArguments(`unknown variable ${shown}: ${reasonFor(name, shown)}`)
  }
}

function reasonFor(name: string, shown: string): string {
  if (name.startsWith('\ufeff')) return 'its name begins with the byte order mark of its file'
  if (name !== shown) return 'its name has further characters, such as a blank'
  if (KNOWN.test(name.toUpperCase())) return 'its name must be in capitals'
  return `expected VIVARIUM_ and one of ${OPEN_NAMES.replaceAll(' ', ', ')}. Give a variable of your own another prefix`
}
