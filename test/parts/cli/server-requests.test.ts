// What commands send to a server, and what they make of refusals, races and outages.
import ava from 'ava'
import { STAT, Servers, Stage } from './stage.js'
import { NEVER } from '../../fake-process.js'
import type { Flags } from '../../../lib/cli/command.js'
import { member } from '../../../lib/cli/commands/member.js'
import { get, ls } from '../../../lib/cli/commands/read.js'
import { watch } from '../../../lib/cli/commands/watch.js'
import { create, rm, set } from '../../../lib/cli/commands/write.js'
import { withSession } from '../../../lib/cli/connection/recipe-session.js'
import type { Output } from '../../../lib/cli/output.js'
import { statJson, statText } from '../../../lib/cli/znode-text.js'
import { addressRefusalOf } from '../../../lib/core/protocol/voter-list.js'

const test = ava.serial
const [NO_NODE, NO_AUTH, NODE_EXISTS] = [-101, -102, -110]

function at(command: typeof ls | typeof watch, flags: Flags, ...args: string[]) {
  return (output: Output) => command({ connect: 'a:1', ...flags }, args, output)
}

test('`ls` skips deleted znodes, and names those that it may not read', async (t) => {
  const stage = new Stage(t)
  const stat = { ...STAT, ephemeralOwner: 255 }
  const answers: Record<string, object | number> = {
    '/a': { children: ['own', 'gone', 'closed'] },
    '/a/gone': NO_NODE,
    '/a/closed': NO_AUTH,
  }
  new Servers(t, ({ path = '' }) => answers[path] ?? { stat })
  const note = 'vivarium: /a/closed: NO_AUTH, this znode and its subtree are left out\n'
  t.deepEqual(await stage.run(at(ls, { recursive: true }, '/a')), ['/a\n', note, '/a/own\n', '1'])
  t.deepEqual(await stage.run(at(ls, { recursive: true, stat: true }, '/a')), [
    note,
    `VERSION  BYTES  CHILDREN  MODIFIED                  OWNER  NAME
      0      0         0  1970-01-01T00:00:00.000Z  -      /a
      0      0         0  1970-01-01T00:00:00.000Z  0xff   /a/own\n`,
    '1',
  ])
  t.regex((await stage.run(at(ls, { stat: true }, '/a'))).join(), /^1 NO_AUTH: exists \/a\/closed/)
  answers['/a/closed'] = NO_NODE
  t.deepEqual(await stage.run(at(ls, { stat: true }, '/a'), true), [
    `${JSON.stringify({ path: '/a/own', stat: statJson(stat) })}\n`,
    '0',
  ])
  t.deepEqual(await stage.run(at(ls, { recursive: true }, '/b'), true), ['{"path":"/b"}\n', '0'])
  t.deepEqual(stage.leftovers(), [])
})

test('`get` tells missing data from text, and gives JSON base64 in place of raw bytes', async (t) => {
  const stage = new Stage(t)
  new Servers(t, ({ path }) => (path === '/x' ? { data: Buffer.from('x') } : {}))
  const json = (path: string, data: string | null, encoding: string): string =>
    `${JSON.stringify({ path, data, encoding, stat: statJson(STAT) })}\n`
  for (const [path, flags, isJson, printed] of [
    ['/x', { encoding: 'raw' }, true, [json('/x', 'eA==', 'base64')]],
    ['/x', { stat: true }, false, [`x\n${statText(STAT)}`]],
    ['/none', {}, true, [json('/none', null, 'utf8')]],
    ['/none', {}, false, ['\n']],
    ['/none', { encoding: 'raw' }, false, []],
  ] as const)
    t.deepEqual(await stage.run(at(get, flags, path), isJson), [...printed, '0'])
  t.deepEqual(await stage.run(at(set, { stat: true }, '/x', '')), [statText(STAT), '0'])
})

test('`create` asks for the kind of znode that its flags name', async (t) => {
  const [stage, servers] = [new Stage(t), new Servers(t)]
  for (const [flags, request] of [
    [{}, { kind: 'create2', flags: 0, data: undefined }],
    [{ container: true }, { kind: 'createContainer', flags: 4 }],
    [{ ttl: '30d' }, { kind: 'createTTL', flags: 5, ttl: 30 * 86_400_000 }],
    [
      { ttl: '1ms', sequential: true },
      { kind: 'createTTL', flags: 6, ttl: 1 },
    ],
  ] as const) {
    t.deepEqual(await stage.run(at(create, flags, '/a')), ['/a\n', '0'])
    t.like(servers.requests.at(-2), request)
  }
  stage.begin(at(create, { ephemeral: true, sequential: true, hold: true }, '/a'))
  await stage.advance(1000)
  t.like(servers.requests.at(-1), { kind: 'create2', flags: 3 })
  stage.emit('SIGTERM', 'SIGTERM')
  t.deepEqual([await stage.end(), stage.leftovers()], [[0, '/a\n', '0'], []])
})

