// The whole output of `import`, `export` and the lists of resources. The commands run in this
// process.
import { writeFileSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Flags } from '../../../lib/cli/command.js'
import { Failure } from '../../../lib/cli/failure.js'
import { exportTree } from '../../../lib/cli/migration/export.js'
import { importTree } from '../../../lib/cli/migration/import.js'
import { dispatch } from '../../../lib/cli/resources/dispatch.js'
import type { ResourceType } from '../../../lib/cli/resources/dispatch.js'
import { serve } from '../../../lib/gateway/index.js'
import { PERMS, acl, join } from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { standIn } from '../tools/stand-in.js'
import { statOf } from './import-fakes.js'
import { RecordedOutput, printedBy } from './recorded-output.js'
import { vivarium } from './support.js'

const DRY = { 'dry-run': true }
const HEADER = '{"exportFormat":2}'
const END = '{"exportEnd":true}'
const EPHEMERAL = 'note: 1 ephemeral znodes are left out'
const NO_KINDS =
  'note: a server does not tell which znodes are containers or have a time to live: --dir does'

const textOf = (lines: object[]): string => lines.map((line) => JSON.stringify(line)).join('\n')

async function start(t: ExecutionContext) {
  const [dir, file] = [temporaryDirectory(t), joinPath(temporaryDirectory(t), 'f')]
  const zk = await join({ dir, sessionTimeout: 120_000 })
  t.teardown(() => zk.close({ timeout: 0 }))
  const gateway = await serve(zk.replica, { port: 0 })
  t.teardown(() => gateway.close())
  const server = { connect: `127.0.0.1:${gateway.port}`, timeout: '45000ms' }
  const imported = async (lines: object[], flags: Flags = {}, path = '/'): Promise<string[]> => {
    writeFileSync(file, textOf(lines))
    const run = (output: RecordedOutput): unknown =>
      importTree({ ...server, ...flags }, [path, file], output)
    return (await printedBy(run, 'json' in flags)).map((line) => line.replace(file, 'f'))
  }
  const exported = (flags: Flags, ...path: string[]): Promise<string[]> =>
    printedBy((output) => exportTree(flags, path, output))
  return { zk, dir, file, gateway, server, imported, exported }
}

test.serial('an import announces temporary ACLs and many writes', async (t) => {
  const { zk, dir, server, imported, exported } = await start(t)
  const listeners = process.listenerCount('SIGINT')
  const raised = (version: number): object[] => [{ path: '/a', version, sequence: 1 }]
  const summary = 'note: 1 znodes read, 3 changes would be made'
  const planned = ['create /a', 'version /a', 'sequence /a', summary]
  t.deepEqual(await imported(raised(99_998), DRY), planned)
  t.deepEqual(await imported(raised(99_999), DRY), [
    'note: raising versions and sequence counters takes 100001 writes (--raise-max 0 --plain leaves them out)',
    ...planned,
  ])
  t.deepEqual(await imported(raised(10_000_001)), [
    'note: f:1: /a does not keep its version 10000001, because it would have to grow by more than 10000000 (see --raise-max): it will be 0',
    '1 INEXACT: the notes above name what cannot be kept, so nothing was written: add --plain to import without it',
  ])
  t.regex((await imported(raised(3), { ...DRY, 'raise-max': '2' }))[0]!, /by more than 2 /)
  await zk.create('/root')
  const lines = [{ path: '/a', acl: ['world:anyone:r'] }, { path: '/a/b' }]
  t.deepEqual(await imported(lines, { connect: `${server.connect}/root`, json: true }), [
    'note: 1 znodes get their ACL last, which raises its version to at least 1. Until then this user may change them. If it has no identity, everybody may change those that everybody may read',
    '{"action":"create","path":"/a"}',
    '{"action":"create","path":"/a/b"}',
    '{"action":"acl","path":"/a"}',
    'note: 2 znodes read, 3 changes made',
  ])
  const counted = { path: '/', version: 2, quota: { count: 9 } }
  const child = { path: '/0000000005', data: 'x', ttl: 1e9 }
  await imported([counted, child], { plain: true, 'raise-max': '0' }, '/plain')
  await zk.sync()
  t.deepEqual(await exported({ dir }, '/plain'), [
    HEADER,
    '{"path":"/","sequence":1,"quota":{"count":9,"enforced":false}}',
    '{"path":"/0000000005","data":"x","ttl":1000000000}',
    END,
  ])
  t.is(process.listenerCount('SIGINT'), listeners)
})

