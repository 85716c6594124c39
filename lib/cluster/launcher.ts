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
import { FormerData, hasOtherData } from './former-data.js'
import { trackHandoffs } from './handoffs.js'
import { SERVICE_VARIABLE } from './messages.js'
import type { ServiceState } from './messages.js'
import type { Program } from './options.js'
import { PinnedDirectories } from './pinned-directories.js'
import { installedFileOf, isInside, realPathOf } from './release-links.js'
import type { Report } from './report.js'
import { heldSocketPaths } from './shared-sockets.js'
import type { ProcessEvents, WorkerProcess } from './supervisor/machine.js'

/**
 * The part of the time between SIGTERM and SIGKILL in which connections may finish. The rest is for
 * unsettled writes.
 */
const DRAIN_SHARE = 0.7
/** The primaries of all releases look for the file at this place in the package. */
const PRELOAD = 'cluster/worker.bundle.cjs'

export class Launcher {
  readonly program: Program
  /** Set after the first start, if the option `cwd` is given. */
  pinned: PinnedDirectories | undefined
  readonly #formerData = new FormerData()
  /** One primary may run several programs, whose workers have the same numbers. */
  readonly #id: string = randomUUID()

  constructor(program: Program) {
    this.program = program
  }

  /** Keeps later processes on the data of the first ones, whose reports these are. */
  pin(reports: readonly Report[]): void {
    this.pinned = new PinnedDirectories(this.program, reports)
    this.#formerData.pin()
  }

  /** @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if a new process would be refused. */
  checkProgram(): void {
    preloadFor(mainPathOf(this.program))
  }

  launch(number: number, events: ProcessEvents): WorkerProcess {
    const tracked = this.#formerData.track(number)
    let openedCount = 0
    const onReport = (report: Report): void => {
      const { directories = [], data = [] } = report
      if (report.objection !== undefined)
        return events.onObjection(`SIGKILL, because ${report.objection}`)
      const hasJoined = directories.length > openedCount
      const objection = hasJoined ? this.pinned?.objectionTo(number, directories) : undefined
      if (objection !== undefined) return events.onObjection(objection)
      openedCount = directories.length
      const warning = this.#formerData.onOpened(tracked, data)
      if (warning !== undefined) events[hasOtherData(tracked) ? 'onMove' : 'onWarning'](warning)
      events.onReport(report)
    }
    const onExit: ProcessEvents['onExit'] = (death) => {
      this.#formerData.onExit(tracked)
      events.onExit(death)
    }
    const exec = mainPathOf(this.program)
    const service = {
      protocol: PROTOCOL_RANGE,
      sockets: heldSocketPaths(),
      data: this.#formerData.guardOf(tracked),
    }
    const worker = this.#fork(number, exec, service)
    trackHandoffs(worker.process, events)
    return new ClusterProcess(worker, realPathOf(exec), { ...events, onReport, onExit })
  }

  /**
   * Starts a process. As under pm2, the program gets the number of its worker, so that it can use a
   * port of its own. Restores the settings of node:cluster afterwards, because the application may
   * use them too.
   */
  #fork(number: number, exec: string, service: ServiceState): Worker {
    const { args, execArgv, cwd, env, readEnvFile, stopMs, memoryBytesMax } = this.program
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
      const fromFile = readEnvFile?.()
      const pinnedDir = this.pinned?.overrideFor(fromFile)?.pinned
      return cluster.fork({
        ...fromFile,
        NODE_APP_INSTANCE: String(number - 1),
        ...(cwd !== undefined && { PWD: cwd }),
        ...env,
        ...(pinnedDir !== undefined && { VIVARIUM_DIR: pinnedDir }),
        ...(memoryBytesMax !== undefined && { VIVARIUM_RSS_BYTES_MAX: String(memoryBytesMax) }),
        [WORKER_VARIABLE]: `${process.pid}:${this.#id}:${number}`,
        [SERVICE_VARIABLE]: JSON.stringify(service),
        VIVARIUM_DRAIN_MS: String(Math.floor(stopMs * DRAIN_SHARE)),
      })
    } finally {
      cluster.setupPrimary(cwd === undefined ? before : { ...before, cwd: before.cwd })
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
