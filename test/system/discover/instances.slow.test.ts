/**
 * Instances with real sockets and files. test/simulation/platform/ checks their rules under faults.
 */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import ava from 'ava'
import { join } from '../../../lib/app/join/join.js'
import { Authority, HAS_OPENSSL } from '../../parts/tls/authority.js'
import { Child, codeOf, eventually, freePorts, programPath, warningsLike } from '../../support.js'
import type { Scope } from '../../support.js'
import { Remote } from '../remote.js'
import { Service, idOf, votersAre } from './service.js'
import { Lock } from '../../../lib/recipes/index.js'

// Together, these tests would run about fifty replicas, which starve each other and other files.
const test = ava.serial

const ALONE = { founders: 1 }

function warned(scope: Scope, pattern: RegExp, count = 1): () => Promise<void> {
  const warnings = warningsLike(scope, pattern)
  return () =>
    eventually(`a warning like ${pattern}`, async () => (await warnings()).length >= count)
}

test('when all voters drain at once, the instance that stays has the data and the only vote', async (t) => {
  const service = new Service(t)
  const voters = await service.startAll('a b c')
  await voters[0]!.create('/kept', 'data')
  const last = await service.start('d')
  t.is(last.replica.status().role, 'observing')
  t.deepEqual(await Promise.all(voters.map((zk) => zk.drain({ timeout: 60_000 }))), [
    true,
    true,
    true,
  ])
  await votersAre(last, [last])
  await last.create('/later', '')
  const next = await service.start('e')
  await votersAre(last, [last, next])
  t.truthy(await next.exists('/kept'))
  t.is(await codeOf(last.replica.reconfigure({ remove: [1] })), 'RECONFIG_DISABLED')
})

test('the ensemble comes back when all instances restart with their disks at new addresses', async (t) => {
  const service = new Service(t)
  const options = await Promise.all(['a', 'b', 'c'].map((name) => service.options(name)))
  const remotes = await Promise.all(
    options.map((each) => Remote.join(t, { ...each, discover: service.listed })),
  )
  await remotes[0]!.call('create', '/kept', 'data')
  await Promise.all(remotes.map((remote) => remote.kill()))
  service.listed = []
  const again = await service.startAll('a b c', { founders: 0 })
  t.truthy(await again[2]!.exists('/kept'))
  await eventually('the new addresses are stored', async () => {
    const config = String((await again[0]!.getData('/zookeeper/config')).data)
    return service.listed.every((address) => config.includes(address))
  })
})

test('a killed voter returns at a new address while the others have a leader', async (t) => {
  const service = new Service(t)
  const options = await Promise.all(['a', 'b', 'c'].map((name) => service.options(name)))
  const [victim, b, c] = await Promise.all([
    Remote.join(t, { ...options[0]!, discover: service.listed }),
    service.join(options[1]!),
    service.join(options[2]!),
  ])
  await victim.kill()
  await b.create('/kept', '')
  const moved = await service.start('a')
  await votersAre(moved, [moved, b, c])
  t.truthy(await moved.exists('/kept'))
})

test('an instance warns again when it waits for something else', async (t) => {
  const service = new Service(t)
  const first = warned(t, new RegExp(`${service.root}.* waits for`))
  void codeOf(service.start('a'))
  await first()
  const silent = `127.0.0.1:${await freePorts(1)}`
  const second = warned(t, new RegExp(`waits for an answer from tcp://${silent}`))
  service.listed.push(silent)
  await t.notThrowsAsync(second)
})

test('another spelling in discover founds nothing, and the name in its warning joins', async (t) => {
  const service = new Service(t)
  const port = await freePorts(1)
  const listen = `127.0.0.1:${port}`
  const first = await service.start('a', { ...ALONE, listen, discover: `localhost:${port}` })
  await first.create('/kept', '')
  const warning = warned(t, new RegExp(`${listen} has data under the name "localhost"`))
  const waits = warned(t, new RegExp(`waits for an ensemble with its own name.*${listen}`))
  void codeOf(service.start('b', { ...ALONE, discover: listen }))
  await Promise.all([warning(), waits()])
  const named = await service.join(
    await service.options('c', { discover: listen, name: 'localhost' }),
  )
  t.truthy(await named.exists('/kept'))
})

test('instances with different names tell each other, and found an ensemble with one name', async (t) => {
  const service = new Service(t)
  const options = await Promise.all(
    ['shop', 'store'].map((name) => service.options(name, { name, founders: 2 })),
  )
  const warnings = ['shop', 'store'].map((name) =>
    warned(t, new RegExp(`does not count, because it has the name "${name}"`)),
  )
  const stop = new AbortController()
  t.teardown(() => stop.abort())
  const first = service.join(options[0]!)
  const second = codeOf(join({ ...options[1]!, signal: stop.signal }))
  await Promise.all(warnings.map((warning) => warning()))
  stop.abort()
  await second
  const [a, b] = await Promise.all([first, service.join({ ...options[1]!, name: 'shop' })])
  await t.notThrowsAsync(votersAre(a, [a, b]))
})

