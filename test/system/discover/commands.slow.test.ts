/** The command and the probes in the directory of an instance. */
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join as pathOf } from 'node:path'
import ava from 'ava'
import { admin } from '../../../lib/admin/index.js'
import type { Session } from '../../../lib/app/session/session.js'
import { LONG_TIMEOUT, vivarium } from '../../parts/cli/support.js'
import { eventually, warningsLike } from '../../support.js'
import type { Scope } from '../../support.js'
import { Remote } from '../remote.js'
import { Service, idOf, votersAre } from './service.js'

const test = ava.serial

async function probesOf(scope: Scope, zk: Session): Promise<() => Promise<string>> {
  const server = createServer(admin(zk))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  scope.teardown(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const ask = async (path: string) => (await fetch(url + path)).status
  return async () => `${await ask('/readyz')} ${await ask('/servingz')}`
}

test('status names a leader that runs in another instance', async (t) => {
  const service = new Service(t)
  const leader = await service.start('a', { founders: 1, size: 1 })
  await service.start('b', { founders: 1, size: 1 })
  const notes = []
  for (const name of ['a', 'b'])
    notes.push((await vivarium(['status', '--dir', pathOf(service.root, name)])).stderr)
  t.is(notes[0], '')
  t.regex(notes[1]!, new RegExp(`member ${idOf(leader)} leads`))
})

test('status exits with 1 while the service has two ensembles', async (t) => {
  const [service, elsewhere] = [new Service(t), new Service(t)]
  await service.start('a', { founders: 1 })
  const other = await elsewhere.start('b', { founders: 1 })
  const status = () => vivarium(['status', '--dir', pathOf(service.root, 'a')])
  t.is((await status()).code, 0)
  service.listed.push(...elsewhere.listed)
  await eventually('it fails', async () => (await status()).code === 1)
  t.regex((await status()).stderr, /this service has two ensembles: the instance at /)
  await other.close()
  await eventually('it succeeds again', async () => (await status()).code === 0)
})

test('after the loss of a majority, revive succeeds in one survivor, and the others follow', async (t) => {
  const service = new Service(t)
  const options = await Promise.all(
    ['a', 'b', 'c'].map((name) => service.options(name, { resume: true })),
  )
  const [voter, ...lost] = await Promise.all([
    service.join(options[0]!),
    ...options.slice(1).map((each) => Remote.join(t, { ...each, discover: service.listed })),
  ])
  const observer = await service.start('d', { resume: true })
  await voter.create('/kept', '')
  const probes = await probesOf(t, observer)
  t.is(await probes(), '200 200')
  const revive = (name: string) => vivarium(['revive', '-y', '--dir', pathOf(service.root, name)])
  t.like(await revive('a'), {
    code: 1,
    stderr: 'vivarium: BAD_ARGUMENTS: nothing was changed: the ensemble has a leader\n',
  })

  const warnings = warningsLike(t, /run `vivarium revive/)
  await Promise.all(lost.map((remote) => remote.kill()))
  await eventually('a survivor names the command', async () => (await warnings()).length > 0)
  t.is(await probes(), '503 200')
  const texts = [
    (await warnings())[0],
    ...[voter, observer].map((zk) => zk.replica.status().waitingFor),
  ]
  for (const text of texts) t.regex(text ?? '', /replica \d+ at tcp:\S+, replica \d+ at tcp:/)
  const results = await Promise.all(['a', 'd'].map(revive))
  t.deepEqual(
    results.map(({ code }) => code).sort((a, b) => Number(a) - Number(b)),
    [0, 1],
  )
  await votersAre(observer, [voter, observer])
  await observer.create('/kept/later', '')
  await observer.drain()
  t.is(await probes(), '503 503')
})

test('commands read, write and back up by the directory of an instance, and a restore begins a new service', async (t) => {
  const service = new Service(t)
  const zk = await service.start('a', { founders: 1, name: 'shop' })
  const at = (name: string) => pathOf(service.root, name)
  writeFileSync(at('secret'), 'the secret of the test\n', { mode: 0o600 })
  const run = async (...words: string[]) => {
    const { code, stdout, stderr } = await vivarium(words)
    return `${code} ${stdout}${stderr}`
  }
  t.regex(
    await run(
      'create',
      '/kept',
      'data',
      '--dir',
      at('a'),
      '--secret-file',
      at('secret'),
      ...LONG_TIMEOUT,
    ),
    /^0 /,
  )
  t.regex(await run('get', '/kept', '--dir', at('a'), '--id', `${idOf(zk)}`), /^0 data/)
  t.regex(await run('status', '--dir', at('a')), new RegExp(`^0 [^]*${idOf(zk)} +leader`))
  t.regex(
    await run('member', 'list', '--dir', at('a')),
    new RegExp(`${idOf(zk)} +tcp://${service.listed[0]}`),
  )
  t.regex(await run('member', 'size', '3', '--dir', at('a')), /^1 .*choose their voters/)
  t.regex(await run('backup', '--dir', at('a'), at('backup')), /^0 /)
  const { id, lastZxid } = zk.replica.status()
  await zk.close()
  t.regex(await run('inspect', '--dir', at('a')), /^0 /)
  t.regex(await run('inspect', '--dir', at('a'), '--id', `${2 ** 32}`), /^2 /)
  t.regex(
    await run(
      'recover',
      '--dir',
      at('a'),
      '--id',
      `${2 ** 32}`,
      '--lost',
      '2',
      '--after-token=none',
    ),
    /^2 /,
  )
  t.regex(
    await run(
      'recover',
      '-y',
      '--dir',
      at('a'),
      '--id',
      `${id}`,
      '--lost',
      '2',
      '--after-token=none',
    ),
    /vivarium revive/,
  )
  t.regex(await run('restore', '--dir', at('b'), '--after-token=none', at('backup')), /^0 /)
  service.listed = []
  const restored = await service.startAll('b c', { founders: 0 })
  await votersAre(restored[1]!, restored)
  t.truthy(await restored[1]!.exists('/kept'))
  t.true(restored[1]!.id > lastZxid)
})
