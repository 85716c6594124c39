/** Starts the service with node:cluster alone: node dist/examples/workers/by-hand.js */
import cluster from 'node:cluster'
import { fileURLToPath } from 'node:url'

cluster.setupPrimary({ exec: fileURLToPath(new URL('./service.js', import.meta.url)) })
const workers = [1, 2, 3].map(() => cluster.fork())

// This process ends when the last worker has ended.
function end(): void {
  for (const worker of workers) worker.process.kill('SIGTERM')
}
process.once('SIGTERM', end).once('SIGINT', end)
