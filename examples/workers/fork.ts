/**
 * Starts the service as child processes, each with its own port: node dist/examples/workers/fork.js
 */
import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const { PORT: first = '8081' } = process.env
const service = fileURLToPath(new URL('./service.js', import.meta.url))
const children = [0, 1, 2].map((index) => {
  return fork(service, { env: { ...process.env, PORT: String(Number(first) + index) } })
})

// This process ends when the last child has ended.
function end(): void {
  for (const child of children) child.kill('SIGTERM')
}
process.once('SIGTERM', end).once('SIGINT', end)
