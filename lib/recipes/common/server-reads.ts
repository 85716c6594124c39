/**
 * Reads that a client sends to its server. They suit a znode that a recipe needs only once. A mirror would cost a watch,
 * and a read after each write of another process.
 */
import { codeOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from './persistent-watch.js'

export interface Znode<Data = Buffer> {
  readonly data: Data
  readonly stat: Stat
}

/** Resolves with `undefined` if the znode does not exist. */
export function fetchZnode(
  session: Coordinator,
  path: string,
  signal?: AbortSignal,
): Promise<Znode | undefined> {
  return session.patient.getData(path, { signal }).catch(unlessGone)
}

/** Resolves with no names if the znode does not exist. */
export async function fetchChildren(
  session: Coordinator,
  path: string,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  return (await session.patient.getChildren(path, { signal }).catch(unlessGone))?.children ?? []
}

/** Reads small znodes at one moment. The result is `undefined` for each that does not exist. */
export async function fetchTexts(
  session: Coordinator,
  paths: readonly string[],
  signal?: AbortSignal,
): Promise<(Znode<string> | undefined)[]> {
  const reads = paths.map((path) => op.getData(path, { encoding: 'utf8' }))
  const results = await session.patient.multiRead(reads, { signal })
  return results.map((result, index) => {
    if (result.kind !== 'error') return result
    if (result.code === 'NO_NODE') return undefined
    const path = paths[index]
    throw new ZooKeeperError(result.code, `cannot read ${path}: ${result.code}`, { path })
  })
}

export function unlessGone(error: unknown): undefined {
  if (codeOf(error) !== 'NO_NODE') throw error
  return undefined
}
