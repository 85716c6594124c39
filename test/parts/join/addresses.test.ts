/** How an instance looks up the others and waits for its own address. The network is a fake. */
import dgram from 'node:dgram'
import dns from 'node:dns'
import os from 'node:os'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { replaceExport } from '../thread/virtual-time.js'
import { listAddresses } from '../../../lib/app/join/address-list.js'
import { checkDiscover } from '../../../lib/app/join/discover-options.js'
import { prepareInstance } from '../../../lib/app/join/start-instance.js'
import { FakeProcess, NEVER, errorWith, replace } from '../../fake-process.js'

const test = ava.serial
const SECURED = { secret: new Uint8Array(1), tls: undefined, insecure: false }

function withOwnAddresses(t: ExecutionContext, ...addresses: string[]): void {
  const eth0 = addresses.map((address) => ({ address, internal: false }))
  replaceExport(t, os, 'networkInterfaces', () => ({ eth0 }))
  replaceExport(t, dgram, 'createSocket', () => t.fail('no route is needed'))
}

test('a name stands for its addresses of one family, and stays if it has none', async (t) => {
  const [v4, v6] = [
    { address: '192.0.2.1', family: 4 },
    { address: '2001:db8::1', family: 6 },
  ]
  const known: Record<string, object[]> = { 'both.invalid': [v6, v4], 'six.invalid': [v6] }
  replace(
    t,
    dns,
    'lookup',
    (name: string, { all }: { all: boolean }, done: (...args: unknown[]) => void) =>
      queueMicrotask(() =>
        done(all && name in known ? null : errorWith('ENOTFOUND', name), known[name]),
      ),
  )
  const lookUp = async (discover: string) => {
    const checked = checkDiscover({ discover, advertise: 'own.invalid:1' })
    return (await prepareInstance(checked, SECURED, undefined)).lookUp()
  }
  t.deepEqual(await lookUp('gone.invalid:1 both.invalid:2 six.invalid:3'), [
    'tcp://gone.invalid:1',
    'tcp://192.0.2.1:2',
    'tcp://[2001:db8::1]:3',
  ])
  await t.throwsAsync(lookUp('a.invalid:1 b.invalid:1'), { message: 'a.invalid' })
})

test('a function in discover has 10 s to answer', async (t) => {
  const time = new FakeProcess(t)
  await listAddresses({ source: () => [] })
  t.is(time.timers.size, 0)
  const message = 'the function has not answered within 10000 ms'
  t.is(await time.msOf(t.throwsAsync(listAddresses({ source: () => NEVER }), { message })), 10_000)
})

for (const [reason, answer] of [
  ['it lists no address yet', () => []],
  ['down', () => Promise.reject(new Error('down'))],
] as const) {
  test(`an instance with two networks warns once while it waits: ${reason}`, async (t) => {
    const time = new FakeProcess(t)
    withOwnAddresses(t, '192.0.2.1', '192.0.2.2', '2001:db8::1')
    let discover: () => unknown = answer
    const checked = checkDiscover({ discover: () => discover(), listen: '0.0.0.0:7' })
    const listen = { host: '', port: 7 }
    const preparing = prepareInstance({ ...checked, listen }, SECURED, undefined)
    t.is(await time.msUntil(() => time.warnings.length > 0), 3000)
    await time.advance(4100)
    discover = () => ['[2001:db8::1]:7']
    t.is(await time.msOf(preparing), 400)
    t.like((await preparing).ensemble, { listen: 'tcp://[::]:7', address: 'tcp://[2001:db8::1]:7' })
    t.deepEqual(time.warnings, [
      `this instance waits for \`discover\` to learn its own address (${reason}). The option \`advertise\` can name it`,
    ])
    t.is(time.timers.size, 0)
  })
}

test('an empty list gives the only IPv4 address, and a signal ends the wait', async (t) => {
  const time = new FakeProcess(t)
  const checked = checkDiscover({ discover: () => [], listen: '0.0.0.0:7' })
  withOwnAddresses(t, 'fe80::1', '2001:db8::1', '192.0.2.1')
  const { ensemble } = await prepareInstance(checked, SECURED, undefined)
  t.is(ensemble.address, 'tcp://192.0.2.1:7')
  const stop = new AbortController()
  const preparing = prepareInstance({ ...checked, source: () => NEVER }, SECURED, stop.signal)
  stop.abort(new Error('stop'))
  t.is(await time.msOf(t.throwsAsync(preparing, { message: 'stop' })), 0)
})