test.serial('a failed import names the cause, and what it may have changed', async (t) => {
  const { zk, dir, file, gateway, server, imported } = await start(t)
  const [missing] = await printedBy((output) => importTree(server, ['/', file], output))
  t.true(missing?.startsWith(`2 BAD_ARGUMENTS: ${file}: ENOENT`), missing)
  t.deepEqual(await imported([{}]), ['2 BAD_DATA: f:1: "path" must be a string, not undefined'])
  t.deepEqual(await imported([], {}, 'a'), ['2 USAGE: a: invalid znode path; a path starts with /'])
  t.deepEqual(await imported([], { 'raise-max': 'x' }), [
    '2 USAGE: --raise-max x: expected a number',
  ])
  const own = [{ path: '/a' }, { path: '/b', acl: ['world:anyone:r', 'auth::r'] }]
  t.deepEqual(await imported(own, { dir, connect: undefined }), [
    "2 USAGE: f:2: an ACL with the scheme 'auth' needs --connect and VIVARIUM_AUTH",
  ])
  await zk.create('/full')
  await zk.setQuota('/full', { hardCount: 2 })
  const two = textOf([{ path: '/a' }, { path: '/b' }])
  const refused = await vivarium(['import', '--dir', dir, '/full'], two)
  t.like(refused, { code: 1, stdout: 'create /full/a\n' })
  t.regex(
    refused.stderr,
    /standard input:2: QUOTA_EXCEEDED .*\. 1 changes were made, and are printed\. To continue, import the file again with --raise-existing\n$/,
  )
  // The server ends when the first change is printed.
  writeFileSync(file, textOf(Array.from({ length: 2000 }, (_, at) => ({ path: `/n${at}` }))))
  const output = new RecordedOutput(false)
  output.result = () => void gateway.close()
  await t.throwsAsync(importTree(server, ['/', file], output), { code: 'CONNECTION_LOSS' })
  t.regex(output.text, /^note: this change may have been made: create \/n\d+$/m)
})

test.serial(
  'an export names what it leaves out, and fails if it would lose a quota or an ACL',
  async (t) => {
    const { zk, dir, server, exported } = await start(t)
    for (const path of ['/a', '/a/count', '/a/gone', '/a/soft', '/ab']) await zk.create(path)
    await zk.create('/a/own', '', { ephemeral: true })
    await zk.setQuota('/a/count', { hardCount: 5 })
    for (const path of ['/a/gone', '/a/soft', '/ab']) await zk.setQuota(path, { count: 5 })
    for (const path of ['/a/gone', '/ab']) await zk.delete(path)
    const gone = (path: string): string =>
      `1 INEXACT: ${path} has a quota, but is missing or ephemeral: remove the quota, or add --plain to leave out quotas`
    t.is((await exported(server, '/a')).at(-1), gone('/a/gone'))
    await zk.removeQuota('/a/gone')
    t.deepEqual(await exported(server, '/a'), [
      HEADER,
      '{"path":"/","sequence":4}',
      'note: a server does not tell whether the quota of /a/count holds without enforceQuota: --dir does',
      '{"path":"/count","quota":{"hardCount":5}}',
      '{"path":"/soft","quota":{"count":5}}',
      END,
      EPHEMERAL,
      NO_KINDS,
    ])
    t.is((await exported({ dir })).at(-1), gone('/ab'))
    await zk.setACL('/zookeeper/quota', acl.world(PERMS.ADMIN))
    t.deepEqual(await exported(server, '/a/soft'), [
      '1 NO_AUTH: /zookeeper/quota may not be read: set VIVARIUM_AUTH, or add --plain to leave out quotas',
    ])
    t.deepEqual(await exported({ ...server, plain: true }, '/a/soft'), [
      HEADER,
      '{"path":"/"}',
      END,
      NO_KINDS,
    ])
    await zk.create('/hidden', '', { acl: [...acl.readOnly, ...acl.digest('ann', 'secret')] })
    t.deepEqual(await exported({ ...server, plain: true }, '/hidden'), [
      HEADER,
      '1 NO_AUTH: the ACL of /hidden is hidden: set VIVARIUM_AUTH to a user who may change it',
    ])
  },
)

