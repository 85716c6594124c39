/**
 * One process of a web service: a replica that counts visits together with the others. It does not
 * know who starts it, and runs unchanged under each of them (docs/running/cluster.md):
 * `startWorkers`, node:cluster, child_process, pm2, systemd.
 *
 *     node dist/examples/workers/service.js
 */
import { createServer } from 'node:http'
import { gracefulShutdown, join, ZooKeeperError } from 'vivarium'
import { ready } from 'vivarium/cluster'

const { VIVARIUM_DIR: dir = './data', PORT: port = '8080' } = process.env

// Under pm2 an unhandled rejection does not end the process, not even one of `join`.
process.on('unhandledRejection', (error) => {
  throw error
})

const zk = await join({ dir, resume: true })
await zk.create('/visits').catch((error: unknown) => {
  if (!(error instanceof ZooKeeperError && error.code === 'NODE_EXISTS')) throw error
})

const server = createServer((_, response) => {
  void zk.setData('/visits', '').then(
    ({ version }) =>
      response.end(`visit ${version}, served by replica ${zk.replica.status().id}\n`),
    (error: unknown) => response.writeHead(503).end(`${String(error)}\n`),
  )
})
server.listen(Number(port))

// It handles SIGINT, which pm2 sends, and SIGTERM, which other supervisors send.
gracefulShutdown(zk, { server })
// `startWorkers` needs this call for a rolling restart. Under the others, it does nothing.
ready()
