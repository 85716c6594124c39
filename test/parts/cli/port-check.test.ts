/** The check of the ports before `vivarium serve` opens its directory. */
import { once } from 'node:events'
import { Server, connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { replace } from '../../fake-process.js'
import { checkPorts } from '../../../lib/cli/serve/port-check.js'

test.serial(
  'a client that connects during the check of the ports does not hold it up',
  async (t) => {
    const listen = Reflect.get(Server.prototype, 'listen')
    let first: Server | undefined
    let closed: Promise<unknown> | undefined
    // The second port is tried only after a client has reached the first one.
    replace(t, Server.prototype, 'listen', function (this: Server, options: object) {
      if (first === undefined) return (first = listen.call(this, options))
      const client = connect((first.address() as AddressInfo).port, '127.0.0.1').resume()
      t.teardown(() => void client.destroy())
      closed = once(client, 'close')
      first.once('connection', () => listen.call(this, options))
      return this
    })
    const address = { host: '127.0.0.1', port: 0 }
    await checkPorts([address, address])
    t.deepEqual(await closed, [false])
  },
)
