/** A session for one command. This process joins the replicas of a directory as an observer. */
import { join } from '../session/join.js'
import type { JoinOptions } from '../session/join-options.js'
import { openLiveState } from '../session/live-state.js'
import type { Session } from '../session/session.js'
import { EXIT, Failure } from './failure.js'

/** @throws Failure if no replica runs there, or if its replica was configured with `peers` instead of `size`. */
export async function joinDirectory(
  dir: string,
  options: Pick<JoinOptions, 'superDigest'> = {},
): Promise<Session> {
  return join({ dir, size: await sizeOf(dir), observer: true, ...options })
}

/** Returns the ensemble's `size`: how many of the processes that share the directory vote. */
async function sizeOf(dir: string): Promise<number> {
  const live = await openLiveState(dir)
  if (live === undefined) {
    throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', `no replica runs in ${dir}`)
  }
  live.close()
  const size = live.size()
  if (size !== undefined) return size
  const message = `${dir} belongs to a member of a list of peers: use --connect, at a gateway`
  throw new Failure(EXIT.refused, 'UNIMPLEMENTED', message)
}
