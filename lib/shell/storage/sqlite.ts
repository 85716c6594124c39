/**
 * Loads the version of better-sqlite3 that fits this Node. Both versions read and write the same
 * files.
 *
 * Version 13 has its binaries inside the package. It needs Node-API 10 (Node 22.14), and crashes an
 * older Node. Version 12 gets its binary from an install script. It serves older Nodes, and systems
 * for which 13 has no binary.
 */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { toNamespacedPath } from 'node:path'
import type Database from 'better-sqlite3'
import { codeOf, isError, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { HOST_FAULTS, ignore, isOneOf } from '../logging/ignored-errors.js'
import { checkDescriptors } from '../platform/loading.js'
import { PERMISSIONS_ADVICE } from './file-access.js'

type Sqlite = typeof Database
export type Versions = Readonly<Record<string, string | undefined>>

export interface Packages {
  readonly load13: () => Sqlite
  readonly load12: () => Sqlite
  /**
   * True if the install script of version 12 has compiled the binary, and has not downloaded it.
   */
  readonly is12Compiled: () => boolean
}

/**
 * The native part of version 13. The first connection gives it five functions, of which the fourth
 * makes rows.
 */
interface Addon {
  isInitialized: boolean
  initialize: (...helpers: unknown[]) => void
}

const INSTALLED: Packages = {
  load13,
  load12: () => checked(load('better-sqlite3')),
  is12Compiled: () => existsSync(fileOf('better-sqlite3', 'build/config.gypi')),
}

const MISSING_ADVICE =
  'Install the dependencies again with this version of Node, and do not omit the optional ones (--omit=optional). ' +
  'A bundler must leave vivarium out (mark it as external)'

let loaded: Sqlite | undefined

/**
 * Returns the class of SQLite connections.
 *
 * @throws ZooKeeperError INSTALLATION if no fitting version is installed.
 */
export function sqlite(): Sqlite {
  if (loaded !== undefined) return loaded
  checkDescriptors()
  return (loaded = chooseSqlite(process.versions, INSTALLED))
}

/** Opens a connection to a database file. */
export function connect(path: string, options?: Database.Options): Database.Database {
  // Windows needs a prefix for a path of 260 characters, and SQLite appends suffixes. Elsewhere the
  // path stays.
  return new (sqlite())(path.length > 240 ? toNamespacedPath(path) : path, options)
}

export function chooseSqlite(versions: Versions, packages: Packages): Sqlite {
  if (Number(versions['napi']) < 10) return only12(versions, packages)
  try {
    return packages.load13()
  } catch (error) {
    if (isOneOf(error, HOST_FAULTS)) throw error
    const fallback = fallbackTo12(versions, packages)
    if (fallback !== undefined) return fallback
    const advice = isMissing(error)
      ? `${MISSING_ADVICE}. Without python3 and make, npm ci drops the package: then add only what is missing with npm install --no-save --ignore-scripts, and --omit=dev if npm ci had it (docs/reference/installing.md has the steps for Yarn)`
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
    if (isOneOf(error, HOST_FAULTS)) throw error
    const advice = isMissing(error)
      ? `A package manager drops it if its install script fails; that script needs GitHub, or python3, make and g++. ${MISSING_ADVICE}`
      : 'Its install script did not run, or ran for another version of Node: allow it, and run npm rebuild better-sqlite3 (docs/reference/installing.md has the steps for pnpm and Yarn)'
    throw refusal(12, versions, error, `${advice}. Node 22.14 and later need no install script`)
  }
}

function fallbackTo12(versions: Versions, packages: Packages): Sqlite | undefined {
  const [major = 0, minor = 0] = String(versions['node']).split('.').map(Number)
  // Compiled against the headers of Node 24.19 or later, version 12 aborts the process
  // (nodejs/node#65446).
  const mayAbort = major > 24 || (major === 24 && minor >= 19)
  if (!isNode(versions)) return undefined
  try {
    return mayAbort && packages.is12Compiled() ? undefined : packages.load12()
  } catch (error) {
    // The caller reports why version 13 cannot be used.
    ignore(error, 'load better-sqlite3 12', 'MODULE_NOT_FOUND', 'ERR_DLOPEN_FAILED', 'Error')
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
function load(name: string): unknown {
  return Reflect.apply(createRequire(import.meta.url), undefined, [name])
}

function fileOf(name: string, file: string): string {
  const main: string = Reflect.apply(createRequire(import.meta.url).resolve, undefined, [name])
  return main.replace(/lib.index\.js$/, file)
}

function load13(): Sqlite {
  const Connection = load('better-sqlite3-13')
  try {
    return checked(Connection)
  } catch (error) {
    if (!isError(error) || error.name !== 'EvalError') throw error
    makeRowsWithoutCode()
    return checked(Connection)
  }
}

/**
 * Version 13 generates code for the rows of each statement, which
 * `--disallow-code-generation-from-strings` forbids. It has no option for that, so this function
 * replaces its row factory.
 */
function makeRowsWithoutCode(): void {
  const binding = load(fileOf('better-sqlite3-13', 'lib/binding.js')) as { getBinding(): Addon }
  const addon = binding.getBinding()
  const { initialize } = addon
  addon.initialize = (...helpers) => initialize(...helpers.with(3, rowMakerFor))
  addon.isInitialized = false
}

function rowMakerFor(...columns: string[]): (...values: unknown[]) => object {
  return (...values) => Object.fromEntries(columns.map((column, index) => [column, values[index]]))
}

/** Reads a row, because the package loads its binary only for the first connection. */
function checked(exported: unknown): Sqlite {
  const Connection = exported as Sqlite
  const database = new Connection(':memory:')
  try {
    database.prepare('SELECT 1').get()
  } finally {
    database.close()
  }
  return Connection
}

function isMissing(error: unknown): boolean {
  return codeOf(error) === 'MODULE_NOT_FOUND' && !/\.node'/.test(reasonOf(error))
}

function refusal(major: number, versions: Versions, cause: unknown, advice: string): Error {
  if (codeOf(cause) === 'ERR_DLOPEN_DISABLED') {
    const message = `a replica needs the native addon of SQLite, but Node forbids addons. Do not pass --no-addons. ${PERMISSIONS_ADVICE}`
    return new ZooKeeperError('INSTALLATION', message, { cause })
  }
  const what = reasonOf(cause).replace(/(\. Tried:)?\n.*/s, '')
  const message = `${runtimeOf(versions)} needs better-sqlite3 ${major}, which cannot be loaded (${what}). ${advice}`
  return new ZooKeeperError('INSTALLATION', message, { cause })
}
