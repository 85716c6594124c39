// What commands with `--dir` report about running replicas, and how they prepare to join them.
import fs from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { STAT, Stage } from './stage.js'
import { errorWith, replace } from '../../fake-process.js'
import { writeArchiveReport } from '../../../lib/app/archive/archive-report.js'
import { LiveDirectory } from '../../../lib/app/tools/query-client.js'
import type { Flags } from '../../../lib/cli/command.js'
import { member } from '../../../lib/cli/commands/member.js'
import { get } from '../../../lib/cli/commands/read.js'
import { reviveInstance } from '../../../lib/cli/commands/revive.js'
import { status } from '../../../lib/cli/commands/status.js'
import { top } from '../../../lib/cli/commands/top.js'
import { joinOptionsFor } from '../../../lib/cli/directory-join-options.js'
import { INSTANCE_FILE } from '../../../lib/shell/directory/instance-file.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const TERM = { clusterId: 'c', leader: 1 }
const TITLES = 'MEMBER MODE ZXID ZNODES SESSIONS LAG PID\n'
const squeezed = (texts: unknown[]): string[] =>
  texts.map((text) => String(text).replaceAll(/ +/g, ' '))

/** Each replica is given by its status. One with `silence` does not answer. */
function directory(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const replicas: Record<number, { [field: string]: unknown }> = {}
  const connections = { opened: 0, closed: 0 }
  const clientOf = (id: number): object => ({
    id,
    get silence() {
      return replicas[id]!['silence'] && { id, pid: id * 10, reason: `${id} is silent` }
    },
    ask: async ({ ask }: { ask: string }) => {
      const { silence, refusal, ...own } = replicas[id]!
      if (silence) throw errorWith('CONNECTION_LOSS')
      if (ask === 'revive') return { refusal }
      if (ask === 'znode') return { znode: { stat: STAT, data: btoa(`of ${id}`) } }
      return { status: { id, pid: id * 10, role: 'following', established: true, ...TERM, ...own } }
    },
  })
  replace(t, LiveDirectory, 'open', async () => {
    connections.opened += 1
    const close = (): unknown => (connections.closed += 1)
    return { replicas: Object.keys(replicas).map(Number).map(clientOf), close }
  })
  return { stage: new Stage(t), dir, replicas, connections }
}

test('`status --dir` notes silence and a leader elsewhere, and fails unless all serve', async (t) => {
  const { stage, dir, replicas } = directory(t)
  const run = async (flags: Flags = {}, isJson = false): Promise<string[]> =>
    squeezed(await stage.run((output) => status({ dir, ...flags }, output), isJson))
  for (const each of [dir, join(dir, 'missing')])
    t.deepEqual(await run({ dir: each }), [
      `3 CONNECTION_LOSS: no replica runs in ${each} (vivarium inspect reads the files of stopped ones)`,
    ])
  replicas[2] = { role: 'looking', established: false, leader: undefined }
  const looking = '2 looking - - - - 20\n'
  t.deepEqual(await run(), [TITLES + looking, '1'])
  replicas[3] = { peers: [{ id: 1, connected: true }] }
  t.deepEqual(await run(), [
    `${TITLES}1 elsewhere - - - - -\n${looking}3 follower - - - - 30\n`,
    'vivarium: member 1 leads. vivarium member list has its address\n',
    '1',
  ])
  replicas[2] = { silence: true }
  replicas[3] = { base: 5 }
  t.deepEqual(await run({}, true), [
    '{"note":"2 is silent"}\n',
    '{"id":3,"pid":30,"role":"following","established":true,"clusterId":"c","leader":1}\n',
    '1',
  ])
})

test('`status --dir` describes the archive', async (t) => {
  const { stage, dir, replicas } = directory(t)
  Object.assign(replicas, { 1: { role: 'leading' }, 2: {} })
  const old = (seconds: number): string => `the last backup in the archive is ${seconds} s old (b)`
  for (const [report, ...notes] of [
    [{ kept: [] }, 'the archive has no known backup of this ensemble'],
    [{ kept: [], lastBackup: 'b', savedAt: stage.now + 5000 }, old(0)],
    [
      { kept: ['k'], lastBackup: 'b', savedAt: stage.now - 2500, failure: 'why' },
      old(3),
      'backups fail: why',
      'the archive keeps k, which may have writes that this ensemble lacks',
    ],
  ] as const) {
    await writeArchiveReport(dir, TERM, report, true)
    const code = 'failure' in report ? '1' : '0'
    const printed = await stage.run((output) => status({ dir }, output))
    t.deepEqual(printed.slice(1), [...notes.map((note) => `vivarium: ${note}\n`), code])
    const [first = '', , end] = await stage.run((output) => status({ dir }, output), true)
    t.deepEqual([JSON.parse(first).archive, end], [report, code])
  }
})

