/**
 * `vivarium member list|add|remove|size`: shows or changes the voters, the members of the ensemble
 * that elect the leader and form its quorum. Changes use ZooKeeper's `reconfig` request, except
 * `size` with `--dir`, which joins the ensemble and calls `reconfigure`.
 */
import { reasonOf } from '../../core/base/kind.js'
import {
  CONFIG_PATH,
  addressRefusalOf,
  decodeVoterList,
  encodeVoter,
  parseServer,
  parseVoter,
  votersIn,
} from '../../core/protocol/voter-list.js'
import type { ListedVoter } from '../../core/protocol/voter-list.js'
import { inspect } from '../../app/tools/read-state.js'
import { openLiveState } from '../../app/tools/live-state.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { flagsWithoutChroot } from '../connect-string.js'
import { joinDirectory } from '../connection/directory-session.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { openRemote } from '../connection/remote.js'
import { table } from '../table.js'
import { DIRECTORY_TIMEOUT_MS, NOTE_AFTER_MS, waitOptionsOf } from '../timeouts.js'
import { openReader } from '../connection/open-reader.js'
import { isInstance } from '../../app/tools/revive.js'

const START_FIRST =
  'Start a new member first, as an observer with the present members as its peers, then add it'

export async function member(
  flags: Flags,
  [action = '', ...positionals]: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const voters = await runSubcommand(flags, action, positionals, output)
  output.result({ voters }, () => tableOf(voters))
  const withoutPort = voters.filter(({ client }) => client === undefined).map(({ id }) => id)
  if (action === 'add' && withoutPort.length > 0 && withoutPort.length < voters.length) {
    output.note(
      `Curator connects only to members with a port for clients. The list has none for ${withoutPort.join(', ')}: add them again as ID=ADDRESS;PORT`,
    )
  }
  return EXIT.ok
}

/** Runs the subcommand, and returns the resulting voters. */
async function runSubcommand(
  flags: Flags,
  action: string,
  positionals: readonly string[],
  output: Output,
): Promise<readonly ListedVoter[]> {
  const dir = flagValue(flags, 'dir')
  if (dir !== undefined && ['add', 'remove', 'size'].includes(action) && isInstance(dir))
    throw new Failure(
      EXIT.refused,
      'RECONFIG_DISABLED',
      `${dir} belongs to an instance, and instances choose their voters by themselves`,
    )
  switch (action) {
    case 'list':
      if (positionals.length > 0) throw usageFailure('member list takes no ids')
      return list(flags, output)
    case 'size': {
      const size = sizeOf(positionals)
      if (dir !== undefined) return resize(flags, dir, size)
      const ids = Array.from({ length: size }, (_, index) => index + 1)
      const newMembers = ids.map((id) => encodeVoter({ id, address: '' })).join()
      return change(flags, { newMembers })
    }
    case 'add':
    case 'remove':
      if (positionals.length === 0)
        throw usageFailure(
          `member ${action} needs a member, as in member add 4=tcp://10.0.0.4:2888 or member remove 4`,
        )
      return change(
        flags,
        action === 'add'
          ? { joiningServers: positionals.map(serverLineOf).join() }
          : { leavingServers: positionals.map(idOf).join() },
      )
    default:
      throw usageFailure(`unknown command 'member ${action}': expected list, add, remove or size`)
  }
}

async function list(flags: Flags, output: Output): Promise<readonly ListedVoter[]> {
  const reader = await openReader(flagsWithoutChroot(flags), output)
  try {
    const voters = votersIn(await reader.data(CONFIG_PATH))
    const dir = flagValue(flags, 'dir')
    return voters.length > 0 || dir === undefined ? voters : await initialVoters(dir, flags)
  } finally {
    await reader.close()
  }
}

/**
 * Returns the voters that the replicas were started with. `/zookeeper/config` lists the voters only
 * after the first reconfiguration. The files of stopped replicas contain only ids, so the addresses
 * are then empty.
 */
