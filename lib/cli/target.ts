/**
 * Finds the *target* of a command: the data directory or the servers that it works on. `--dir` and
 * `--connect` name it. Without them, it is what `open()` would use in the same environment.
 */
import { resolve } from 'node:path'
import { warnIfUnexpanded } from '../app/api/unexpanded-path.js'
import { DEFAULT_DIR } from '../open/open-options.js'
import { checkVariableNames } from '../open/unknown-variables.js'
import { Variables } from '../open/variables.js'
import { flagValue } from './command.js'
import type { Flags } from './command.js'
import { usageFailure } from './failure.js'
import type { Output } from './output.js'

type Target = { readonly dir: string } | { readonly connect: string }

/**
 * Returns the flags with exactly one of `dir` and `connect`. For servers, `VIVARIUM_AUTH` and
 * `VIVARIUM_TLS` supply the credentials and certificates that no flag gives.
 *
 * @throws Failure (usage) or TypeError if flags or variables are invalid or contradict each other.
 */
export function withTarget(flags: Flags, output: Output): Flags {
  const target = targetOf(flags, output)
  if ('dir' in target) {
    if (flags['auth'] === undefined) return { ...flags, ...target }
    throw usageFailure(
      '--auth is for servers, and not for a directory: name them with --connect or VIVARIUM_CONNECT',
    )
  }
  const variables = new Variables(process.env)
  const login = flags['auth'] === undefined ? variables.auth() : undefined
  const hasTlsFlag = ['tls-ca', 'tls-cert', 'tls-key'].some((name) => name in flags)
  const files = Object.entries((hasTlsFlag ? undefined : variables.clientTls()) ?? {})
  return {
    ...flags,
    ...target,
    ...(login === undefined ? {} : { auth: [`digest:${login}`] }),
    ...Object.fromEntries(files.map(([name, path]) => [`tls-${name}`, String(path)])),
  }
}

/**
 * Returns the directory of a command that cannot work through a server.
 *
 * @throws Failure (usage) if `open` would be a client, so that `./data` is at most a leftover.
 */
export function dataDirectoryOf(flags: Flags, output: Output): string {
  const target = targetOf(flags, output)
  if ('dir' in target) return target.dir
  throw usageFailure(
    'VIVARIUM_CONNECT says that servers have the data, so this command needs --dir, on the machine of a server',
  )
}

/** A target that no flag names is shown in a note. */
function targetOf(flags: Flags, output: Output): Target {
  const [dir, connect] = [flagValue(flags, 'dir'), flagValue(flags, 'connect')]
  if (dir !== undefined && connect !== undefined)
    throw usageFailure('--dir excludes --connect: use either a directory or servers')
  if (dir === '') throw usageFailure('--dir is empty: expected a directory')
  if (dir !== undefined) return { dir }
  if (connect !== undefined) return { connect }
  checkVariableNames(process.env)
  const variables = new Variables(process.env)
  // The other variables are not checked, because the program may complete them with options.
  const servers = variables.connect()
  if (servers !== undefined) {
    const other = variables.firstReplicaVariable()
    if (other !== undefined) {
      throw usageFailure(
        `VIVARIUM_CONNECT names servers, but ${other} is for a replica. Leave out one of them, or pass --connect or --dir`,
      )
    }
    output.note(`uses the servers ${servers} (VIVARIUM_CONNECT)`)
    return { connect: servers }
  }
  const named = variables.dir()
  if (named !== undefined) warnIfUnexpanded(named)
  const found = resolve(named ?? DEFAULT_DIR)
  output.note(
    `uses the directory ${found} (${named === undefined ? 'the default' : 'VIVARIUM_DIR'})`,
  )
  return { dir: found }
}
