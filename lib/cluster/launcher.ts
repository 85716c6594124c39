/**
 * Starts the processes of workers. Symbolic links are followed anew for each process, so that a
 * deployment can switch a link to another release folder.
 */
import cluster from 'node:cluster'
import type { Worker } from 'node:cluster'
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PROTOCOL_RANGE, releaseErrorOf } from '../core/protocol/upgrade.js'
import type { ProtocolRange } from '../core/protocol/upgrade.js'
import { WORKER_VARIABLE } from '../shell/directory/memory-use.js'
import { ownFile } from '../shell/thread/own-file.js'
import { ClusterProcess } from './cluster-process.js'
import { afterExit, trackHandoffs } from './handoffs.js'
import { CLOSING_MS, SERVICE_VARIABLE } from './messages.js'
import type { ServiceState } from './messages.js'
import type { Program } from './options.js'
import { forwardOutput, workerStdio } from './output.js'
import { installedFileOf, isInside, realPathOf, releaseFolderOf } from './release-links.js'
import { heldSocketPaths } from './shared-sockets.js'
import type { Launch, ProcessEvents, WorkerProcess } from './supervisor/machine.js'

/** Of a short `stopTimeout`, requests and jobs get at least this part. */
const TIMEOUT_SHARE = 0.7
/** The primaries of all releases look for the file at this place in the package. */
const PRELOAD = 'cluster/worker.bundle.cjs'

export class Launcher {
  readonly #program: Program
  readonly #timeoutMs: number
  /** One primary may run several programs, whose workers have the same numbers. */
  readonly #id: string = randomUUID()

  constructor(program: Program, stopMs: number) {
    this.#program = program
    this.#timeoutMs = Math.floor(Math.max(stopMs - CLOSING_MS, stopMs * TIMEOUT_SHARE))
  }

  /** The real path of the program that a new process would run. */
  get release(): string {
    return realPathOf(mainPathOf(this.#program))
  }

  /** @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if a new process would be refused. */
  checkProgram(): void {
    preloadFor(mainPathOf(this.#program))
  }

  launch({ number, guard, restarts }: Launch, events: ProcessEvents): WorkerProcess {
    const { cwd } = this.#program
    const exec = mainPathOf(this.#program)
    const release = realPathOf(exec)
    const worker = this.#fork(number, exec, {
      protocol: PROTOCOL_RANGE,
      sockets: heldSocketPaths(),
      guard,
      release: cwd && releaseFolderOf(cwd),
      restarts,
      timeoutMs: this.#timeoutMs,
    })
    trackHandoffs(worker.process, events)
    return new ClusterProcess(worker, release, events)
  }

  /**
   * Starts a process. As under pm2, the program gets the number of its worker, so that it can use a
   * port of its own. Restores the settings of node:cluster afterwards, because the application may
   * use them too.
   */
  #fork(number: number, exec: string, service: ServiceState): Worker {
    const { args, execArgv, cwd, env, readEnvFile } = this.#program
    // Node's own error would name its executable as the missing file.
    if (cwd !== undefined && !existsSync(cwd))
      throw new Error(`the working directory ${cwd} does not exist`)
    const preload = preloadFor(exec)
    cluster.setupPrimary()
    const before = cluster.settings
    // With these settings, the application reads the output of its workers itself.
    const ownsOutput = before.stdio === undefined && before.silent !== true
    cluster.setupPrimary({
      exec,
      args: [...args],
      // With `--import`, Node would load the program as an ES module, and bypass the hooks of
      // `require`. Our flag comes first, because ts-node puts its own script into `execArgv`, and
      // Node reads no flag after a script.
      execArgv: ['--require', preload, ...execArgv],
      ...(cwd !== undefined && { cwd }),
      ...(ownsOutput && { stdio: workerStdio() }),
    })
    try {
      const worker = cluster.fork({
        ...readEnvFile(),
        NODE_APP_INSTANCE: String(number - 1),
        ...(cwd !== undefined && { PWD: cwd }),
        ...env,
        [WORKER_VARIABLE]: `${process.pid}:${this.#id}:${number}`,
        [SERVICE_VARIABLE]: JSON.stringify(service),
      })
      if (ownsOutput) afterExit(worker.process, forwardOutput(worker.process))
      return worker
    } finally {
      cluster.setupPrimary({ ...before, cwd: before.cwd, stdio: before.stdio })
    }
  }
}

/**
 * Returns the `process.argv[1]` that `node` would give the program. It resolves a relative path in
 * the real working directory, and programs compare the result with `import.meta.filename`.
 */
function mainPathOf({ exec, cwd, isRelative }: Program): string {
  if (cwd === undefined || !isRelative || !isInside(cwd, exec)) return exec
  return join(realPathOf(cwd), relative(cwd, exec))
}

/**
 * Returns the file that a worker loads before its program, from the program's own installation of
 * this package if it has one. The primary's installation may be deleted with an old release, and
 * each later thread and child process of a worker loads the file again.
 *
 * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if that installation shares no protocol version
 *   with this one.
 */
function preloadFor(exec: string): string {
  const installed = installedFileOf(exec, PRELOAD)
  if (installed === undefined) return fileURLToPath(ownFile('./worker.bundle.cjs', import.meta.url))
  const error = releaseErrorOf(`the program ${realPathOf(exec)}`, protocolOf(installed))
  if (error !== undefined) throw error
  return installed
}

/** Outside of a worker, a preload only has its exports. */
function protocolOf(preload: string): ProtocolRange | undefined {
  const load = createRequire(preload)
  const { protocol } = load(preload) as { readonly protocol?: ProtocolRange }
  // A deployment may replace the file.
  Reflect.deleteProperty(load.cache, preload)
  return protocol
}
