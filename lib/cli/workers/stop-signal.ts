/** Decides when `vivarium start` stops its workers. */
import cluster from 'node:cluster'
import { EXIT } from '../failure.js'

/** One Ctrl-C can arrive twice: from the terminal, and from a parent such as npm. */
const REPEATED_SIGINT_MS = 1000
const PARENT_CHECK_MS = 250

/**
 * Returns a signal that SIGTERM, SIGINT and SIGHUP abort. The listeners stay, because a repeated
 * signal would otherwise end this process, and cut off the jobs of its workers.
 */
export function stopSignal(): AbortSignal {
  const controller = new AbortController()
  let stoppedAt = Infinity
  const stop = (): void => {
    stoppedAt = Math.min(stoppedAt, performance.now())
    controller.abort()
  }
  process.on('SIGTERM', stop).on('SIGHUP', stop)
  process.on('SIGINT', () => {
    if (performance.now() - stoppedAt < REPEATED_SIGINT_MS) return stop()
    for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill('SIGKILL')
    process.exit(EXIT.interrupted)
  })
  // npm passes SIGTERM on to the shell of its script. Debian's shell dies without passing it
  // further.
  if (isForegroundScript(process.env['npm_lifecycle_script'] ?? '')) {
    const { ppid } = process
    setInterval(() => process.ppid === ppid || stop(), PARENT_CHECK_MS).unref()
  }
  return controller.signal
}

/** True if a script of npm or npx names this command, and puts nothing into the background. */
export function isForegroundScript(script: string): boolean {
  return /\bvivarium['"]?($|\s+start\b)/.test(script) && !/(?<![&>])&(?![&>])/.test(script)
}
