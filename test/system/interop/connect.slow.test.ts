// `connect` over real sockets, at a gateway and at Apache ZooKeeper.
import test from 'ava'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { connect, op } from '../../../lib/client/index.js'
import type { WatchEvent } from '../../../lib/client/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import { Random } from '../../../lib/core/base/random.js'
import { writeThroughLosses } from '../../parts/client/lost-answers.js'
import { served } from '../../parts/gateway/support.js'
import { Authority, HAS_OPENSSL } from '../../parts/tls/authority.js'
import { rootPath, temporaryDirectory } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { Proxy } from './proxy.js'
import { targets } from './targets.js'

const sessionTimeout = 60_000

function runProgram(code: string): Promise<{ stdout: string; stderr: string }> {
  const program = `import { connect } from 'vivarium/client'\n${code}`
  const options = { cwd: rootPath('.'), timeout: 50_000 }
  return promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options)
}

for (const target of targets(test)) {
  const run = target.missing === undefined ? test.serial : test.serial.skip

  run(
    `${target.name}: patient writes take effect once while a proxy cuts connections`,
    async (t) => {
      const { port } = await target.server()
      const proxy = await Proxy.start(port)
      const other = await connect(`127.0.0.1:${port}/cut`, { sessionTimeout })
      const writer = await connect(`127.0.0.1:${proxy.port}/cut`, { sessionTimeout })
      let moves = 0
      let timer: NodeJS.Timeout | undefined
      const random = new Random(1)
      const cutSoon = (): void => {
        timer = setTimeout(() => (proxy.cut(), proxy.open()), 60 + random.integer(40))
      }
      writer.on('state', (state) => state === 'connected' && ((moves += 1), cutSoon()))
      t.teardown(async () => {
        await Promise.all([writer.close(), other.close()])
        clearTimeout(timer)
        await proxy.stop()
      })
      await other.create('/')
      cutSoon()
      const tally = await writeThroughLosses({
        writer,
        other,
        random,
        bursts: IS_THOROUGH ? 500 : 60,
      })
      t.log(`${tally.writes} writes, ${moves} moves, ${tally.unknown} numbers unknown`)
      t.true(moves > 0)
    },
  )

  run(`${target.name}: ids are exact, and a create in a multi has its stat`, async (t) => {
    const { port } = await target.server()
    await using one = await connect(`127.0.0.1:${port}`, { sessionTimeout })
    await using two = await connect(`127.0.0.1:${port}`, { sessionTimeout })
    t.not(one.id, two.id)
    t.is(typeof one.id, target.name === 'ZooKeeper' ? 'bigint' : 'number')
    for (const [index, session] of [one, one.patient].entries()) {
      const path = `/owned${index}`
      const [result] = await session.multi([op.create(path, 'abc', { ephemeral: true })])
      await two.sync()
      t.deepEqual(result, { kind: 'create', path, stat: await two.exists(path) })
      t.like(result, { stat: { ephemeralOwner: one.id } })
    }
    t.deepEqual((await one.getEphemerals()).sort(), ['/owned0', '/owned1'])
  })

  run(`${target.name}: quotas, multiRead and subtrees work`, async (t) => {
    const { port } = await target.server()
    await using zk = await connect(`127.0.0.1:${port}/quota`, { sessionTimeout })
    await zk.createPath('/a/b', 'xyz')
    await zk.setQuota('/a', { hardCount: 2 })
    t.deepEqual(await zk.getQuota('/a'), { hardCount: 2, used: { count: 2, bytes: 3 } })
    await t.throwsAsync(zk.create('/a/c'), { code: 'QUOTA_EXCEEDED' })
    const reads = [op.getChildren('/a'), op.getData('/a/b', { encoding: 'utf8' }), op.getData('/x')]
    t.like(await zk.multiRead(reads), [
      { children: ['b'], stat: { numChildren: 1 } },
      { data: 'xyz' },
      { code: 'NO_NODE' },
    ])
    await zk.removeQuota('/a')
    await zk.deleteRecursive('/')
    t.is(await zk.exists('/'), null)
  })

  run(`${target.name}: a persistent watch reports a change during a move once`, async (t) => {
    const { port } = await target.server()
    const proxy = await Proxy.start(port)
    t.teardown(() => proxy.stop())
    await using other = await connect(`127.0.0.1:${port}`, { sessionTimeout })
    await using zk = await connect(`127.0.0.1:${proxy.port}`, { sessionTimeout })
    const events: WatchEvent[] = []
    for (const path of ['/changed', '/unchanged']) await zk.create(path)
    for (const path of ['/changed', '/unchanged', '/never'])
      await zk.addWatch(path, 'persistent', (event) => events.push(event))
    proxy.cut()
    await other.setData('/changed', 'x')
    proxy.open()
    await zk.sync()
    t.deepEqual(
      events.map(({ type, path }) => `${type} ${path}`),
      ['NodeDataChanged /changed'],
    )
  })

  run(`${target.name}: a job exits when it has closed its client`, async (t) => {
    const { port } = await target.server()
    const { stdout, stderr } = await runProgram(`
      const zk = await connect('127.0.0.1:${port}', { sessionTimeout: ${sessionTimeout} })
      await zk.patient.create('/job', '', { ephemeral: true })
      await zk.close()
      console.log(process.getActiveResourcesInfo().includes('Timeout'))`)
    t.deepEqual([stdout, stderr], ['false\n', ''])
  })
}

