// What `export` wrote, `import` takes: at a directory, at a gateway, and at Apache ZooKeeper.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { serve } from '../../../lib/gateway/index.js'
import { PERMS, acl, join, open } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { IMPLICIT_PARENT } from '../../../lib/core/protocol/retention.js'
import { Queue, Store } from '../../../lib/recipes/index.js'
import {
  SUPER_DIGEST,
  startZooKeeper,
  zooKeeperMissing,
} from '../../system/interop/apache-zookeeper.js'
import { temporaryDirectory } from '../../support.js'
import { jsonOf, vivarium } from './support.js'

const SUPER = ['--auth', 'digest:super:secret']
const ANN = ['--auth', 'digest:ann:secret']

interface Ensemble {
  readonly zk: Session
  readonly dir: readonly string[]
  readonly connect: readonly string[]
}

async function start(t: ExecutionContext): Promise<Ensemble> {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir, superDigest: SUPER_DIGEST })
  t.teardown(() => zk.close({ timeout: 0 }))
  await zk.addAuth('digest', 'super:secret')
  const gateway = await serve(zk.replica, { port: 0, superDigest: SUPER_DIGEST })
  t.teardown(() => gateway.close())
  return { zk, dir: ['--dir', dir], connect: ['--connect', `127.0.0.1:${gateway.port}`] }
}

async function must(t: ExecutionContext, args: readonly string[], input = ''): Promise<string> {
  const { code, stdout, stderr } = await vivarium(args, input)
  t.is(code, 0, stderr)
  return stdout
}

