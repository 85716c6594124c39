// Commands on the directory of running replicas, and subtrees in files.
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { acl, join as joinEnsemble } from '../../../lib/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { temporaryDirectory } from '../../support.js'
import { jsonOf, vivarium } from './support.js'

test('reading a running ensemble does not change it', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await joinEnsemble({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  await zk.create('/a', 'x')
  const traces = (): unknown => {
    const { lastZxid, sessions, peers } = zk.replica.status()
    return { lastZxid, sessions, peers: peers.length, files: readdirSync(dir) }
  }
  const before = traces()

  t.is((await vivarium(['ls', '--dir', dir, '/'])).stdout, 'a\nzookeeper\n')
  t.is((await vivarium(['get', '--dir', dir, '/a'])).stdout, 'x\n')
  t.regex((await vivarium(['get', '--dir', dir, '/none'])).stderr, /NO_NODE/)
  const status = await vivarium(['status', '--dir', dir])
  t.is(status.code, 0)
  t.regex(status.stdout, /^1 +leader +0x/m)
  const [top] = jsonOf((await vivarium(['top', '--dir', dir, '--json'])).stdout)
  t.like(top, { writesPerSecond: 0, members: [{ member: '1', mode: 'leader', pid: process.pid }] })
  const file = join(temporaryDirectory(t), 'file')
  const [made] = jsonOf((await vivarium(['backup', '--dir', dir, file, '--json'])).stdout)
  t.like(made, { isStopped: false, digest: zk.replica.status().digest })
  t.deepEqual(traces(), before)

  await zk.close()
  t.is((await vivarium(['status', '--dir', dir])).code, 3)
  t.is((await vivarium(['get', '--dir', dir, '/a'])).stdout, 'x\n')
  t.deepEqual(
    readdirSync(dir).filter((name) => /ask|sock/.test(name)),
    [],
  )
})

test('an exported subtree can be imported elsewhere, edited, and imported again', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await joinEnsemble({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  const gateway = await serve(zk.replica, { port: 0 })
  t.teardown(() => gateway.close())
  const connect = ['--connect', `127.0.0.1:${gateway.port}`]
  await zk.create('/app', 'text')
  await zk.create('/app/bytes', Buffer.from([0xff, 0]))
  await zk.create('/app/short', '', { ttl: 1e9 })
  await zk.create('/app/seen', 'x', { acl: [{ perms: 1, scheme: 'world', id: 'anyone' }] })
  await zk.create('/app/me', '', { ephemeral: true })

  const exported = await vivarium(['export', '--dir', dir, '/app'])
  t.regex(exported.stderr, /1 ephemeral/)
  t.deepEqual(jsonOf(exported.stdout), [
    { exportFormat: 2 },
    { path: '/', data: 'text', sequence: 4 },
    { path: '/bytes', base64: '/wA=' },
    { path: '/seen', data: 'x', acl: ['world:anyone:r'] },
    { path: '/short', data: '', ttl: 1e9 },
    { exportEnd: true },
  ])
  const file = join(temporaryDirectory(t), 'app.jsonl')
  writeFileSync(file, exported.stdout)
  t.is((await vivarium(['import', ...connect, '/copy', file])).code, 0)
  t.is((await vivarium(['export', '--dir', dir, '/copy'])).stdout, exported.stdout)

  const edited = exported.stdout.replace('"text"', '"new"').replaceAll('\n', '\r\n')
  const again = await vivarium(['import', ...connect, '/copy'], `\uFEFF${edited}\r\n`)
  t.is(again.stdout, 'set /copy\n')

  const { lastZxid } = zk.replica.status()
  const bad = await vivarium(
    ['import', ...connect, '/other'],
    `${exported.stdout}{"path":"/x/y"}\n`,
  )
  t.regex(
    bad.stderr,
    /standard input:7: \/other\/x, the parent of \/other\/x\/y, neither exists nor is in the file/,
  )
  t.is(zk.existsSync('/other'), null)
  t.true(zk.replica.status().lastZxid - lastZxid <= 2)
})

test('a subtree can be imported into a running ensemble by its directory alone', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await joinEnsemble({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  await zk.addAuth('digest', 'ann:secret')
  await zk.create('/app', 'old', { acl: acl.creatorAll })
  const lines = [
    '{"path":"/","data":"new","acl":["digest:ann:hash=:cdrwa"]}',
    '{"path":"/bytes","base64":"/wA="}',
    '{"path":"/short","data":"","ttl":1000000000}',
    '{"path":"/short/of","container":true}',
  ]
  const input = lines.join('\n')
  const changes = 'set /app\nacl /app\ncreate /app/bytes\ncreate /app/short\ncreate /app/short/of\n'
  t.is((await vivarium(['import', '--dir', dir, '--dry-run', '/app'], input)).stdout, changes)
  t.is(zk.replica.status().peers.length, 1)
  const made = await vivarium(['import', '--dir', dir, '/app'], input)
  t.is(made.stdout, changes, made.stderr)
  t.is(
    (await vivarium(['export', '--plain', '--dir', dir, '/app'])).stdout,
    `{"exportFormat":2}\n${input}\n{"exportEnd":true}\n`,
  )
  t.is((await vivarium(['import', '--dir', dir, '/app'], input)).stdout, '')

  const own = '{"path":"/","acl":["auth::r"]}'
  t.regex((await vivarium(['import', '--dir', dir, '/a'], own)).stderr, /:1: .* needs --connect/)
  await zk.close()
  const late = await vivarium(['import', '--dir', dir, '/late'], '{"path":"/"}')
  t.is(late.code, 3)
  t.regex(late.stderr, /no replica runs in/)
})

test('a backup over --connect is refused, and the message says what to do instead', async (t) => {
  const { code, stderr } = await vivarium(['backup', '--connect=localhost:2181', 'unused'])
  t.is(code, 2)
  t.regex(stderr, /no consistent snapshot: run vivarium backup --dir DIRECTORY FILE on the machine/)
})

test('`member size` resizes a shared directory, with --dir and with --connect', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await joinEnsemble({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  const grown = await vivarium(['member', 'size', '3', '--dir', dir, '--json'])
  const slots = [1, 2, 3].map((id) => ({ id, address: '' }))
  t.deepEqual(jsonOf(grown.stdout), [{ voters: slots }], grown.stderr)
  // The process of the command has ended, so this process has all votes.
  await zk.create('/three', '')
  t.deepEqual(zk.replica.status().voters, [1, 2, 3])
  t.deepEqual(jsonOf((await vivarium(['member', 'list', '--dir', dir, '--json'])).stdout), [
    { voters: slots },
  ])

  const superDigest = digestIdentity('super', 'test').id
  const gateway = await serve(zk.replica, { port: 0, superDigest })
  t.teardown(() => gateway.close())
  const at = ['--connect', `127.0.0.1:${gateway.port}`]
  const auth = ['--auth', 'digest:super:test']
  t.regex((await vivarium(['member', 'size', '1', ...at])).stderr, /NO_AUTH/)
  const shrunk = await vivarium(['member', 'size', '1', ...at, ...auth])
  t.is(shrunk.code, 0, shrunk.stderr)
  t.deepEqual(zk.replica.status().voters, [1])
  for (const words of [['size'], ['size', '0'], ['size', 'x'], ['size', '1', '2'], ['other']])
    t.is((await vivarium(['member', ...words, '--dir', dir])).code, 2)
  t.is((await vivarium(['member', 'remove', '1', '--dir', dir])).code, 1)
  t.deepEqual(zk.replica.status().voters, [1])
})

test('recover refuses more than one survivor', async (t) => {
  const { stderr } = await vivarium([
    'recover',
    '--after-token=none',
    '--dir',
    temporaryDirectory(t),
    '--id',
    '1,2',
    '--lost',
    '3',
  ])
  t.regex(stderr, /--id with one id/)
})