test('a client gets receipts in a full state, so that it can delete', async (t) => {
  await using zk = await join({ dir: temporaryDirectory(t), size: 1, maxStateBytes: 3_000_000 })
  const gateway = await serve(zk.replica, { port: 0 })
  t.teardown(() => gateway.close())
  await zk.create('/old')
  for (let bytes = 500_000; bytes >= 1;) {
    const options = { sequential: true }
    await zk.create('/fill', Buffer.alloc(bytes), options).catch(() => (bytes >>= 1))
  }
  await using client = await connect(`127.0.0.1:${gateway.port}`, { sessionTimeout })
  await t.throwsAsync(client.patient.create('/new', Buffer.alloc(5000)), { code: 'QUOTA_EXCEEDED' })
  await client.patient.delete('/old')
  t.is((await client.getChildren('/zookeeper')).children.length, 4)
})

const withOpenssl = HAS_OPENSSL ? test : test.skip

withOpenssl(
  'a client connects with TLS, and names a certificate that it does not trust',
  async (t) => {
    const authority = new Authority()
    t.teardown(() => authority.remove())
    const { ca } = authority
    const { port } = await served(t, { tls: { ...authority.issue('server', 'IP:127.0.0.1'), ca } })
    const tls = JSON.stringify({ ...authority.issue('client', 'DNS:client'), ca })
    const { stdout, stderr } = await runProgram(`
    const zk = await connect('127.0.0.1:${port}', { tls: ${tls} })
    console.log(await zk.create('/secure'))
    await zk.close()
    const stop = new AbortController()
    process.once('warning', () => stop.abort())
    await connect('127.0.0.1:${port}', { tls: true, signal: stop.signal }).catch(() => undefined)`)
    t.is(stdout, '/secure\n')
    t.regex(stderr, /reaches no server: .*certificate/)
  },
)

test('a wrong address is named when the wait is aborted', async (t) => {
  const closed = await Proxy.start(0)
  await closed.stop()
  const { stdout, stderr } = await runProgram(`
    const signal = AbortSignal.timeout(1000)
    await connect('127.0.0.1:${closed.port}', { signal }).catch(({ name }) => console.log(name))`)
  t.is(stdout, 'TimeoutError\n')
  t.regex(stderr, new RegExp(`reaches no server: 127.0.0.1:${closed.port}: .*ECONNREFUSED`))
})
