/**
 * The reads of recipes, for both kinds of session.
 *
 * A synchronous read needs a mirror (app/session/mirror.ts). A call holds one while it runs (`mirrored`). Its first patient
 * write or sync loads that mirror, and after each one the copy shows the write. An object with synchronous getters holds a
 * mirror until it is closed, and its getters throw `notReady` until the mirror is loaded.
 *
 * An asynchronous read suits a znode that a recipe needs only once. A replica reads its tree during the call. A client asks
 * its server, because a mirror would cost a watch, and a read after each write of another process.
 */
import { op } from '../../app/api/op.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Extent, Mirror } from '../../app/session/mirror.js'
import { codeOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Stat } from './persistent-watch.js'
import type { ErrorCode } from '../../core/protocol/error-code.js'

/** Runs an asynchronous function with a mirror. */
export async function mirrored<T>(
  session: Coordinator,
  path: string,
  extent: Extent,
  run: (mirror: Mirror) => Promise<T>,
): Promise<T> {
  const mirror = session.mirror(path, extent)
  try {
    return await run(mirror)
  } finally {
    mirror.release()
  }
}

/** The error of a getter on a client that has not read the recipe's znodes yet. */
export function notReady(path: string): Error {
  const message = `this client has not read ${path} yet: await ready() first`
  return refusalError({ code: 'CONNECTION_LOSS', message })
}

/** Returns `null` if the znode does not exist, and `undefined` if the local state cannot tell. */
export function peekStat(session: Coordinator, path: string): Stat | null | undefined {
  try {
    return session.local.existsSync(path)
  } catch {
    return undefined
  }
}

/** False only if the local state shows that the znode is gone. */
export function isThere(session: Coordinator, path: string, czxid: number): boolean {
  const stat = peekStat(session, path)
  return stat === undefined || stat?.czxid === czxid
}

/** Returns the names of the children; none if the znode does not exist. */
export function childrenOf({ local }: Coordinator, path: string): readonly string[] {
  return local.existsSync(path) === null ? [] : local.getChildrenSync(path).children
}

/** Returns `undefined` if the znode does not exist. */
export function textOf({ local }: Coordinator, path: string): Znode<string> | undefined {
  return local.existsSync(path) === null ? undefined : local.getDataSync(path, { encoding: 'utf8' })
}

export interface Znode<Data = Buffer> {
  readonly data: Data
  readonly stat: Stat
}

export async function fetchStat(session: Coordinator, path: string): Promise<Stat | null> {
  return session.hasWholeTree ? session.local.existsSync(path) : session.patient.exists(path)
}

/** Resolves with `undefined` if the znode does not exist. */
export async function fetchZnode(
  session: Coordinator,
  path: string,
  signal?: AbortSignal,
): Promise<Znode | undefined> {
  if (!session.hasWholeTree) return session.patient.getData(path, { signal }).catch(unlessGone)
  return znodeOf(session, path)
}

/**
 * Calls `write` with the result of `fetchZnode`. A replica does that before it returns, so the write keeps its place among
 * the requests of the session.
 */
export function withZnode<T>(
  session: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
  write: (found: Znode | undefined) => Promise<T>,
): Promise<T> {
  return session.hasWholeTree
    ? write(znodeOf(session, path))
    : fetchZnode(session, path, signal).then(write)
}

function znodeOf({ local }: Coordinator, path: string): Znode | undefined {
  return local.existsSync(path) === null ? undefined : local.getDataSync(path)
}

/** Resolves with no names if the znode does not exist. */
export async function fetchChildren(
  session: Coordinator,
  path: string,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  if (session.hasWholeTree) return childrenOf(session, path)
  return (await session.patient.getChildren(path, { signal }).catch(unlessGone))?.children ?? []
}

/** Reads small znodes at one moment. The result is `undefined` for each that does not exist. */
export async function fetchTexts(
  session: Coordinator,
  paths: readonly string[],
  signal?: AbortSignal,
): Promise<(Znode<string> | undefined)[]> {
  if (session.hasWholeTree) return paths.map((path) => textOf(session, path))
  const reads = paths.map((path) => op.getData(path, { encoding: 'utf8' }))
  const results = await session.patient.multiRead(reads, { signal })
  return results.map((result, index) =>
    result.kind === 'error' ? unlessMissing(result.code, paths[index]) : result,
  )
}

/**
 * Lists folders at one moment. One that does not exist has no names. If the server refuses so large an answer, as gateways
 * up to 0.4.0 do above 16 MiB, each folder is listed at a moment of its own, in the given order.
 */
export async function fetchListings(
  session: Coordinator,
  paths: readonly string[],
  signal?: AbortSignal,
): Promise<(readonly string[])[]> {
  if (session.hasWholeTree) return paths.map((path) => childrenOf(session, path))
  const reads = paths.map((path) => op.getChildren(path))
  const results = await session.patient.multiRead(reads, { signal }).catch((error: unknown) => {
    if (codeOf(error) !== 'BAD_ARGUMENTS') throw error
  })
  if (results === undefined)
    return Promise.all(paths.map((path) => fetchChildren(session, path, signal)))
  return results.map((result, index) =>
    result.kind === 'error' ? (unlessMissing(result.code, paths[index]) ?? []) : result.children,
  )
}

function unlessMissing(code: ErrorCode, path: string | undefined): undefined {
  if (code === 'NO_NODE') return undefined
  throw new ZooKeeperError(code, `cannot read ${path}: ${code}`, { path })
}

export function unlessGone(error: unknown): undefined {
  if (codeOf(error) !== 'NO_NODE') throw error
  return undefined
}