test('`create --parents` and `rm -r` accept what another client has done meanwhile', async (t) => {
  const [stage, servers] = [new Stage(t), new Servers(t)]
  for (const [answers, printed] of [
    [[NO_NODE, NODE_EXISTS, {}], /^\/a\/b\n,0$/],
    [[NO_NODE, NO_AUTH], /^1 NO_AUTH: create \/a: /],
    [[NO_NODE, NO_NODE], /^1 NO_NODE: create \/a: /],
    [[NODE_EXISTS], /^1 NODE_EXISTS: create \/a\/b: (?!.*killed)/],
  ] as [(number | object)[], RegExp][]) {
    servers.answer = () => answers.shift()
    t.regex((await stage.run(at(create, { parents: true }, '/a/b'))).join(), printed)
  }
  const children = Array.from({ length: 257 }, (_, index) => String(index))
  for (const [refusal, printed] of [
    [NO_NODE, /^{"path":"\/a","deleted":257}\n,0$/],
    [NO_AUTH, /^1 NO_AUTH: delete \/a\/0: /],
  ] as const) {
    servers.answer = ({ kind, path }) =>
      kind === 'delete' && path === '/a/0' ? refusal : path === '/a' ? { children } : {}
    t.regex((await stage.run(at(rm, { recursive: true, yes: true }, '/a'), true)).join(), printed)
  }
  t.deepEqual(await stage.run(at(rm, {}, '/a'), true), ['{"path":"/a","deleted":1}\n', '0'])
})

test('`rm -r` deletes nothing without a confirmation', async (t) => {
  const stage = new Stage(t)
  const servers = new Servers(t, ({ path }) => (path === '/a' ? { children: ['b'] } : {}))
  t.deepEqual(await stage.run(at(rm, { recursive: true }, '/a'), true), [
    '2 USAGE: this would delete all of "/a" (now 2 znodes) for good: add --yes if you want that',
  ])
  t.false(servers.requests.some(({ kind }) => kind === 'delete'))
})

test('data that is not JSON is refused only where settings are read from it', async (t) => {
  const stage = new Stage(t)
  const servers = new Servers(t)
  const refusal = `2 USAGE: /settings/a holds settings, but the data is not JSON, so nothing was stored. A shell needs quotes around JSON, as in '{"on":true}' or '"text"'`
  for (const [chroot, path] of [
    ['/app', '/settings/a'],
    ['/settings', '/a'],
  ] as const)
    for (const command of [set, create])
      t.deepEqual(await stage.run(at(command, { connect: `a:1${chroot}` }, path, 'x')), [refusal])
  t.false(servers.requests.some(({ kind }) => kind === 'setData' || kind === 'create2'))
  for (const [path, data] of [
    ['/settings/a', 'null'],
    ['/settings/a', ''],
    ['/settings/a/b', 'x'],
    ['/b/settings/a', 'x'],
  ] as const) {
    t.deepEqual(await stage.run(at(set, {}, path, data)), ['0'])
    t.deepEqual(await stage.run(at(create, {}, path, data)), [`${path}\n`, '0'])
  }
  t.deepEqual(await stage.run(at(create, {}, '/settings/a')), ['/settings/a\n', '0'])
})

