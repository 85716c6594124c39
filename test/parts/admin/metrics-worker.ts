/** A worker that serves the handler on the port of all workers, and on one of its own. */
import { createServer } from 'node:http'
import { join } from '../../../lib/index.js'
import { unlocked } from './support.js'

const [dir = '', port] = process.argv.slice(2)
const zk = await join({ dir })
const handler = unlocked(zk)
createServer(handler).listen(Number(port), '127.0.0.1')
createServer(handler).listen(
  Number(port) + 1 + Number(process.env['NODE_APP_INSTANCE']),
  '127.0.0.1',
)
