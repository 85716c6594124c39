import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { networkInterfaces } from 'node:os'
import test from 'ava'
import { listAddresses } from '../../../lib/app/join/address-list.js'
import { checkDiscover } from '../../../lib/app/join/discover-options.js'
import { prepareInstance } from '../../../lib/app/join/start-instance.js'
import { codeOf } from '../../support.js'
import { ownHostBy, resolveOwnAddress } from '../../../lib/app/join/own-address.js'

test('a name gives the service, the port and the host of the certificates, however it is typed', (t) => {
  const clean = checkDiscover({ discover: 'shop.internal:2888' })
  t.like(clean, {
    service: 'shop.internal',
    commonHost: 'shop.internal',
    listen: { port: 2888 },
    size: 3,
    founders: 3,
  })
  for (const discover of [
    ' Shop.Internal:2888\r\n',
    'tcp://shop.internal:2888',
    ['shop.internal:2888'],
  ])
    t.deepEqual(checkDiscover({ discover }), clean)
})

test('listen and advertise take the port of discover', (t) => {
  t.like(
    checkDiscover({ discover: '10.0.0.1:7, 10.0.0.2:7', listen: '0.0.0.0', advertise: 'fd00::1' }),
    {
      service: '',
      listen: { host: '0.0.0.0', port: 7 },
      advertise: { host: 'fd00::1', port: 7 },
    },
  )
})

test('a wrong option is refused by its name', (t) => {
  const wrong = {
    discover: ['shop', '', [], 7, '0.0.0.0:7', 'shop:70000', 'unix:/run/a', 'http://shop:7'],
    listen: ['2888', 2888, 'unix:/run/a'],
    advertise: ['0.0.0.0', '[::]:7'],
    founders: [4, -1, '1'],
    size: [0, 64],
    name: [7, 'a\u001b[0m'],
    zone: ['z'.repeat(101)],
    id: [1],
    peers: [{}],
    observer: [true],
  }
  for (const [name, values] of Object.entries(wrong)) {
    for (const value of values) {
      const message = new RegExp(`'${name}'`)
      t.throws(() => checkDiscover({ discover: 'shop:7', [name]: value }), {
        code: 'BAD_ARGUMENTS',
        message,
      })
    }
  }
  t.throws(() => checkDiscover({ discover: () => [] }), { message: /'listen' must name the port/ })
})

test('a function that fails or returns no list is a failed lookup, not an empty one', async (t) => {
  t.deepEqual(await listAddresses({ source: () => [] }), [])
  await t.throwsAsync(listAddresses({ source: () => undefined }))
  await t.throwsAsync(listAddresses({ source: () => ['10.0.0.1:7', 'nonsense'] }))
  await t.throwsAsync(listAddresses({ source: () => Promise.reject(new Error('down')) }), {
    message: 'down',
  })
})

test('an instance finds its own address, and needs a secret', async (t) => {
  const open = { secret: undefined, tls: undefined, insecure: false }
  const checked = checkDiscover({ discover: '127.0.0.1:7' })
  t.is(await codeOf(prepareInstance(checked, open, undefined)), 'INSECURE')
  const { ensemble } = await prepareInstance(checked, { ...open, insecure: true }, undefined)
  t.like(ensemble, { address: 'tcp://127.0.0.1:7', listen: 'tcp://0.0.0.0:7' })
})

test('an instance takes no loopback address beside others, and guesses no family', async (t) => {
  const own = ['127.0.0.1', '10.0.0.1', 'fd00::1'].map((address, index) => ({
    address,
    internal: index === 0,
  }))
  const listed = ['127.0.0.1', '10.0.0.1'].map((host) => ({ host, port: 7 }))
  t.is(await ownHostBy(listed, own), '10.0.0.1')
  t.is(await ownHostBy(undefined, own), undefined)
  t.is(await ownHostBy(undefined, own.slice(0, 2)), '10.0.0.1')
})

test('an instance takes the source of its route to a listed address, in both families', async (t) => {
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? [])
  for (const [host, type] of [
    ['127.0.0.1', 'udp4'],
    ['::1', 'udp6'],
  ] as const) {
    if (!own.some(({ address }) => address === host)) continue
    const peer = createSocket(type).bind(0, host)
    t.teardown(() => void peer.close())
    await once(peer, 'listening')
    t.is(await ownHostBy([{ host, port: peer.address().port }], []), host)
  }
})

test('an unusual spelling of a wildcard in `discover` or `advertise` is not refused', (t) => {
  for (const host of ['::0', '0:0:0:0:0:0:0:0', '::0.0.0.0']) {
    const address = `[${host}]:7`
    t.like(checkDiscover({ discover: address, advertise: address }), { advertise: { host } }, host)
  }
})

test('an instance advertises no spelling of the wildcard at which it listens', async (t) => {
  const checked = checkDiscover({ discover: '127.0.0.1:7', listen: '[::0]:7' })
  t.like(await resolveOwnAddress(checked, undefined), { address: 'tcp://127.0.0.1:7' })
})