test('`top` redraws a terminal each second, and goes on through an outage', async (t) => {
  const { stage, dir, replicas, connections } = directory(t)
  process.stdout.isTTY = true
  Object.assign(replicas, { 1: { state: { zxid: 16 } }, 2: { state: { zxid: 2 } } })
  const screen = (rate: number, rows: string): string[] => [
    '\u001b[H\u001b[J',
    `writes a second: ${rate}\n\n${TITLES}${rows}`,
  ]
  stage.begin((output) => top({ dir }, output))
  await stage.advance(999)
  replicas[1] = { state: { zxid: 32 } }
  await stage.advance(1)
  const first = '1 follower 0x20 - - - 10\n'
  t.deepEqual(squeezed(stage.take()), screen(16, `${first}2 follower 0x2 - - - 20\n`))
  replicas[2] = { silence: true }
  await stage.advance(1000)
  t.deepEqual(squeezed(stage.take()), screen(0, `${first}2 no answer - - - - 20\n`))
  replicas[1] = { silence: true }
  await stage.advance(1000)
  t.regex(squeezed(stage.take()).join(), /\n1 no answer .*\n2 no answer /)
  for (const id of [1, 2]) Reflect.deleteProperty(replicas, id)
  replicas[3] = {}
  await stage.advance(1000)
  t.regex(squeezed(stage.take()).join(), /PID\n3 follower - - - - 30\n$/)
  await stage.advance(500)
  stage.emit('SIGINT', 'SIGINT')
  const printed = await stage.end()
  t.deepEqual([printed[0], printed.at(-1), stage.leftovers()], [0, '0', []])
  t.is(connections.closed, connections.opened)
})

test('--id chooses the replica that is read, and a silent one is not read from its files', async (t) => {
  const { stage, dir, replicas } = directory(t)
  Object.assign(replicas, { 1: {}, 2: {}, 3: { silence: true } })
  for (const [id, ...printed] of [
    ['2', 'of 2\n', '0'],
    ['3', '1 SLOT_TAKEN: 3 is silent'],
    ['x', '2 USAGE: --id x: expected a number'],
  ])
    t.deepEqual(await stage.run((output) => get({ dir, id }, ['/a'], output)), printed)
})

test('the voters of instances are changed only by `revive`, which says what it has done', async (t) => {
  const { stage, dir, replicas } = directory(t)
  fs.writeFileSync(join(dir, INSTANCE_FILE), '')
  for (const action of ['add', 'remove', 'size'])
    t.deepEqual(await stage.run((output) => member({ dir }, [action], output)), [
      `1 RECONFIG_DISABLED: ${dir} belongs to an instance, and instances choose their voters by themselves`,
    ])
  const revive = (path: string, isJson = false): Promise<string[]> =>
    stage.run((output) => reviveInstance({ dir: path, yes: true }, output), isJson)
  t.deepEqual(await revive(`${dir}x`), [
    `2 USAGE: revive needs the directory of a running instance, but ${dir}x does not exist`,
  ])
  Object.assign(replicas, { 1: { refusal: 'a' }, 2: { refusal: 'b' } })
  t.deepEqual(await revive(dir), ['1 BAD_ARGUMENTS: nothing was changed: a; b'])
  replicas[2] = { refusal: null }
  t.deepEqual(await stage.run((output) => reviveInstance({ dir }, output), true), [
    `2 USAGE: this would make the instance in ${dir} the only voter, and give up the writes that only lost voters have: add --yes if you want that`,
  ])
  t.deepEqual(await revive(dir, true), ['{"id":2}\n', '0'])
  t.deepEqual(await revive(dir), [
    'Replica 2 is the only voter. The other instances follow it, and get their votes by themselves.\nWrites that no survivor had received are lost.\n',
    '0',
  ])
})

test('the secrets of the environment count unless the members have none', (t) => {
  const { dir } = directory(t)
  Object.assign(process.env, { VIVARIUM_SECRET: 'new', VIVARIUM_ACCEPT_SECRET: 'old' })
  const listen = 'tcp://0.0.0.0:7'
  const options = (kind: string, access: object | undefined, flags: Flags, size?: number) => {
    const ensemble = { kind, listen, address: '[::1]:7', commonHost: 'all', service: 'shop' }
    return joinOptionsFor('d', size, [{ ensemble, access }] as never, [], flags)
  }
  const secrets = { secret: 'new', acceptSecret: 'old' }
  const none = { secret: undefined, acceptSecret: undefined }
  const starting = { 'start-replica': true }
  const shared = { size: 3, observer: true }
  t.deepEqual(options('shared', undefined, starting, 3), { ...shared, ...secrets })
  t.deepEqual(options('shared', { hasSecret: true }, starting, 3), { ...shared, ...secrets })
  t.deepEqual(options('shared', { hasSecret: false }, starting, 3), { ...shared, ...none })
  t.deepEqual(options('shared', { hasSecret: true }, {}, 3), { ...shared, ...secrets })
  const instance = { listen, advertise: '[::1]:7', name: 'shop', founders: 0, insecure: false }
  t.deepEqual(options('instance', { hasSecret: true, isInsecure: false }, {}), {
    ...instance,
    ...secrets,
    discover: '[::1]:7',
    tls: undefined,
  })
  const tls = { 'tls-cert': 'c', 'tls-key': 'k', 'tls-ca': 'a' }
  t.like(options('instance', { hasSecret: false, hasTls: true }, tls), {
    ...none,
    discover: 'all:7',
    tls: { cert: 'c', key: 'k', ca: 'a' },
  })
  for (const name of ['ca.crt', 'tls.crt', 'tls.key']) fs.writeFileSync(join(dir, name), '')
  process.env['VIVARIUM_TLS'] = dir
  t.like(options('instance', { hasTls: true }, {}), { tls: { key: join(dir, 'tls.key') } })
  t.like(options('instance', { hasSecret: true, hasTls: false }, {}), { tls: undefined })
  delete process.env['VIVARIUM_SECRET']
  fs.writeFileSync(join(dir, 'secret'), 'x'.repeat(16))
  t.throws(() => options('shared', {}, { 'accept-secret-file': join(dir, 'secret') }, 3), {
    message: '--accept-secret-file needs --secret-file',
  })
})