function fileOf(...lines: readonly object[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('')
}

/** Makes `/app` with every property that a line can have. */
async function fill(zk: Session): Promise<void> {
  await zk.create('/app', 'root')
  await zk.create('/app/queue')
  const puts = Array.from({ length: 1200 }, () =>
    zk.create('/app/queue/n-', 'x', { sequential: true }),
  )
  await Promise.all((await Promise.all(puts)).slice(2).map((path) => zk.delete(path)))
  await Promise.all(Array.from({ length: 1100 }, (_, at) => zk.setData('/app/queue', `v${at}`)))
  await zk.create('/app/box', undefined, { container: true })
  await zk.create('/app/box/short', Buffer.of(0xff), { ttl: 1e9 })
  await zk.create('/app/made', undefined, { ttl: IMPLICIT_PARENT })
  await zk.patient.create('/app/made/child')
  await zk.create('/app/none', '', { acl: [...acl.ip('10.0.0.1', 0), ...acl.open] })
  await zk.create('/app/large', 'small')
  for (const letter of 'abc') await zk.setData('/app/large', letter.repeat(900_000))
  for (const [name, list] of [
    ['read', acl.readOnly],
    ['ann', acl.digest('ann', 'secret')],
  ] as const) {
    await zk.create(`/app/${name}`)
    await zk.create(`/app/${name}/child`, 'green', { acl: list })
    await zk.create(`/app/${name}/gone`, '', { ephemeral: true })
    await zk.setData(`/app/${name}`, 'changed')
    for (const each of [acl.open, list]) await zk.setACL(`/app/${name}`, each)
  }
  await zk.setQuota('/app/queue', { hardCount: 3, bytes: 100 })
}

test.serial('a copy has the same counters, versions, kinds, ACLs and quotas', async (t) => {
  const { zk, dir, connect } = await start(t)
  await fill(zk)
  const file = await must(t, ['export', ...dir, '/app'])
  const lines = new Map((jsonOf(file) as { path: string }[]).map((line) => [line.path, line]))
  const quota = { bytes: 100, hardCount: 3, enforced: true }
  t.like(lines.get('/queue'), { version: 1100, sequence: 1200, quota })
  t.like(lines.get('/read'), { version: 1, aclVersion: 2, sequence: 2, acl: ['world:anyone:r'] })
  t.like(lines.get('/made'), { scaffold: true })
  await zk.create('/chroot')
  const chrooted = ['--connect', `${connect[1]}/chroot`]
  for (const [root, ...target] of [
    ['/a', ...dir, '/a'],
    ['/b', ...connect, '/b'],
    ['/c', ...connect, ...ANN, '/c'],
    ['/chroot/d', ...chrooted, '/d'],
  ] as const) {
    await must(t, ['import', ...target], file)
    t.is(await must(t, ['export', ...dir, root]), file, root)
    t.is(await must(t, ['import', ...connect, ...SUPER, root], file), '')
  }
  const overServer = await must(t, ['export', ...connect, ...SUPER, '/app'])
  t.is(await must(t, ['export', ...chrooted, ...SUPER, '/d']), overServer)
  await t.throwsAsync(zk.create('/b/queue/more'), { code: 'QUOTA_EXCEEDED' })
})

const missing = zooKeeperMissing()
const withApache = missing === undefined ? test.serial : test.serial.skip
const reason = missing === undefined ? '' : `: skipped, ${missing}`

const HEADER = '{"exportFormat":2}\n'
const END = '{"exportEnd":true}\n'
const DAY_MS = 86_400_000

async function movesQueue(t: ExecutionContext, address: string): Promise<void> {
  const { zk, dir } = await start(t)
  const numbers = Array.from({ length: 12 }, (_, at) => at)
  const source = new Queue(zk, '/q')
  await source.put('overdue', { delay: 200, priority: 101 })
  await Promise.all(numbers.map((n) => source.put(`${n}`, { id: `${99 - n}`, key: `${n % 2}` })))
  await source.put('later', { id: 'later', delay: 30 * DAY_MS })
  const file = await must(t, ['export', ...dir, '/q'])
  const command = ['import', '--connect', address, '/q']
  t.notRegex((await vivarium(command, file)).stderr, /not keep/)
  t.is(await must(t, command, file), '')
  const target = await open({ connect: address })
  t.teardown(() => target.close())
  const queue = new Queue(target.zk, '/q')
  const [moved, original] = [await queue.get('later'), await source.get('later')]
  t.deepEqual([moved?.dueAt, moved?.createdAt], [original!.dueAt, original!.createdAt])
  for (const expected of [...numbers, 'overdue']) t.is(String(await queue.take()), `${expected}`)
}

test.serial('a moved queue has the same order and due times', async (t) => {
  await movesQueue(t, (await start(t)).connect[1]!)
})

withApache(`a queue keeps its order and due times at Apache ZooKeeper${reason}`, async (t) => {
  const server = await startZooKeeper()
  t.teardown(() => server.stop())
  await movesQueue(t, `127.0.0.1:${server.port}`)
})

test.serial('a timed pause ends at the same time, and shortens no other', async (t) => {
  const { zk, dir, connect } = await start(t)
  const endOf = async (queue: string): Promise<number> =>
    Number(/pausedUntil\\":(\d+)/.exec(await must(t, ['export', ...dir, queue]))?.[1])
  const fileUntil = (due: number): string =>
    fileOf({ path: '/' }, { path: '/locks' }, { path: '/locks/paused-for', data: '5', due })
  const end = Date.now() + 20 * DAY_MS
  await new Queue(zk, '/shorter').pause({ duration: DAY_MS })
  await new Queue(zk, '/longer').pause({ duration: 25 * DAY_MS })
  const longerEnd = await endOf('/longer')
  for (const [queue, target] of [
    ['/new', dir],
    ['/shorter', connect],
    ['/longer', connect],
  ] as const) {
    await must(t, ['import', ...target, queue], fileUntil(end))
    t.is(await must(t, ['import', ...target, queue], fileUntil(end)), '')
    t.is(await endOf(queue), queue === '/longer' ? longerEnd : end, queue)
  }
  await must(t, ['import', ...connect, '/copy'], await must(t, ['export', ...dir, '/new']))
  t.is(await endOf('/copy'), end)
  await must(t, ['import', ...connect, '/over'], fileUntil(Date.now() - 1))
  t.false(await new Queue(zk, '/over').isPaused())
})

test.serial('notes name the times that recipes lose, and --plain imports the file', async (t) => {
  const { zk, connect } = await start(t)
  await new Store(zk, '/old/logins').set('k', 1, { ttl: DAY_MS })
  await new Store(zk, '/old/lasting').set('k', 1)
  const queue = fileOf(
    { path: '/dead' },
    { path: '/dead/item-0100-7.1-9' },
    { path: '/locks' },
    { path: '/locks/paused-for', data: '5000' },
    { path: '/temporary' },
    { path: '/temporary/item-0100-7.10', version: 2 },
    { path: '/temporary/item-0100-7.2' },
    { path: '/temporary/item-0100-after-5000-7.3' },
  )
  const file = (await must(t, ['export', ...connect, '/old'])) + queue
  t.like(await vivarium(['import', ...connect, '/new'], file), { code: 1, stdout: '' })
  const { code, stderr } = await vivarium(['import', '--plain', ...connect, '/new'], file)
  t.is(code, 0, stderr)
  t.deepEqual(stderr.match(/\S+ does not keep [\w ]+/g), [
    '/new/locks does not keep the end of its timed pause',
    '/new/temporary does not keep the order of its items',
    '/new/temporary does not keep the times of its delayed items',
    '/new/dead does not keep the times of its dead letters',
    '/new/temporary does not keep the times of its failures',
  ])
})

withApache(`a subtree moves out to Apache ZooKeeper${reason}`, async (t) => {
  const { zk, dir, connect } = await start(t)
  await fill(zk)
  const server = await startZooKeeper(['extendedTypesEnabled=false'])
  t.teardown(() => server.stop())
  const apache = ['--connect', `127.0.0.1:${server.port}`]
  const refusal = async (file: string): Promise<string> => {
    const { stdout, stderr } = await vivarium(['import', ...apache, '/app'], file)
    t.is(stdout, '')
    return stderr
  }
  const file = await must(t, ['export', ...dir, '/app'])
  t.regex(await refusal(file), /input:6: the server has no times to live/)
  t.regex(await refusal(fileOf({ path: '/', acl: ['digets:a:r'] })), /input:1: the ACL entry/)
  t.regex(await refusal(fileOf({ path: '/', data: 'x'.repeat(2 ** 20) })), /input:1: .*maxbuffer/)
  const made = await vivarium(
    ['import', '--plain', ...apache, '/app'],
    file.replace(',"ttl":1000000000', ''),
  )
  t.regex(made.stderr, /\/app\/made does not keep its kind/)
  const original = await must(t, ['export', ...connect, ...SUPER, '/app'])
  t.is(await must(t, ['export', ...apache, ...SUPER, '/app']), original)
  t.regex(await refusal(fileOf({ path: '/read', data: 'x', acl: ['world:anyone:r'] })), /not set/)
  t.regex(await refusal(fileOf({ path: '/read', data: 'changed' })), /not change the ACL/)
  t.regex(await refusal(fileOf({ path: '/read/new' })), /not create/)
})

test.serial(
  'a queue goes on in its order after a move, also by a file of the first format',
  async (t) => {
    const { zk, dir, connect } = await start(t)
    const queue = new Queue(zk, '/queue')
    for (const text of 'abcde') await queue.put(text)
    for (let left = 3; left > 0; left--) await queue.take()
    const file = await must(t, ['export', '--plain', ...dir, '/queue'])
    t.notRegex(file, /sequence|version|scaffold/)
    await must(t, ['import', ...connect, '/moved'], file)
    const moved = new Queue(zk, '/moved')
    for (const text of 'fgh') await moved.put(text)
    let taken = ''
    for (let left = 5; left > 0; left--) taken += String(await moved.take())
    t.is(taken, 'defgh')
  },
)

/** As the release 9143eb1 has written it. */
const FIRST_FORMAT = `{"path":"/","data":"text"}
{"path":"/box","container":true}
{"path":"/box/n-0000000007","base64":"/wA="}
{"path":"/none","data":"","acl":["ip:10.0.0.1:","world:anyone:cdrwa"]}
{"path":"/short","data":"","ttl":1000000000}
`

test.serial(
  'a file of the first format is imported whole, and changes no version by itself',
  async (t) => {
    const { zk, dir, connect } = await start(t)
    await must(t, ['import', ...connect, '/old'], FIRST_FORMAT)
    t.is(await must(t, ['export', '--plain', ...dir, '/old']), HEADER + FIRST_FORMAT + END)
    await zk.setData('/old', 'text')
    t.is(await zk.create('/old/box/n-', '', { sequential: true }), '/old/box/n-0000000008')
    t.is(await must(t, ['import', ...dir, '/old'], FIRST_FORMAT), '')
  },
)

test.serial('data of 4 MiB is taken by a directory', async (t) => {
  const { dir } = await start(t)
  const file = fileOf({ path: '/', data: 'x'.repeat(2 ** 22), version: 5 })
  await must(t, ['import', ...dir, '/large'], file)
  t.true((await must(t, ['export', ...dir, '/large'])) === HEADER + file + END)
})

test.serial(
  'a line that the target would refuse is named before anything is written',
  async (t) => {
    const { zk, dir, connect } = await start(t)
    await zk.create('/app')
    await zk.create('/app/read', 'x', { acl: acl.readOnly })
    await zk.create('/app/hidden', 'x', { acl: acl.world(PERMS.CREATE) })
    await zk.create('/app/mine', 'x', { ephemeral: true })
    const many = Array.from({ length: 129 }, (_, host) => `ip:10.0.0.${host}:r`)
    const wrong: readonly (readonly [object, RegExp, ...(readonly string[])[]])[] = [
      [{ path: '/x', acl: ['digets:ann:hash=:r'] }, /"digets:ann:hash=:r" has an unknown/, dir],
      [{ path: '/x', acl: many }, /129 entries/, dir],
      [{ path: `/${'n'.repeat(4094)}` }, /not be longer than 4096/],
      [{ path: '/mine/x' }, /is ephemeral/],
      [{ path: '/x', acl: ['auth::r'] }, /needs VIVARIUM_AUTH/],
      [{ path: '/x', data: 'x'.repeat(2 ** 20) }, /jute\.maxbuffer, or use --dir/],
      [{ path: '/hidden' }, /may not be read/],
      [{ path: '/read', data: 'y', acl: ['world:anyone:r'] }, /may not set the data/],
      [{ path: '/read', data: 'x' }, /may not change the ACL/],
      [{ path: '/read/x' }, /may not create/],
    ]
    for (const [line, message, ...more] of wrong) {
      for (const target of [connect, ...more]) {
        const file = fileOf({ path: '/before' }, line)
        const { code, stdout, stderr } = await vivarium(['import', ...target, '/app'], file)
        t.regex(stderr, /^vivarium: \w+: standard input:2: .{1,600}\n$/)
        t.regex(stderr, message)
        t.deepEqual([code > 0, stdout], [true, ''])
      }
    }
    t.is(await zk.sync().then(() => zk.existsSync('/app/before')), null)
  },
)

test.serial('what cannot be kept is said, and without --plain nothing is written', async (t) => {
  const { zk, dir, connect } = await start(t)
  await zk.create('/app')
  await zk.setData('/app', '')
  await zk.setData('/app', '')
  await zk.create('/app/read', '', { acl: acl.readOnly })
  await zk.setQuota('/app', { count: 100 })
  const file = fileOf(
    { path: '/', version: 1, container: true },
    { path: '/far', sequence: 2 ** 40, version: -5, quota: { count: 1 } },
    { path: '/named' },
    { path: '/named/0012345678' },
    { path: '/read', acl: ['world:anyone:r'], version: 4 },
  )
  const exact = await vivarium(['import', ...dir, '/app'], file)
  t.deepEqual([exact.code, exact.stdout], [1, ''])
  t.regex(exact.stderr, /input:1: \/app does not keep its kind/)
  const { code, stdout, stderr } = await vivarium(
    ['import', '--plain', '--raise-existing', ...connect, '/app'],
    file,
  )
  t.deepEqual(
    [code, stdout],
    [0, 'create /app/far\ncreate /app/named\ncreate /app/named/0012345678\n'],
  )
  for (const note of [
    /:1: \/app does not keep its version 1, because it cannot go back/,
    /:2: .* its sequence counter 1099511627776, .*--raise-max/,
    /:2: .* its version -5,/,
    /:2: .* its quota, because it would be nested/,
    /:3: .*add "sequence":12345679/,
    /:5: .* its version, because its ACL forbids/,
  ]) {
    t.regex(stderr, note)
  }
})

test.serial(
  'a failed import lists exactly its changes, and the next one finishes it',
  async (t) => {
    const { zk, dir, connect } = await start(t)
    await zk.create('/app')
    await zk.setQuota('/app', { hardBytes: 10 })
    const file = fileOf(
      { path: '/read', acl: ['world:anyone:r'], aclVersion: 1 },
      { path: '/read/a', data: 'more than ten bytes' },
      ...Array.from({ length: 300 }, (_, at) => ({ path: `/read/n${100 + at}` })),
    )
    const { code, stdout, stderr } = await vivarium(['import', ...connect, '/app'], file)
    await zk.sync()
    const children = zk.getChildrenSync('/app/read').children.map((name) => `/app/read/${name}`)
    t.is(stdout, ['/app/read', ...children].map((path) => `create ${path}\n`).join(''))
    t.is(code, 1)
    t.regex(stderr, /input:2: create \/app\/read\/a: QUOTA_EXCEEDED.* 255 changes were made/)
    t.regex(stderr, /\/app\/read may still have a temporary ACL/)
    await zk.removeQuota('/app')
    await must(t, ['import', ...connect, '/app'], file)
    t.is(await must(t, ['export', ...dir, '/app']), `${HEADER}{"path":"/"}\n${file}${END}`)
  },
)

test.serial(
  'a znode that becomes read-only gets its ACL last, also if a child is refused',
  async (t) => {
    const { zk, dir, connect } = await start(t)
    await zk.create('/app')
    await zk.setQuota('/app', { hardBytes: 10 })
    const file = fileOf(
      { path: '/read', acl: ['world:anyone:r'], aclVersion: 1 },
      { path: '/read/a', data: 'more than ten bytes' },
    )
    t.is((await vivarium(['import', ...connect, '/app'], file)).stdout, 'create /app/read\n')
    await zk.removeQuota('/app')
    await must(t, ['import', ...connect, '/app'], file)
    t.is(await must(t, ['export', ...dir, '/app']), `${HEADER}{"path":"/"}\n${file}${END}`)
  },
)

test.serial(
  'an existing znode is raised only if asked for, and its readers see no other data or children',
  async (t) => {
    const { zk, connect } = await start(t)
    await zk.create('/app', 'old')
    const seen: string[] = []
    await zk.addWatch('/app', 'persistent', () => {
      seen.push(
        `${String(zk.getDataSync('/app').data)} ${zk.getChildrenSync('/app').children.length}`,
      )
    })
    const file = fileOf({ path: '/', data: 'new', version: 2500, sequence: 700 })
    const { stdout, stderr } = await vivarium(['import', '--plain', ...connect, '/app'], file)
    t.is(stdout, 'set /app\n')
    t.regex(stderr, /its version 2500, because .*--raise-existing.*\n.*its sequence counter 700/)
    await zk.sync()
    t.deepEqual(seen, ['new 0'])
    const raised = await must(t, ['import', '--raise-existing', ...connect, '/app'], file)
    t.is(raised, 'version /app\nsequence /app\n')
    await zk.sync()
    t.deepEqual([...new Set(seen)], ['new 0'])
    t.like(zk.existsSync('/app'), { version: 2500, cversion: 1400 })
    const items = fileOf({ path: '/', data: 'new', sequence: 900 }, { path: '/n-0000000800' })
    await must(t, ['import', ...connect, '/app'], items)
    t.is(await zk.create('/app/n-', '', { sequential: true }), '/app/n-0000000900')
  },
)

test.serial('a temporary ACL does not reveal the data of a secret znode', async (t) => {
  const { zk, connect } = await start(t)
  await zk.create('/app')
  await zk.setQuota('/app', { hardCount: 2 })
  const file = fileOf({ path: '/secret', data: 'x', acl: ['sasl:bob:r'] }, { path: '/secret/a' })
  t.regex((await vivarium(['import', ...connect, '/app'], file)).stderr, /still have a temporary/)
  t.regex((await vivarium(['get', ...connect, '/app/secret'])).stderr, /NO_AUTH/)
})

test('a dry run needs only the permission to read, and sends no write', async (t) => {
  const { zk, connect } = await start(t)
  await zk.create('/app', 'old', { acl: acl.readOnly })
  const line = { acl: ['world:anyone:r'] }
  const file = fileOf({ ...line, path: '/', data: 'new' }, { ...line, path: '/child', ttl: 1000 })
  const args = ['import', ...connect, '--dry-run', '/app']
  const { lastZxid } = zk.replica.status()
  t.is(await must(t, args, file), 'set /app\ncreate /app/child\n')
  await zk.sync()
  t.true(zk.replica.status().lastZxid <= lastZxid + 3, 'only its session and this sync are txns')
})
