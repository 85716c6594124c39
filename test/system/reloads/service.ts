/**
 * A worker that fills the state once, and then replaces logins. It prints a line for each write.
 * Each request also writes. The file `release` says whether it is good, crashes, or is killed
 * before it is ready.
 */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import { ready } from '../../../lib/cluster/index.js'
import { gracefulShutdown, open } from '../../../lib/index.js'
import type { Session, Status } from '../../../lib/index.js'

const FULL_SHARE = 0.7
const LOGINS = 100
/** So long that a request is under way whenever a process stops. */
const REQUEST_MS = 100

const [znodeBytes, address = ''] = process.argv.slice(2)
const data = Buffer.alloc(Number(znodeBytes), 1)
const release = readFileSync('release', 'utf8')
const shared = await open({ timeout: 300_000 })
if (release === 'crashes') throw new Error('this release is broken')
if (release === 'killed') process.kill(process.pid, 'SIGKILL')
const server = createServer((_request, response) => {
  pause(REQUEST_MS)
    .then(() => shared.store<number>('requests').add('all'))
    .then(
      (count) => response.end(JSON.stringify(count)),
      () => response.writeHead(500).end(),
    )
})
server.listen(
  /^\d+$/.test(address) ? { host: '127.0.0.1', port: Number(address) } : { path: address },
)
gracefulShutdown(shared, { server })
const zk = shared.zk as Session
const status = (): Status => zk.replica.status()
ready()

// The limit is final only when all workers have joined.
while (readFileSync('release', 'utf8') === 'first') await pause(100)
if (release === 'first' && process.env['NODE_APP_INSTANCE'] === '0') {
  for (let round = 0; status().bytes < FULL_SHARE * status().bytesLimit; round += 1)
    await Promise.all(Array.from({ length: 100 }, (_, n) => zk.create(`/${round}-${n}`, data)))
  await zk.create('/filled')
}
while (!(await zk.exists('/filled'))) await pause(100)

const logins = shared.store('logins')
for (let count = 0; !zk.draining; count += 1) {
  const login = `${process.env['NODE_APP_INSTANCE']} ${count % LOGINS}`
  try {
    await Promise.all([logins.delete(login), logins.set(login, 'ann')])
    console.log('stored', status().bytesLimit, status().bytes)
  } catch (error) {
    console.log('failed', String(error))
  }
  await pause(50)
}
