/** Linux resets a connection that is still in the backlog when the listener closes. */
import { once } from 'node:events'
import { existsSync, linkSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { replaceExport } from '../thread/virtual-time.js'
import { LiveDirectory } from '../../../lib/app/tools/query-client.js'
import { connectToPrimaries } from '../../../lib/cluster/control-socket.js'
import { isAnswered } from '../../../lib/shell/directory/probe.js'
import { clearSocketPath } from '../../../lib/shell/transport/socket-file.js'
import { temporaryDirectory } from '../../support.js'
import { onLinux } from '../../systems.js'

const test = onLinux.serial

/** Listens until a connection arrives, and closes without accepting it. The file stays. */
async function closingListener(t: ExecutionContext, name: string) {
  const dir = temporaryDirectory(t)
  const path = join(dir, name)
  const server = net.createServer().unref()
  await once(server.listen(join(dir, 's')), 'listening')
  linkSync(join(dir, 's'), path)
  const { connect } = net
  replaceExport(t, net, 'connect', (address: string) => {
    const socket = connect(address)
    server.close()
    return socket
  })
  return { dir, path }
}

test('a slot is free if its listener closes during the probe', async (t) => {
  const { path } = await closingListener(t, '2.sock')
  t.false(await isAnswered(`unix:${path}`))
})

test('the file of a socket is replaced if its listener closes during the probe', async (t) => {
  const { path } = await closingListener(t, '2.sock')
  await clearSocketPath(path)
  t.false(existsSync(path))
})

test('a command skips a replica that exits while it connects', async (t) => {
  const { dir } = await closingListener(t, '2.ask')
  const live = await LiveDirectory.open(dir)
  live.close()
  t.deepEqual(live.replicas, [])
})

test('a command skips a primary that exits while it connects', async (t) => {
  const { dir } = await closingListener(t, 'start1.ctl')
  t.deepEqual(await connectToPrimaries(dir), [])
})
