/**
 * `npm start` shows that three processes with a shared directory are an ensemble.
 *
 * The primary runs the demo (cluster/demo.ts): it starts workers, sends them commands, and kills
 * them. Each worker is a replica (cluster/worker.ts). The exit code is 0 only if every claim of the
 * demo held.
 */
import cluster from 'node:cluster'
import { runDemo } from './cluster/demo.js'
import { work } from './cluster/worker.js'

if (cluster.isPrimary) {
  try {
    await runDemo()
  } catch (error) {
    console.error(`\nThe demo broke off: ${error instanceof Error ? error.message : String(error)}`)
    process.exitCode = 1
  }
} else {
  await work()
}
