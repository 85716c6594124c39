/**
 * The `ZnodeReader` for `--dir`. If a replica is running in the directory, it is queried. Otherwise
 * the database of a stopped replica is read, whose newest txns may never have been committed.
 */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { checkHasState } from '../../app/tools/inspect.js'
import { readState } from '../../app/tools/read-state.js'
import { openLiveState } from '../../app/tools/live-state.js'
import { parseInteger } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import type { Output } from '../output.js'
import type { WaitOptions } from '../timeouts.js'
import type { ZnodeReader } from './znode-reader.js'
import { hexText } from '../znode-text.js'
import { exists } from '../../shell/platform/presence.js'

export async function openDirectory(
  dir: string,
  idText: string | undefined,
  output: Output,
  wait: WaitOptions,
): Promise<ZnodeReader> {
  const id = idText === undefined ? undefined : parseInteger('--id', idText)
  // If the directory is missing, `readState` reports that.
  const live = exists(dir) ? await openLiveState(dir, id, wait).catch(throwSlotTaken) : undefined
  if (live !== undefined) {
    return {
      stat: async (of) => (await live.children(of)).stat,
      data: (of) => live.znode(of),
      children: (of) => live.children(of),
      settings: (of) => live.znode(of),
      checkHasState: () => {
        // A replica without a readable state refuses each read by itself.
        if (live.zxid !== undefined) checkHasState(dir, live.id, live.zxid)
      },
      sync: () => live.sync(),
      close: async () => live.close(),
    }
  }
  const state = await readState(dir, id)
  const { decided, last, path } = state
  if (last > decided) {
    output.note(
      `${path} ends at ${hexText(last)}; txns after ${hexText(decided)} may never have been decided`,
    )
  }
  // The methods are async, so that thrown errors become rejections.
  return {
    stat: async (of) => state.stat(of),
    data: async (of) => state.data(of),
    children: async (of) => state.children(of),
    settings: async (of) => state.data(of),
    checkHasState: () => checkHasState(dir, state.id, last),
    close: async () => undefined,
  }
}

/**
 * Reports a running replica that does not answer as `SLOT_TAKEN`: it still has its database open,
 * so reading the files is no fallback.
 */
function throwSlotTaken(error: unknown): never {
  if (codeOf(error) !== 'CONNECTION_LOSS') throw error
  throw new Failure(EXIT.refused, 'SLOT_TAKEN', reasonOf(error))
}