async function initialVoters(dir: string, flags: Flags): Promise<readonly ListedVoter[]> {
  const live = await openLiveState(dir, undefined, waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS))
  const [status] = (await live?.statuses().finally(() => live.close())) ?? []
  const addresses = new Map(status?.ensemble.kind === 'listed' ? status.ensemble.peers : [])
  const ids = status?.voters ?? (await inspect(dir)).find(({ voters }) => voters)?.voters ?? []
  return ids.map((id) => ({ id, address: addresses.get(id) ?? '' }))
}

async function resize(flags: Flags, dir: string, size: number): Promise<readonly ListedVoter[]> {
  const { timeout, onWait } = waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS)
  const session = await joinDirectory(dir, flags)
  const timer = setTimeout(() => onWait(`${size} voters to be in sync`), NOTE_AFTER_MS)
  try {
    return await session.replica.reconfigure({ size, timeout })
  } finally {
    clearTimeout(timer)
    await session.close()
  }
}

interface Change {
  readonly joiningServers?: string
  readonly leavingServers?: string
  readonly newMembers?: string
}

async function change(
  flags: Flags,
  { joiningServers, leavingServers, newMembers }: Change,
): Promise<readonly ListedVoter[]> {
  // With `--dir`, the request goes through a gateway in this process, which sends nothing while it
  // waits for a member. The session timeout is raised to `--timeout`, so that this silence does not
  // count as a lost connection.
  const sessionMs =
    flags['dir'] === undefined ? undefined : waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS).timeout
  const remote = await openRemote(flags, undefined, sessionMs)
  try {
    const request = { joiningServers, leavingServers, newMembers, curConfigId: -1 }
    const { body } = await remote.client.request({ kind: 'reconfig', ...request })
    return decodeVoterList(body.data)
  } catch (error) {
    const { exitCode, code, message } = failureOf(error)
    const added = (joiningServers ?? '').split(',').flatMap((line) => parseVoter(line) ?? [])
    if (code === 'NEW_CONFIG_NO_QUORUM' && added.length > 0)
      throw new Failure(exitCode, code, `${message}. ${START_FIRST}`, error)
    if (code !== 'BAD_ARGUMENTS' || added.length === 0) throw error
    const reasons = added.map(addressRefusalOf).join('. Or ')
    throw new Failure(exitCode, code, `${reasonOf(error)}: ${reasons}`, error)
  } finally {
    await remote.close()
  }
}

function sizeOf([arg = '', ...rest]: readonly string[]): number {
  if (/^[1-9]\d?$/.test(arg) && rest.length === 0) return Number(arg)
  throw usageFailure('member size needs a number of voters, as in member size 3')
}

function idOf(arg: string): string {
  if (/^\d{1,5}$/.test(arg)) return arg
  throw usageFailure(`member remove needs ids, not '${arg}'`)
}

/**
 * Converts `4=tcp://10.0.0.4:2888` to a line of ZooKeeper's configuration. `;2181` at the end is
 * the port for clients. ZooKeeper's own notation, `4=10.0.0.4:2888:3888`, is passed on.
 */
function serverLineOf(arg: string): string {
  const own = parseServer(`server.${arg.replace(/^server\./, '')}`)
  if (own?.address.startsWith('tcp:') === true && !arg.includes(',')) return encodeVoter(own)
  const [, id, address = '', , client] = /^(\d{1,5})=([^;]+)(;(.+))?$/.exec(arg) ?? []
  const line = encodeVoter({ id: Number(id), address, client })
  const isAddress = /^(tcp:\/\/|unix:\/)/.test(address)
  if (isAddress && !arg.includes(',') && parseServer(line) !== undefined) return line
  throw usageFailure(
    `'${arg}' does not describe a member: expected ID=ADDRESS, as in 4=tcp://10.0.0.4:2888 or 4=tcp://10.0.0.4:2888;2181`,
  )
}

function tableOf(voters: readonly ListedVoter[]): string {
  if (voters.length === 0)
    return 'The members never changed: they are those of the options (vivarium member list --dir shows them).\n'
  const rows = voters.map(({ id, address, client }) => [id, address || '-', client ?? '-'])
  return table(['MEMBER', 'ADDRESS', 'CLIENTS'], rows)
}
