/**
 * A worker that serves the handler on the port of all workers, and on one of its own. Without a
 * directory, it is a client.
 */
import { createServer } from 'node:http'
import { ready } from '../../../lib/cluster/index.js'
import { join, open } from '../../../lib/index.js'
import { unlocked } from './support.js'

const [dir = '', port] = process.argv.slice(2)
const handler = unlocked(dir === '' ? await open() : await join({ dir }))
createServer(handler).listen(Number(port), '127.0.0.1')
createServer(handler).listen(
  Number(port) + 1 + Number(process.env['NODE_APP_INSTANCE']),
  '127.0.0.1',
)
ready()