test('`watch` prints no more than --count events, and fails if it cannot watch', async (t) => {
  const [stage, servers] = [new Stage(t), new Servers(t)]
  stage.begin(at(watch, { connect: 'a:1/app', count: '1', recursive: true }, '/a'), true)
  await stage.advance()
  for (const type of ['None', 'NodeCreated', 'NodeDeleted'] as const)
    servers.notify(type, '/app/a/b')
  t.deepEqual(await stage.end(), [
    0,
    '{"note":"watches /a and everything below it"}\n',
    '{"type":"NodeCreated","path":"/a/b","zxid":9}\n',
    '0',
  ])
  const run = async (path: string): Promise<string> =>
    (await stage.run(at(watch, { count: '0' }, path))).join('')
  t.is(await run('/a'), 'vivarium: watches /a\n0')
  t.like(servers.requests.at(-2), { kind: 'addWatch', path: '/a', mode: 0 })
  t.regex(await run('/a/'), /^2 USAGE: .*\/a\//)
  servers.answer = ({ kind }) => (kind === 'addWatch' ? NO_AUTH : {})
  t.regex(await run('/a'), /^1 NO_AUTH: addWatch \/a: NO_AUTH/)
  t.deepEqual(stage.leftovers(), [])
})

test('a command names each server that fails, and retries only during an election', async (t) => {
  const [stage, servers] = [new Stage(t), new Servers(t, () => 'close')]
  const removing = at(rm, { connect: 'a:1,b:1', timeout: '1s' }, '/a')
  t.regex((await stage.run(removing)).join(), /^3 CONNECTION_LOSS: delete: .*closed/)
  t.is(servers.handshakes.length, 1)
  servers.state = 'down'
  stage.begin(removing)
  t.deepEqual(await stage.end(), [0, '3 CONNECTION_LOSS: a:1: ECONNREFUSED; b:1: ECONNREFUSED'])
  servers.state = 'electing'
  stage.begin(removing)
  const [ms, failure] = await stage.end()
  t.true(Number(ms) > 950 && Number(ms) <= 1000, `${String(ms)} ms`)
  t.regex(String(failure), /^3 CONNECTION_LOSS: a:1.*; b:1/)
  t.deepEqual(stage.leftovers(), [])
})

test('`member` sends lines in the notation of ZooKeeper, and prints the new voters', async (t) => {
  const stage = new Stage(t)
  let list = 'server.1=:participant\nserver.2=b:2:2:participant;2181\nserver.3=c:3:3:participant'
  const servers = new Servers(t, () => ({ data: Buffer.from(list) }))
  const table = `MEMBER  ADDRESS    CLIENTS
     1  -          -
     2  tcp://b:2  2181
     3  tcp://c:3  -\n`
  const note =
    'vivarium: Curator connects only to members with a port for clients. The list has none for 1, 3: add them again as ID=ADDRESS;PORT\n'
  const added = {
    '12=tcp://d:4;2181': 'server.12=d:4:4:participant;2181',
    '5=unix:/s': 'server.5=unix:/s:participant',
    '6=f:1:2:observer': 'server.6=f:1:2:observer',
    'server.7=g:1:2;3': 'server.7=g:1:2:participant;3',
  }
  for (const [words, change, notes] of [
    [['add', ...Object.keys(added)], { joiningServers: Object.values(added).join() }, [note]],
    [['remove', '4', '65535'], { leavingServers: '4,65535' }, []],
    [['size', '2'], { newMembers: 'server.1=:participant,server.2=:participant' }, []],
  ] as const) {
    t.deepEqual(await stage.run(at(member, {}, ...words)), [table, ...notes, '0'])
    t.like(servers.requests.at(-2), { kind: 'reconfig', curConfigId: -1, ...change })
  }
  for (list of ['server.1=a:1:1', 'server.1=a:1:1;2'])
    t.is((await stage.run(at(member, {}, 'add', '1=a:1:1'))).length, 2, 'all or none have a port')
  t.deepEqual(await stage.run(at(member, {}, 'list')), [
    'The members never changed: they are those of the options (vivarium member list --dir shows them).\n',
    '0',
  ])
  for (const word of ['x4=tcp://a:1', '4=tcp://a', '4=unix:/a,b', '4=tcp://a:1;x', '4=xunix:/a'])
    t.regex((await stage.run(at(member, {}, 'add', word))).join(), /^2 USAGE: .* not describe/)
})

test('a refused change of the members gets advice only if it adds one', async (t) => {
  const [stage, servers] = [new Stage(t), new Servers(t)]
  const reasons = [4, 5].map((id) => addressRefusalOf({ id, address: `tcp://a:${id}` }))
  const refusal = async (err: number, ...words: string[]): Promise<string> => {
    servers.answer = ({ kind }) => (kind === 'reconfig' ? err : {})
    return (await stage.run(at(member, {}, ...words))).join()
  }
  const add = ['add', '4=tcp://a:4', '5=tcp://a:5']
  t.is(
    await refusal(-8, ...add),
    `1 BAD_ARGUMENTS: reconfig: BAD_ARGUMENTS (-8): ${reasons.join('. Or ')}`,
  )
  t.is(
    await refusal(-13, ...add),
    `${await refusal(-13, 'remove', '4')}. Start a new member first, as an observer with the present members as its peers, then add it`,
  )
  t.regex(await refusal(-8, 'remove', '4'), /the last voter cannot/)
  t.is(await refusal(NO_AUTH, ...add), await refusal(NO_AUTH, 'remove', '4'))
})

const endless = () => withSession({ connect: 'a:1', timeout: '3s' }, () => NEVER).then(() => 0)

test('a long action ends with a signal, or with one outage that lasts for --timeout', async (t) => {
  const [stage, servers] = [new Stage(t), new Servers(t)]
  const unfinished = 'An action that had begun may be done in part'
  stage.begin(endless)
  await stage.advance(4000)
  stage.emit('SIGINT', 'SIGINT')
  t.deepEqual(await stage.end(), [
    0,
    `130 INTERRUPTED: a signal has ended the command. ${unfinished}`,
  ])
  t.deepEqual(servers.requests.at(-1), { kind: 'closeSession' })
  stage.begin(endless)
  await stage.advance(100)
  servers.drop()
  await stage.advance(4000)
  servers.state = 'down'
  servers.drop()
  t.deepEqual(await stage.end(), [
    3000,
    `3 CONNECTION_LOSS: the ensemble has not answered for 3000 ms (--timeout). ${unfinished}`,
  ])
  t.deepEqual(process.eventNames(), [])
})
