/**
 * Collects the debug log. The tests of this folder are serial, because a process has only one log.
 */
import type { ExecutionContext } from 'ava'
import createDebug from 'debug'
import { format } from 'node:util'

/** Returns the growing list of the lines of these namespaces, each as `vivarium:topic message`. */
export function logged(t: ExecutionContext, namespaces = 'vivarium:*'): string[] {
  const lines: string[] = []
  createDebug.formatArgs = function (args) {
    args[0] = `${this.namespace} ${args[0]}`
  }
  createDebug.log = (...args) => lines.push(format(...args))
  createDebug.enable(namespaces)
  // With an empty `DEBUG`, a log's first use would turn it off for good.
  t.teardown(() => createDebug.enable('-*'))
  return lines
}
