/**
 * Joins the directory in its argument and serves `admin` on a free port. `/write` makes one write.
 */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { admin } from 'vivarium/admin'
import { join } from 'vivarium'

const zk = await join({ dir: process.argv[2] ?? '' })
zk.replica.on('quorum', (established) => console.log(`quorum ${established}`))
const handler = admin(zk, { token: 'key' })
const server = createServer((request, response) => {
  request.headers.authorization = 'Bearer key'
  handler(request, response, () => void zk.create('/written').then((path) => response.end(path)))
})
server.listen(0, '127.0.0.1', () => console.log((server.address() as AddressInfo).port))
