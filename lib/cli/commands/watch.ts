/**
 * `vivarium watch`: prints the events of a znode. If the connection is lost, it continues at
 * another server.
 */
import { reasonOf } from '../../core/base/kind.js'
import type { Notification } from '../../shell/jute/replies.js'
import { checkPath } from '../../app/api/arguments.js'
import { parseInteger, isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { Interruption } from '../interruption.js'
import { EXIT, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { openRemote } from '../connection/remote.js'
import type { Remote } from '../connection/remote.js'
import { longJson } from '../znode-text.js'

export async function watch(
  flags: Flags,
  [path = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const text = flagValue(flags, 'count')
  const count = text === undefined ? Infinity : parseInteger('--count', text)
  const isRecursive = isSet(flags, 'recursive')
  let seen = 0
  let onEnough: (() => void) | undefined
  const enough = new Promise<void>((resolve) => {
    onEnough = resolve
  })
  // `onEvent` may use `remote`, which is declared below, because events arrive only after the watch
  // is set.
  const onEvent = (event: Notification): void => {
    if (seen >= count || event.type === 'None') return
    seen += 1
    printEvent(remote, event, output)
    if (seen >= count) onEnough?.()
  }
  checkWatched(path)
  const remote: Remote = await openRemote(flags, onEvent)
  const interruption = new Interruption()
  try {
    await remote.client.watch(
      remote.toServer(path),
      isRecursive ? 'persistentRecursive' : 'persistent',
    )
    output.note(`watches ${path}${isRecursive ? ' and everything below it' : ''}`)
    const done =
      count === 0 ? Promise.resolve() : Promise.race([interruption.interrupted(), enough])
    await Promise.race([done, remote.client.keepAlive()])
  } finally {
    interruption.stop()
    await remote.close()
  }
  return EXIT.ok
}

/**
 * Validates the path before the command connects. A server accepts any text as the path of a watch,
 * and would never send an event for an invalid path.
 */
function checkWatched(path: string): void {
  try {
    checkPath(path)
  } catch (error) {
    throw usageFailure(reasonOf(error))
  }
}

function printEvent({ toUser }: Remote, { type, path, zxid }: Notification, output: Output): void {
  const shown = toUser(path)
  output.result({ type, path: shown, zxid: longJson(zxid) }, () => `${type} ${shown}\n`)
}
