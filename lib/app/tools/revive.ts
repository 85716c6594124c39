/**
 * `vivarium revive`: asks the running replicas of a surviving instance to become the only voter of
 * their ensemble, after a majority is permanently lost.
 */
import { realpathSync } from 'node:fs'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { LiveDirectory } from './query-client.js'
import type { Patience } from './query-client.js'

export { isInstance } from '../../shell/directory/instance-file.js'

export interface Revived {
  /** The replica that is now the only voter; `undefined` if all have refused. */
  readonly id: number | undefined
  readonly refusals: readonly string[]
}

/**
 * @throws ZooKeeperError CONNECTION_LOSS if no replica of the directory runs, or one does not
 *   answer.
 */
export async function revive(dir: string, waitOptions: Patience): Promise<Revived> {
  const live = await LiveDirectory.open(realpathSync(dir), waitOptions)
  try {
    if (live.replicas.length === 0)
      throw new ZooKeeperError(
        'CONNECTION_LOSS',
        `no replica runs in ${dir}: start the instance with this directory first`,
      )
    const refusals = new Set<string>()
    for (const replica of live.replicas) {
      const answer = await replica.ask({ ask: 'revive' })
      const refusal = 'refusal' in answer ? answer.refusal : 'it has not understood the request'
      if (refusal === null) return { id: replica.id, refusals: [] }
      refusals.add(refusal)
    }
    return { id: undefined, refusals: [...refusals] }
  } finally {
    live.close()
  }
}