test('the last instance warns of the only copy, and its directory brings the data back', async (t) => {
  const service = new Service(t)
  const last = await service.start('a', ALONE)
  await last.create('/kept', '')
  const warning = warned(t, new RegExp(`only copy of the data may be in ${service.root}`))
  t.true(await last.drain({ timeout: 60_000 }))
  await warning()
  t.truthy(await (await service.start('a')).exists('/kept'))
})

test('the vote of a killed voter goes to an observer', async (t) => {
  const service = new Service(t)
  const options = await Promise.all(['a', 'b', 'c'].map((name) => service.options(name)))
  const [victim, b, c] = await Promise.all([
    Remote.join(t, { ...options[0]!, discover: service.listed }),
    service.join(options[1]!),
    service.join(options[2]!),
  ])
  const spare = await service.start('d')
  await victim.kill()
  await votersAre(spare, [b, c, spare])
  t.truthy(await spare.create('/later', ''))
})

test('a new ensemble after the loss of all disks warns, and has greater tokens', async (t) => {
  const service = new Service(t)
  const first = await service.start('a', ALONE)
  await first.create('/old', '')
  const { lastZxid, id } = first.replica.status()
  await first.close()
  service.listed = []
  const warning = warningsLike(t, /instance \d+ has founded a new, empty ensemble/)
  const second = await service.start('b', ALONE)
  t.true(second.id > lastZxid)
  t.not(idOf(second), id)
  await eventually('it warns', async () =>
    (await warning()).some((text) => text.includes(`${idOf(second)}`)),
  )
})

test('a listed address that does not answer prevents a founding, and the warning names it', async (t) => {
  const service = new Service(t)
  const silent = `127.0.0.1:${await freePorts(1)}`
  service.listed.push(silent)
  const warning = warned(
    t,
    new RegExp(`waits for an answer from tcp://${silent}.*end the old ones first`),
  )
  const starting = service.start('a', ALONE)
  await warning()
  service.listed.shift()
  t.truthy(await starting)
})

test('services with one secret and one list stay apart, and two ensembles of one service warn', async (t) => {
  const service = new Service(t)
  const [shop, blog] = await Promise.all(
    ['shop', 'blog'].map((name) => service.start(name, { ...ALONE, name })),
  )
  await shop!.create('/shop', '')
  t.falsy(await blog!.exists('/shop'))
  const elsewhere = new Service(t)
  const twin = await elsewhere.start('shop', { ...ALONE, name: 'Shop ' })
  const warning = warned(t, /this service has two ensembles/, 2)
  elsewhere.listed.push(...service.listed)
  await warning()
  t.falsy(await twin.exists('/shop'))
  t.truthy(await shop!.exists('/shop'))
})

test('a copy of a directory takes no part while its original runs', async (t) => {
  const service = new Service(t)
  await (await service.start('a', ALONE)).close()
  cpSync(pathOf(service.root, 'a'), pathOf(service.root, 'copy'), { recursive: true })
  service.listed = []
  const original = await service.start('a')
  const warning = warned(t, new RegExp(`has the same id as this one \\(${idOf(original)}\\)`))
  const copy = await service.join(await service.options('copy', { readWithoutLeader: true }))
  await warning()
  await original.create('/later', '')
  t.false(copy.replica.status().established)
})

test('a copy also takes no part if its first process restarts beside a worker', async (t) => {
  const service = new Service(t)
  await (await service.start('a', ALONE)).close()
  cpSync(pathOf(service.root, 'a'), pathOf(service.root, 'copy'), { recursive: true })
  service.listed = []
  const original = await service.start('a')
  const options = { ...(await service.options('copy')), discover: service.listed }
  const first = await Remote.join(t, { ...options, readWithoutLeader: true })
  await Remote.join(t, options)
  await first.kill()
  const again = await service.join({ ...options, readWithoutLeader: true })
  t.is(idOf(again), idOf(original))
  await eventually('the copy names its twin', () => {
    return /has the same id/.test(again.replica.status().waitingFor ?? '')
  })
  t.false(again.replica.status().established)
})

test('a worker keeps the instance running when its first process ends', async (t) => {
  const service = new Service(t)
  const options = { ...(await service.options('a', ALONE)), discover: service.listed }
  const first = await Remote.join(t, options)
  const worker = await service.join(options)
  t.not(idOf(worker), first.id)
  await first.kill()
  await worker.create('/kept', '')
  const next = await service.start('b')
  t.true(await worker.drain({ timeout: 60_000 }))
  await votersAre(next, [next])
  t.truthy(await next.exists('/kept'))
})

test('an instance keeps its vote while one of its processes stays, and the last one hands it over', async (t) => {
  const service = new Service(t)
  const options = await service.options('a', { ...ALONE, discover: () => [] })
  const main = await service.join(options)
  const mainId = idOf(main)
  const worker = await Remote.join(t, { ...options, discover: service.listed })
  const other = await service.start('b')
  const { mzxid } = (await other.getData('/zookeeper/config')).stat
  t.true(await main.drain({ timeout: 60_000 }))
  await other.create('/later', '')
  t.is((await other.getData('/zookeeper/config')).stat.mzxid, mzxid)
  t.true(other.replica.status().voters.includes(mainId))
  await worker.call('close', 60_000)
  await votersAre(other, [other])
})