test.serial('an export reads a compacted store again, up to 50 times', async (t) => {
  const dir = temporaryDirectory(t)
  const head = '{"format":1,"time":1,"shiftMs":0,"parts":0,"keys":1,"items":[["k",1,"v",null]]}'
  let listings: (string[] | undefined)[] = []
  await standIn(t, dir, 1, (query) => {
    if (!('path' in query)) return { status: { id: 1, state: { zxid: 1 } }, synced: 1 }
    const { ask, path } = query
    const stat = statOf({ ephemeralOwner: Number(path === '/s/own') })
    const found = {
      stat,
      acl: acl.open,
      children: [],
      ...(path.includes('keys') && { data: btoa(head) }),
    }
    // The lock is gone at once, and a batch between its listing and its read.
    if (ask === 'znode') return { znode: path.includes('batch') ? null : found }
    if (path !== '/s') return { children: path.includes('compacting') ? null : found }
    const children = listings.shift()
    return { children: children === undefined ? null : { stat, children } }
  })
  const exported = (compactions: number, last?: string[]): Promise<string[]> => {
    const stale = ['own', 'store-batch-0000000001']
    listings = [...Array.from({ length: 1 + compactions }, () => stale), last]
    return printedBy((output) => exportTree({ dir, plain: true }, ['/s'], output))
  }
  const root = '{"path":"/"}'
  const compacted = ['own', 'store-compacting', 'store-keys-1']
  t.deepEqual(await exported(49, compacted), [
    HEADER,
    root,
    JSON.stringify({ path: '/store-keys-1', data: head }),
    END,
    EPHEMERAL,
  ])
  t.deepEqual(await exported(50, compacted), [
    HEADER,
    '1 INEXACT: /s was compacted during each of 50 reads: stop its writers, or make a backup',
  ])
  t.deepEqual(await exported(0), [HEADER, root, END, EPHEMERAL])
})

test.serial('resources are listed by name, and an unknown name gets the known ones', async (t) => {
  const { zk, server } = await start(t)
  const type: ResourceType = {
    noun: 'thing',
    parentPath: '/things',
    missingHint: 'Hint',
    summary: async ({ name, path }) => {
      if (/^[A-Z]/.test(name)) throw new Failure(1, name, 'no')
      return { path }
    },
    actions: { put: { options: ['create'], run: async ({ path, output }) => output.note(path) } },
  }
  const steps: string[] = []
  const run = (positionals: string[], flags: Flags = {}): Promise<string[]> =>
    printedBy(async (output) => {
      await dispatch(type, ['create'], { flags: { ...server, ...flags }, positionals }, output)
      steps.push(...output.steps)
    })
  const unknown = '1 NOT_FOUND: nothing is stored for the thing "x"'
  t.deepEqual(await run([]), ['note: there is nothing to list. Hint'])
  t.deepEqual(await run(['x', 'put']), [`${unknown}. Hint. If the name is right, add --create`])
  t.deepEqual(await run(['x/y', 'put'], { create: true }), ['note: /things/x%2Fy'])
  for (const path of ['', '/a%0Ab', '/NO_AUTH', '/%zz']) await zk.create(`/things${path}`)
  t.deepEqual(await run([]), [
    'NAME     PATH           UNREADABLE',
    '%zz      /things/%zz    -',
    'NO_AUTH  -              NO_AUTH',
    'a\\nb     /things/a%0Ab  -',
  ])
  t.deepEqual(steps, ['reading 1/3', 'reading 2/3', 'reading 3/3'])
  t.deepEqual(await run(['a\\nb']), ['name  a\\nb', 'path  /things/a%0Ab'])
  for (const name of '1234567') await zk.create(`/things/${name}`)
  const first = `${unknown}, only for "%zz", "1", "2", "3", "4", "5", "6", "7"`
  t.deepEqual(await run(['x']), [`${first}, "NO_AUTH", "a\\nb". Hint`])
  await zk.create('/things/OTHER')
  t.deepEqual(await run(['x']), [`${first}, "NO_AUTH", "OTHER", and 1 more. Hint`])
  t.deepEqual(await run([]), ['1 OTHER: no'])
})
