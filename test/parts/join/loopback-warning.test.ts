/** Which listeners on loopback get a warning, and which are deliberate. */
import { FakeProcess, errorWith, replace } from '../../fake-process.js'
import dns from 'node:dns'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import ava from 'ava'
import { forgetWarnings } from '../../../lib/app/api/warning.js'
import {
  warnOfLoopbackMember,
  warnOfLoopbackServer,
} from '../../../lib/app/join/loopback-warning.js'

const test = ava.serial

const HOSTS: Readonly<Record<string, string>> = {
  one: '127.0.1.1',
  six: '::1',
  alias: '127.0.0.2',
  localhost: '127.0.0.1',
  'a.localhost': '127.0.0.1',
  two: '10.0.0.2',
}

test('a member warns only if a name puts it on loopback, and another member is elsewhere', async (t) => {
  const { warnings } = new FakeProcess(t)
  replace(t, dns, 'lookup', (host: string, _: object, done: (...result: unknown[]) => void) => {
    const address = isIP(host) === 0 ? HOSTS[host] : host
    if (host !== 'silent') done(address === undefined ? errorWith('ENOTFOUND') : null, address)
  })
  const rows: [id: number, own: string, others: string, advice: string | undefined][] = [
    [1, 'one', 'two', 'set `listen` to tcp://0.0.0.0:7'],
    [1, 'one', 'alias 10.0.0.3', 'set `listen` to tcp://0.0.0.0:7'],
    [1, 'one', 'silent two', 'set `listen` to tcp://0.0.0.0:7'],
    [1, 'one', 'unknown', 'set `listen` to tcp://0.0.0.0:7'],
    [1, 'six', 'two', 'set `listen` to tcp://[::]:7'],
    [9, 'one', 'two', "Put this machine's IP address into `listen`"],
    [1, 'one', 'one alias localhost 127.0.0.1 [::1]', undefined],
    [1, '127.0.0.1', 'two', undefined],
    [1, 'localhost', 'two', undefined],
    [1, 'a.localhost', 'two', undefined],
    [1, '0.0.0.0', 'one two', undefined],
    [1, 'two', '10.0.0.3', undefined],
  ]
  for (const [id, own, others, advice] of rows) {
    forgetWarnings()
    const hosts = [own, ...others.split(' ')]
    const peers = hosts.map((host, index) => [index + 1, `tcp://${host}:7`] as const)
    await warnOfLoopbackMember({ kind: 'listed', id, listen: `tcp://${own}:7`, peers })
    t.deepEqual(
      warnings.splice(0).map((text) => text.includes(advice ?? '')),
      advice === undefined ? [] : [true],
      hosts.join(),
    )
  }
})

test("a server warns only if this machine's own name puts it on loopback", (t) => {
  const { warnings } = new FakeProcess(t)
  for (const [host, bound, count] of [
    ['one', '127.0.1.1', 1],
    [`${hostname().split('.')[0]}.example`, '127.0.0.1', hostname().includes('localhost') ? 0 : 1],
    [hostname(), '10.0.0.1', 0],
    ['an-alias-for-tests', '127.0.0.1', 0],
    ['localhost', '127.0.0.1', 0],
    ['127.0.1.1', '127.0.1.1', 0],
  ] as const) {
    forgetWarnings()
    warnOfLoopbackServer('the gateway', host, bound)
    t.is(warnings.splice(0).length, count, host)
  }
})
