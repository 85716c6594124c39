/** Our clients and our gateways refuse each other across the upgrade by restart. */
import { join } from 'node:path'
import { eventually, freePorts } from '../../support.js'
import { entryOf, HANG_MS, hasUpgradeStep, Service, test } from './service.js'
import type { Release } from './service.js'

/** Programs that write through `connect` and through `open`. */
function writers(release: Release, servers: string): string[] {
  return [
    `import { connect } from '${entryOf(release, 'client')}'
    await (await connect('${servers}', { resume: true })).setData('/kept', 'changed')`,
    `import { open } from '${entryOf(release, 'index')}'
    await (await open({ connect: '${servers}' })).store('kept').set('a', 2)`,
  ]
}

test('a new client refuses an old gateway, also among other servers', async (t) => {
  const service = new Service(t)
  const { address } = await service.serve('old')
  const before = await service.contents('old', '--connect', address)
  for (const program of writers('new', `127.0.0.1:${await freePorts(1)},${address}`)) {
    const { code, stderr } = await service.run(program).end(HANG_MS)
    t.is(code, 1)
    t.true(stderr.includes('INCOMPATIBLE_RELEASE') && hasUpgradeStep(stderr), stderr)
    t.true(stderr.includes(`the gateway at ${address} `), stderr)
  }
  t.deepEqual(await service.contents('old', '--connect', address), before)
})

test('a new gateway refuses old clients, and warns once', async (t) => {
  const service = new Service(t)
  const { server, address } = await service.serve('new')
  const before = await service.contents('new', '--connect', address)
  for (const program of writers('old', address)) {
    const { code, stderr } = await service.run(program).end(HANG_MS)
    t.is(code, 1)
    t.regex(stderr, /the server has refused this client/)
  }
  t.deepEqual(await service.contents('new', '--connect', address), before)
  await eventually('the warning', () => hasUpgradeStep(server.stderr))
  t.is(server.stderr.split('the gateway refuses a client').length, 2)
})

for (const [client, next, code] of [
  ['old', 'new', 'AUTH_FAILED'],
  ['new', 'old', 'INCOMPATIBLE_RELEASE'],
] as const)
  test(`a running ${client} client fails, and writes nothing, when its gateway comes back ${next}`, async (t) => {
    const service = new Service(t)
    const { server, port, address } = await service.serve(client)
    const program = service.run(`
      import { connect } from '${entryOf(client, 'client')}'
      const zk = await connect('${address}', { resume: true })
      zk.on('state', (state, error) => state === 'failed' && console.log(error.code))
      console.log('connected')
      await new Promise((resolve) => process.once('SIGUSR2', resolve))
      const writing = zk.create('/late').catch(() => console.log('not written'))
      console.log('writes')`)
    await program.said('connected', HANG_MS)
    await server.kill()
    program.process.kill('SIGUSR2')
    await program.said('writes', HANG_MS)
    // An upgrade keeps the directory, and with it the session. The way back needs another one.
    await service.serve(next, next === 'new' ? service.data : join(service.root, 'restored'), port)
    for (const line of [code, 'not written']) await program.said(line, HANG_MS)
    t.notRegex((await service.contents(next, '--connect', address)).join(), /\/late/)
  })
