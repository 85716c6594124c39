/**
 * Loads the version of better-sqlite3 that fits this Node. Both versions read and write the same files.
 *
 * Version 13 has its binaries inside the package. It needs Node-API 10 (Node 22.14), and crashes an older Node. Version
 * 12 gets its binary from an install script. It serves older Nodes, and systems for which 13 has no binary.
 */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import type Database from 'better-sqlite3'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'

type Sqlite = typeof Database
export type Versions = Readonly<Record<string, string | undefined>>

export interface Packages {
  readonly load13: () => Sqlite
  readonly load12: () => Sqlite
  /** True if the install script of version 12 has compiled the binary, and has not downloaded it. */
  readonly is12Compiled: () => boolean
}

const INSTALLED: Packages = {
  load13: () => withBinary(load('better-sqlite3-13')),
  load12: () => withBinary(load('better-sqlite3')),
  is12Compiled: () => {
    const main: string = Reflect.apply(createRequire(import.meta.url).resolve, undefined, [
      'better-sqlite3',
    ])
    return existsSync(main.replace(/lib.index\.js$/, 'build/config.gypi'))
  },
}

const MISSING_ADVICE =
  'Install the dependencies again with this version of Node, and do not omit the optional ones. ' +
  'A bundler must leave vivarium out (mark it as external)'

let loaded: Sqlite | undefined

/**
 * Returns the class of SQLite connections.
 *
 * @throws ZooKeeperError INSTALLATION if no fitting version is installed.
 */
export function sqlite(): Sqlite {
  loaded ??= chooseSqlite(process.versions, INSTALLED)
  return loaded
}

/** Opens a connection to a database file. */
export function connect(path: string, options?: Database.Options): Database.Database {
  return new (sqlite())(path, options)
}

export function chooseSqlite(versions: Versions, packages: Packages): Sqlite {
  if (Number(versions['napi']) < 10) return only12(versions, packages)
  try {
    return packages.load13()
  } catch (error) {
    const fallback = fallbackTo12(versions, packages)
    if (fallback !== undefined) return fallback
    const advice = isMissing(error)
      ? `Without a compiler, a package manager may drop it unless it gets --ignore-scripts. ${MISSING_ADVICE}`
      : 'If it has no binary for this system, compile one: npm run build-release --prefix node_modules/better-sqlite3-13'
    throw refusal(13, versions, error, advice)
  }
}

function only12(versions: Versions, packages: Packages): Sqlite {
  if (!isNode(versions)) {
    const message = `${runtimeOf(versions)} is not supported, because it lacks Node-API 10: use a newer version, or Node`
    throw new ZooKeeperError('INSTALLATION', message)
  }
  try {
    return packages.load12()
  } catch (error) {
    const advice = isMissing(error)
      ? `A package manager drops it if its install script fails; that script needs GitHub, or python3, make and g++. ${MISSING_ADVICE}`
      : 'Its install script did not run, or ran for another version of Node: allow it, and run npm rebuild better-sqlite3'
    throw refusal(12, versions, error, `${advice}. Node 22.14 and later need no install script`)
  }
}

function fallbackTo12(versions: Versions, packages: Packages): Sqlite | undefined {
  const [major = 0, minor = 0] = String(versions['node']).split('.').map(Number)
  // Compiled against the headers of Node 24.19 or later, version 12 aborts the process (nodejs/node#65446).
  const mayAbort = major > 24 || (major === 24 && minor >= 19)
  if (!isNode(versions)) return undefined
  try {
    return mayAbort && packages.is12Compiled() ? undefined : packages.load12()
  } catch {
    // The caller reports why version 13 cannot be used.
    return undefined
  }
}

/** Other runtimes lack the interface of V8 that version 12 uses. */
function isNode({ bun, deno }: Versions): boolean {
  return bun === undefined && deno === undefined
}

function runtimeOf({ bun, deno, node }: Versions): string {
  if (bun !== undefined) return `Bun ${bun}`
  return deno === undefined ? `Node ${node}` : `Deno ${deno}`
}

/** A bundler must not see the name, because it would fail for the version that is not installed. */
function load(name: string): Sqlite {
  return Reflect.apply(createRequire(import.meta.url), undefined, [name])
}

/** The package loads its binary only for the first connection. */
function withBinary(Connection: Sqlite): Sqlite {
  new Connection(':memory:').close()
  return Connection
}

function isMissing(error: unknown): boolean {
  return codeOf(error) === 'MODULE_NOT_FOUND' && !/\.node'/.test(reasonOf(error))
}

function refusal(major: number, versions: Versions, cause: unknown, advice: string): Error {
  const what = reasonOf(cause).replace(/(\. Tried:)?\n.*/s, '')
  const message = `${runtimeOf(versions)} needs better-sqlite3 ${major}, which cannot be loaded (${what}). ${advice}`
  return new ZooKeeperError('INSTALLATION', message, { cause })
}