test('a job of a draining worker can write after the main slot of the only instance has closed', async (t) => {
  const service = new Service(t)
  const options = { ...(await service.options('a', ALONE)), discover: service.listed }
  const main = await Remote.join(t, options)
  const worker = await service.join({ ...options, sessionTimeout: 60_000 })
  let drained: Promise<boolean> | undefined
  await new Lock(worker, '/lock').with(async () => {
    drained = worker.drain({ timeout: 60_000 })
    await main.call('close', 60_000)
    await worker.create('/late', '')
  })
  t.true(await drained)
})

test('a worker finds its main slot although the list is empty', async (t) => {
  const service = new Service(t)
  const options = await service.options('a', ALONE)
  const main = await Remote.join(t, { ...options, discover: service.listed })
  const worker = await service.join({ ...options, discover: () => [] })
  t.is(worker.replica.status().leader, main.id)
})

test('a first start that fails leaves a directory of size 1 as it was', async (t) => {
  const service = new Service(t)
  await service.start('a', ALONE)
  const dir = pathOf(service.root, 'old')
  await (await join({ dir })).close()
  t.is(await codeOf(service.start('old', { listen: service.listed[0] })), 'SLOT_TAKEN')
  await t.notThrowsAsync(async () => (await join({ dir })).close())
})

test('an instance takes over the data of a directory of size 1', async (t) => {
  const service = new Service(t)
  const dir = pathOf(service.root, 'a')
  const before = await join({ dir })
  await before.create('/kept', '')
  t.is(
    await codeOf(Remote.join(t, { ...(await service.options('a')), discover: service.listed })),
    'FOREIGN_REPLICA',
  )
  await before.close()
  const first = await service.start('a')
  const next = await service.start('b')
  await first.close({ timeout: 60_000 })
  await votersAre(next, [next])
  t.truthy(await next.exists('/kept'))
  t.is(await codeOf(join({ dir })), 'FOREIGN_REPLICA')
})

test('the first format of vivarium-instance.json is read, and a newer or damaged one is refused', async (t) => {
  const service = new Service(t)
  const start = (name: string, text: string) => {
    mkdirSync(pathOf(service.root, name))
    writeFileSync(pathOf(service.root, name, 'vivarium-instance.json'), text)
    return service.start(name, ALONE)
  }
  const text = '{"version":1,"id":3611469312,"block":3611469312}\n'
  t.is(idOf(await start('a', text)), 3_611_469_312)
  t.is(
    readFileSync(pathOf(service.root, 'a', 'vivarium-instance.json'), 'utf8'),
    text.replace(':1,', ':2,'),
  )
  t.is(await codeOf(start('b', '{"version":3}')), 'NEWER_FORMAT')
  t.is(await codeOf(start('c', '{"version":1,"id":7')), 'DAMAGED')
})

test('instances link with a form of the secret that both know, and name another secret', async (t) => {
  const service = new Service(t)
  const first = await service.start('a', { ...ALONE, secret: 'the secret of the test\n' })
  await votersAre(first, [first, await service.start('b')])
  const warning = warned(t, new RegExp(`${service.listed[0]}.* \\(it has another secret`))
  void codeOf(service.start('c', { ...ALONE, secret: 'other secret of the test' }))
  await t.notThrowsAsync(warning)
})

const withOpenssl = HAS_OPENSSL ? test : test.skip

withOpenssl(
  'a certificate for the name in discover admits an instance, and no other does',
  async (t) => {
    const service = new Service(t)
    const authority = new Authority()
    t.teardown(() => authority.remove())
    const port = await freePorts(3)
    const start = (name: string, offset: number, host: string) => {
      const tls = { ...authority.issue(name, `DNS:${host}`), ca: authority.ca }
      const listen = `127.0.0.1:${port + offset}`
      return service.join({
        dir: pathOf(service.root, name),
        discover: `localhost:${port}`,
        listen,
        tls,
        ...ALONE,
      })
    }
    const first = await start('a', 0, 'localhost')
    await votersAre(first, [first, await start('b', 1, 'localhost')])
    const warning = warned(t, /the certificate is for DNS:client.test, not for localhost/)
    void codeOf(start('c', 2, 'client.test'))
    await t.notThrowsAsync(warning)
  },
)

test('the example counts each visit once through scaling and a deployment', async (t) => {
  const demo = Child.start(t, programPath('../examples/instances/demo.js'), [])
  // After SIGKILL, its instances would keep its output open, and the teardown would never end.
  t.teardown(() => demo.kill('SIGTERM'))
  const { code, stdout, stderr } = await demo.end(180_000)
  t.regex(stdout, /replaced every instance: 5 running[^]*counted exactly once/, stderr)
  t.is(code, 0)
})
