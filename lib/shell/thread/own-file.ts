/** Finds files of this library that are loaded at run time. Bundlers do not include such files. */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { URL, fileURLToPath } from 'node:url'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { ignore } from '../logging/ignored-errors.js'

/**
 * @param moduleUrl  `import.meta.url` of the calling file; `undefined` in a CommonJS bundle.
 * @throws ZooKeeperError INSTALLATION if the file does not exist.
 */
export function ownFile(name: string, moduleUrl: string | undefined): URL {
  const url = moduleUrl === undefined ? undefined : new URL(name, moduleUrl)
  if (url !== undefined && (url.protocol !== 'file:' || existsSync(fileURLToPath(url)))) return url
  throw new ZooKeeperError(
    'INSTALLATION',
    `vivarium cannot find its file ${name}; bundling causes this. Install vivarium beside the bundle and exclude it: ` +
      "esbuild --external:vivarium, externals of webpack and Rollup, or serverExternalPackages: ['vivarium'] of Next.js",
  )
}

/**
 * The flags that a new thread or process needs to run a CommonJS file of this library. Yarn's
 * Plug'n'Play keeps packages in archives, which Node can read only with Yarn's hook.
 */
export function ownFileFlags(): string[] {
  if (process.versions['pnp'] === undefined) return []
  try {
    // A bundler must not see the name, because no such package exists.
    return [
      '--require',
      Reflect.apply(createRequire(import.meta.url).resolve, undefined, ['pnpapi']),
    ]
  } catch (error) {
    // Yarn has started this process, but has not installed this copy of the library.
    ignore(error, 'find the hook of Yarn', 'MODULE_NOT_FOUND')
    return []
  }
}
