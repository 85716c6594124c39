/** `vivarium watch`: prints the events of a znode. If the connection is lost, it continues at another server. */
import { reasonOf } from '../../core/base/kind.js'
import { ADD_WATCH_MODE } from '../../shell/jute/opcodes.js'
import type { Notification } from '../../shell/jute/replies.js'
import { checkPath } from '../../app/api/arguments.js'
import type { ClientSession, ZooKeeperClient } from '../source/connection.js'
import { integerOf, isSet, textOf } from '../command.js'
import type { Given } from '../command.js'
import { Interruption } from '../interruption.js'
import { EXIT, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import { ReconnectingClient } from '../source/reconnecting-client.js'
import type { Output } from '../output.js'
import { openRemote } from '../source/server.js'
import type { Remote } from '../source/server.js'
import { longJson } from '../znode-text.js'

export async function watch(
  given: Given,
  [path = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const text = textOf(given, 'count')
  const count = text === undefined ? Infinity : integerOf('--count', text)
  const isRecursive = isSet(given, 'recursive')
  let seen = 0
  let onEnough: (() => void) | undefined
  const enough = new Promise<void>((resolve) => {
    onEnough = resolve
  })
  // `onEvent` may use `remote`, which is declared below, because events arrive only after the watch is set.
  const onEvent = (event: Notification): void => {
    if (seen >= count || event.type === 'None') return
    seen += 1
    say(remote, event, output)
    if (seen >= count) onEnough?.()
  }
  checkWatched(path)
  const remote: Remote = await openRemote(given, onEvent)
  const interruption = new Interruption()
  const wish: WatchFlags = { path: remote.toServer(path), isRecursive }
  // The last connection on which the watch was set. A reconnect resumes from its `lastZxid`. A newer connection that
  // ended before the watch was set got no events, so resuming from its zxid could skip some.
  let hearing = remote.client
  const lasting = new ReconnectingClient(remote, async (client) => {
    await setAgain(client, wish, hearing.session.lastZxid)
    hearing = client
  })
  try {
    await begin(remote.client, wish)
    output.note(`watches ${path}${isRecursive ? ' and everything below it' : ''}`)
    const done = count === 0 ? Promise.resolve() : Promise.race([interruption.asked(), enough])
    await Promise.race([done, lasting.lost()])
  } finally {
    interruption.stop()
    await lasting.end()
  }
  return EXIT.ok
}

/**
 * Checks the path before the command connects. A server accepts any text as the path of a watch, and would never send
 * an event for an invalid one.
 */
function checkWatched(path: string): void {
  try {
    checkPath(path)
  } catch (error) {
    throw usageFailure(reasonOf(error))
  }
}

function say({ toUser }: Remote, { type, path, zxid }: Notification, output: Output): void {
  const shown = toUser(path)
  output.result({ type, path: shown, zxid: longJson(zxid) }, () => `${type} ${shown}\n`)
}

interface WatchFlags {
  readonly path: string
  readonly isRecursive: boolean
}

async function begin(client: ZooKeeperClient, { path, isRecursive }: WatchFlags): Promise<void> {
  const { persistent, persistentRecursive } = ADD_WATCH_MODE
  const mode = isRecursive ? persistentRecursive : persistent
  await client.request({ kind: 'addWatch', path, mode })
}

/**
 * Sets the watch on a new connection. The server then sends the events since `since`.
 *
 * @param since  The zxid of the last reply. All events up to it have arrived. The zxid of the last event would
 *   be wrong: a txn may have several events, and some of them may have been lost.
 */
async function setAgain(
  client: ZooKeeperClient,
  { path, isRecursive }: WatchFlags,
  since: ClientSession['lastZxid'],
): Promise<void> {
  await client.request({
    kind: 'setWatches2',
    relativeZxid: since,
    dataWatches: [],
    existWatches: [],
    childWatches: [],
    persistentWatches: isRecursive ? [] : [path],
    persistentRecursiveWatches: isRecursive ? [path] : [],
  })
}
