/**
 * Starts the processes of workers. Symbolic links are followed anew for each process, so that a
 * deployment can switch a link to another release folder. The data directory stays the same.
 */
import cluster from 'node:cluster'
import type { Worker } from 'node:cluster'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import createDebug from 'debug'
import { codeOf } from '../core/base/kind.js'
import { ownFile } from '../shell/thread/own-file.js'
import { trackHandoffs } from './handoffs.js'
import type { Program } from './options.js'
import { realPathOf } from './release-links.js'

const debug = createDebug('vivarium:cluster')

/**
 * The part of the time between SIGTERM and SIGKILL in which connections may finish. The rest is for
 * unsettled writes.
 */
const DRAIN_SHARE = 0.7
/** Primaries of earlier releases look for the file at this place in the package. */
const PRELOAD = 'dist/module/cluster/worker.bundle.cjs'

export class Launcher {
  readonly program: Program
  #directory: string | undefined

  constructor(program: Program) {
    this.program = program
  }

  /** The real path of the data directory that all processes must use, if it is pinned. */
  get directory(): string | undefined {
    return this.#directory
  }

  /**
   * Pins the data directory, if all workers have opened the same one. That is needed only with the
   * option `cwd`, with which a relative path would lead to a new, empty directory in each release.
   */
  pinDirectory(opened: readonly (string | undefined)[]): void {
    const [only, ...others] = new Set(opened.map((dir) => dir && realPathOf(dir)))
    if (this.program.cwd !== undefined && others.length === 0) this.#directory = only
  }

  /** Returns the reason why a process that has opened that directory must not run. */
  objectionTo(opened: string | undefined): string | undefined {
    const pinned = this.#directory
    if (pinned === undefined || opened === undefined || opened === pinned) return undefined
    if (realPathOf(opened) === realPathOf(pinned)) return undefined
    return `the program has opened the directory ${opened}, but the data of the workers is in ${pinned}. Let it open that path, or call open() without a directory`
  }

  /**
   * Starts a process. As under pm2, the program gets the number of its worker, so that it can use a
   * port of its own. Restores the settings of node:cluster afterwards, because the application may
   * use them too.
   */
  fork(number: number): Worker {
    const { exec, args, execArgv, cwd, env, stopMs, memoryBytesMax } = this.program
    // Node's own error would name its executable as the missing file.
    if (cwd !== undefined && !existsSync(cwd))
      throw new Error(`the working directory ${cwd} does not exist`)
    const preload = preloadFor(exec)
    cluster.setupPrimary()
    const before = cluster.settings
    cluster.setupPrimary({
      exec,
      args: [...args],
      // With `--import`, Node would load the program as an ES module, and bypass the hooks of
      // `require`. Our flag comes first, because ts-node puts its own script into `execArgv`, and
      // Node reads no flag after a script.
      execArgv: ['--require', preload, ...execArgv],
      ...(cwd !== undefined && { cwd }),
    })
    try {
      const worker = cluster.fork({
        NODE_APP_INSTANCE: String(number - 1),
        ...(cwd !== undefined && { PWD: cwd }),
        ...env,
        ...(this.#directory !== undefined && { VIVARIUM_DIR: this.#directory }),
        ...(memoryBytesMax !== undefined && { VIVARIUM_RSS_BYTES_MAX: String(memoryBytesMax) }),
        VIVARIUM_DRAIN_MS: String(Math.floor(stopMs * DRAIN_SHARE)),
      })
      trackHandoffs(worker.process)
      return worker
    } finally {
      cluster.setupPrimary(cwd === undefined ? before : { ...before, cwd: before.cwd })
    }
  }
}

/**
 * Returns the file that a worker loads before its program, from the program's own installation of
 * this package if it has one. The primary's installation may be deleted with an old release, and
 * each later thread and child process of a worker loads the file again.
 */
function preloadFor(exec: string): string {
  try {
    // A bundler must not see the name, or it would include the file.
    const { resolve } = createRequire(realPathOf(exec))
    const manifest = Reflect.apply(resolve, undefined, ['vivarium/package.json']) as string
    const preload = join(dirname(manifest), PRELOAD)
    if (existsSync(preload)) return preload
  } catch (error) {
    debug('%o has no installation of its own: %s', exec, codeOf(error))
  }
  return fileURLToPath(ownFile('./worker.bundle.cjs', import.meta.url))
}
