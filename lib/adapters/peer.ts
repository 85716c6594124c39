/**
 * Loads the libraries that adapters extend, which are optional peer dependencies. A static `import`
 * would make every bundler look for them, because the CommonJS build is one file.
 */
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { checkDescriptors } from '../app/api/loading.js'
import { codeOf } from '../core/base/kind.js'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'

/**
 * An alias of `any` that stands for a type of another library, so that Vivarium's declarations
 * compile without that library installed.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- it must fit each type of the other library
export type Foreign = any

/**
 * @param dependency Loads this dependency of the peer instead, in the version that the peer uses.
 * @param entry The entry point that needs the peer, for the error message.
 * @throws ZooKeeperError INSTALLATION if the peer is not installed.
 */
export function loadPeer(name: string, dependency?: string, entry = `adapters/${name}`): unknown {
  const path = resolvePeer(name, entry)
  return createRequire(path)(dependency ?? path)
}

/**
 * Loads a peer that may be an ES module, and passes it to `use`. The result is a promise where
 * `require` cannot load such a module, as in Jest.
 *
 * @param entry The entry point that needs the peer, for the error message.
 * @throws ZooKeeperError INSTALLATION if the peer is not installed.
 */
export function withPeer<R>(
  name: string,
  entry: string,
  use: (peer: Foreign) => R,
): R | Promise<R> {
  const path = resolvePeer(name, entry)
  try {
    return use(createRequire(path)(path))
  } catch (error) {
    if (codeOf(error) !== 'ERR_REQUIRE_ESM') throw error
    return import(/* webpackIgnore: true */ /* @vite-ignore */ pathToFileURL(path).href).then(use)
  }
}

function resolvePeer(name: string, entry: string): string {
  checkDescriptors()
  try {
    return createRequire(import.meta.url).resolve(name)
  } catch (cause) {
    // A CommonJS bundle has no URL of its own.
    if (import.meta.url !== undefined && codeOf(cause) !== 'MODULE_NOT_FOUND') throw cause
    const message = `vivarium/${entry} needs the package ${name}, which is not installed. A bundler must leave vivarium out (mark it as external)`
    throw new ZooKeeperError('INSTALLATION', message, { cause })
  }
}

/**
 * The time as the adapted libraries see it, also under fake timers. Their dates are converted to
 * durations with this clock, because the session's clock may differ from it.
 */
export function libraryNow(): number {
  return Date.now()
}
