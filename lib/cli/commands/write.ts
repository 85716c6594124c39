/**
 * `vivarium create`, `set` and `rm`. They send requests of ZooKeeper's protocol to a server or,
 * with `--dir`, to a gateway in this process. `Remote.toServer` and `toUser` add and remove the
 * chroot of `--connect`.
 */
import { TTL_MS_MAX } from '../../core/protocol/retention.js'
import { parentOf } from '../../core/protocol/path.js'
import { CREATE_FLAGS } from '../../shell/jute/opcodes.js'
import type { WireAcl } from '../../shell/jute/records.js'
import { OPEN_ACL_TEXT, parseAcl } from '../acl-text.js'
import type { ServerSession } from '../connection/server-session.js'
import { isSet, readStdin, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { confirmDeletion } from '../confirm.js'
import { Interruption } from '../interruption.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import { showTypedData } from '../../admin/shown-value.js'
import { tryParseJson } from '../json-values.js'
import type { Output } from '../output.js'
import { walk } from './read.js'
import { openRemote } from '../connection/remote.js'
import type { Remote } from '../connection/remote.js'
import { pluralize, quoted } from '../resources/records.js'
import { parseDuration } from '../times.js'
import { statJson, statText } from '../znode-text.js'

/** The number of deletions that are sent at once. */
const DELETE_BATCH_SIZE = 256
/**
 * The limit for standard input. It is far above Vivarium's limit for a znode, because Apache
 * ZooKeeper's `jute.maxbuffer` may be higher.
 */
const INPUT_BYTES_MAX: number = 64 * 2 ** 20

export async function create(
  cliFlags: Flags,
  [path = '', text]: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const mode = createFlagsOf(cliFlags)
  const data = text === undefined ? undefined : await dataOf(text)
  // With the option `hold`, signals are handled before the znode is created, so that an early
  // signal still closes the session and leaves no ephemeral behind.
  const interruption = isSet(cliFlags, 'hold') ? new Interruption() : undefined
  const remote = await openRemote(cliFlags)
  try {
    checkSettings([path, remote.toServer(path)], data)
    const sending = isSet(cliFlags, 'parents') ? sendWithParents : send
    const created = await sending(remote.client, mode, remote.toServer(path), data)
    const shown = remote.toUser(created.path)
    output.result({ path: shown, stat: statJson(created.stat) }, () => `${shown}\n`)
    if (interruption !== undefined)
      await Promise.race([interruption.interrupted(), remote.client.keepAlive()])
  } catch (error) {
    const { exitCode, code, message, cause } = failureOf(error)
    if (code !== 'NODE_EXISTS' || !isSet(cliFlags, 'ephemeral')) throw error
    const hint = `If it is the ephemeral of a killed command, it stays until that session's timeout`
    throw new Failure(exitCode, code, `${message}. ${hint}`, cause)
  } finally {
    interruption?.stop()
    await remote.close()
  }
  return EXIT.ok
}

interface CreateFlags {
  readonly kind: 'create2' | 'createContainer' | 'createTTL'
  readonly flags: number
  readonly ttlMs: number
  readonly acl: readonly WireAcl[]
}

const PARENT: CreateFlags = { kind: 'create2', flags: 0, ttlMs: 0, acl: parseAcl(OPEN_ACL_TEXT) }

function createFlagsOf(cliFlags: Flags): CreateFlags {
  const acl = parseAcl(flagValue(cliFlags, 'acl') ?? OPEN_ACL_TEXT)
  if (cliFlags['dir'] !== undefined && acl.some(({ scheme }) => scheme === 'auth')) {
    throw usageFailure("an ACL with the scheme 'auth' needs --connect and VIVARIUM_AUTH")
  }
  const [isEphemeral, isSequential] = [isSet(cliFlags, 'ephemeral'), isSet(cliFlags, 'sequential')]
  const ttl = flagValue(cliFlags, 'ttl')
  const isContainer = isSet(cliFlags, 'container')
  if (isContainer && (isEphemeral || isSequential || ttl !== undefined)) {
    throw usageFailure('--container cannot be used with --ephemeral, --sequential or --ttl')
  }
  if (isEphemeral && ttl !== undefined) throw usageFailure('--ephemeral does not go with --ttl')
  if (isEphemeral && !isSet(cliFlags, 'hold')) {
    throw usageFailure(
      '--ephemeral needs --hold, because the znode is deleted when this command exits; --hold keeps it until you interrupt the command',
    )
  }
  if (isContainer) return { kind: 'createContainer', flags: CREATE_FLAGS.container, ttlMs: 0, acl }
  if (ttl !== undefined) {
    const { persistentTTL, persistentSequentialTTL } = CREATE_FLAGS
    const flags = isSequential ? persistentSequentialTTL : persistentTTL
    const ttlMs = parseDuration('--ttl', ttl, 1, { maxMs: TTL_MS_MAX })
    return { kind: 'createTTL', flags, ttlMs, acl }
  }
  const { ephemeral, persistentSequential } = CREATE_FLAGS
  const flags = (isEphemeral ? ephemeral : 0) | (isSequential ? persistentSequential : 0)
  return { kind: 'create2', flags, ttlMs: 0, acl }
}

async function send(
  client: ServerSession,
  { kind, flags, ttlMs, acl }: CreateFlags,
  path: string,
  data: Uint8Array | undefined,
): Promise<Created> {
  if (kind === 'createTTL') {
    return (await client.request({ kind, path, data, acl, flags, ttl: ttlMs })).body
  }
  return (await client.request({ kind, path, data, acl, flags })).body
}

/** Creates the znode, and any missing parents as persistent znodes with an open ACL. */
async function sendWithParents(
  client: ServerSession,
  mode: CreateFlags,
  path: string,
  data: Uint8Array | undefined,
): Promise<Created> {
  try {
    return await send(client, mode, path, data)
  } catch (error) {
    if (failureOf(error).code !== 'NO_NODE' || parentOf(path) === '/') throw error
  }
  await sendWithParents(client, PARENT, parentOf(path), undefined).catch((error: unknown) => {
    if (failureOf(error).code !== 'NODE_EXISTS') throw error
  })
  return send(client, mode, path, data)
}

type Created = { readonly path: string; readonly stat: Parameters<typeof statJson>[0] }

export async function set(
  cliFlags: Flags,
  [path = '', text = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const version = versionOf(cliFlags)
  const data = await dataOf(text)
  return withRemote(cliFlags, async ({ client, toServer }) => {
    checkSettings([path, toServer(path)], data)
    const { body } = await client.request({ kind: 'setData', path: toServer(path), data, version })
    const value = { path, stat: statJson(body.stat) }
    output.result(value, () => (isSet(cliFlags, 'stat') ? statText(body.stat) : ''))
  })
}

/**
 * Refuses data for `/settings/NAME` that `shared.settings(NAME)` could not load.
 *
 * @param paths The znode's path with and without the chroot.
 */
function checkSettings(paths: readonly string[], data: Uint8Array | undefined): void {
  const path = paths.find((each) => /^\/settings\/[^/]+$/.test(each))
  if (path === undefined || !data?.length || tryParseJson(data) !== undefined) return
  if (showTypedData(data) !== undefined) return
  throw usageFailure(
    `${path} holds settings, but the data is not JSON, so nothing was stored. A shell needs quotes around JSON, as in '{"on":true}' or '"text"'`,
  )
}

export async function rm(
  cliFlags: Flags,
  [path = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const version = versionOf(cliFlags)
  const isRecursive = isSet(cliFlags, 'recursive')
  if (isRecursive && version !== -1) throw usageFailure('--recursive does not go with --version')
  return withRemote(cliFlags, async (remote) => {
    const { client, toServer } = remote
    if (isRecursive && toServer(path) === '/')
      throw usageFailure(
        'rm -r / is refused, because it would delete the whole tree; name a subtree',
      )
    if (!isRecursive) await client.request({ kind: 'delete', path: toServer(path), version })
    else if (!isSet(cliFlags, 'yes')) {
      const count = pluralize((await pathsOf(remote, path)).length, 'znode')
      await confirmDeletion({ flags: cliFlags, output }, `all of ${quoted(path)} (now ${count})`)
    }
    const deleted = isRecursive ? await removeAll(remote, path) : 1
    output.result({ path, deleted }, () => '')
  })
}

/**
 * Deletes a subtree, children before their parents. The requests of one connection take effect in
 * order.
 */
async function removeAll(remote: Remote, path: string): Promise<number> {
  const paths = (await pathsOf(remote, path)).reverse()
  let deleted = 0
  for (let at = 0; at < paths.length; at += DELETE_BATCH_SIZE) {
    const batch = paths.slice(at, at + DELETE_BATCH_SIZE)
    const results = await Promise.all(batch.map((each) => removeOne(remote, each)))
    deleted += results.filter(Boolean).length
  }
  return deleted
}

/** Lists a subtree, parents before their children. */
async function pathsOf(remote: Remote, path: string): Promise<string[]> {
  const paths: string[] = []
  for await (const each of walk(remote, path)) paths.push(each.path)
  return paths
}

/** @returns false if the znode was already deleted. */
async function removeOne({ client, toServer }: Remote, path: string): Promise<boolean> {
  try {
    await client.request({ kind: 'delete', path: toServer(path), version: -1 })
    return true
  } catch (error) {
    if (failureOf(error).code === 'NO_NODE') return false
    throw error
  }
}

async function withRemote(
  cliFlags: Flags,
  work: (remote: Remote) => Promise<void>,
): Promise<ExitCode> {
  const remote = await openRemote(cliFlags)
  try {
    await work(remote)
  } finally {
    await remote.close()
  }
  return EXIT.ok
}

function versionOf(cliFlags: Flags): number {
  const text = flagValue(cliFlags, 'version') ?? '-1'
  const version = /^-?\d{1,10}$/.test(text) ? Number(text) : NaN
  if ((version | 0) === version) return version
  throw usageFailure(`--version ${text}: expected a 32-bit integer`)
}

/** Returns the data of an argument: its text, or all of standard input for `-`. */
async function dataOf(text: string): Promise<Uint8Array> {
  return text === '-' ? readStdin(INPUT_BYTES_MAX) : Buffer.from(text)
}
