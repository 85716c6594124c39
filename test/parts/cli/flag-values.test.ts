// The values of flags at their boundaries, with the whole message of each refusal.
import { resolve } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { aclTexts, parseAcl } from '../../../lib/cli/acl-text.js'
import { afterTokenOf } from '../../../lib/cli/after-token.js'
import { parseInteger } from '../../../lib/cli/command.js'
import type { Flags } from '../../../lib/cli/command.js'
import { restoreBackup, writeBackup } from '../../../lib/cli/commands/backup.js'
import { member } from '../../../lib/cli/commands/member.js'
import { recoverMember } from '../../../lib/cli/commands/recover.js'
import { create, rm } from '../../../lib/cli/commands/write.js'
import { routeOf } from '../../../lib/cli/connection/remote.js'
import { joinOptionsFor } from '../../../lib/cli/directory-join-options.js'
import { Failure, errnoOf, failureOf } from '../../../lib/cli/failure.js'
import { parseJsonArgument } from '../../../lib/cli/json-values.js'
import { Output } from '../../../lib/cli/output.js'
import { dispatch } from '../../../lib/cli/resources/dispatch.js'
import { QUEUE } from '../../../lib/cli/resources/queue.js'
import { clientTls, memberTls } from '../../../lib/cli/serve/tls-flags.js'
import { withTarget } from '../../../lib/cli/target.js'
import { parseDuration } from '../../../lib/cli/times.js'
import {
  directoryOf,
  nameOf,
  parseMemory,
  parseWorkerCount,
} from '../../../lib/cli/workers/flags.js'
import { dataText, encodingOf } from '../../../lib/cli/znode-text.js'
import { temporaryDirectory } from '../../support.js'

const output = new Output(false)

async function refuses(
  t: ExecutionContext,
  rows: readonly (readonly [() => unknown, string])[],
): Promise<void> {
  for (const [act, message] of rows) {
    const error = await t.throwsAsync(Promise.resolve().then(act), { instanceOf: Failure, message })
    t.deepEqual([error.code, error.exitCode], ['USAGE', 2])
  }
}

test('numbers, sizes and durations are accepted up to their limits', (t) => {
  const durations = {
    '1ms': 1,
    '500ms': 500,
    ' 30 S ': 30_000,
    '.25s': 250,
    '1.25m': 75_000,
    '2h': 7_200_000,
    '24d': 2_073_600_000,
    '0.0016s': 2,
    '1M': 60_000,
    '5 min': 300_000,
  }
  for (const [text, ms] of Object.entries(durations)) t.is(parseDuration('--t', text), ms)
  t.is(parseDuration('--t', '0', 0), 0)
  const mebibytes = { '16777216': 16, '16384k': 16, ' 500 MB ': 500, '1.25GiB': 1280 }
  for (const [text, size] of Object.entries(mebibytes))
    t.is(parseMemory('--m', text), size * 2 ** 20)
  t.deepEqual([parseWorkerCount('--w', '1'), parseWorkerCount('--w', ' 1024 ')], [1, 1024])
  t.is(parseInteger('--count', '999999999'), 999_999_999)
  t.is(parseInteger('--id', '4294967295'), 2 ** 32 - 1)
  t.deepEqual(
    ['None', '0', ' 12 ', '0x10000000A'].map((text) => afterTokenOf({ 'after-token': text })),
    ['none', 0, 12, 2 ** 32 + 10],
  )
  t.deepEqual(
    [nameOf({}), nameOf({ name: ' a ' }), directoryOf({ dir: 'd' })],
    [undefined, 'a', resolve('d')],
  )
})

test('a wrong value is refused with what was expected', async (t) => {
  const form = 'a duration with a unit, such as 500ms, 30s, 1.5m, 2h or 7d'
  const size = 'expected a size of at least 16M, as in 500M or 1.5G'
  const acl = 'expected SCHEME:ID:PERMS, where PERMS consists of letters from cdrwa'
  await refuses(t, [
    ...['', '3600', '1.5', 's', '-1s', '1sx', '1 mo', '1h30m'].map(
      (text) => [() => parseDuration('--t', text), `--t ${text}: expected ${form}`] as const,
    ),
    [() => parseDuration('--t', '0'), '--t 0: expected at least 1ms'],
    [() => parseDuration('--t', '2073600001ms'), '--t 2073600001ms: expected at most 24d'],
    [() => parseDuration('--t', '2d', 1, { maxMs: 86_400_000 }), '--t 2d: expected at most 1d'],
    [() => parseDuration('--t', '2s', 1, { maxMs: 1999 }), '--t 2s: expected at most 1999ms'],
    ...['16777215', '-1G', '1Gx'].map(
      (text) => [() => parseMemory('--m', text), `--m ${text}: ${size}`] as const,
    ),
    ...['0', '1025', '2x', 'x2'].map(
      (text) =>
        [
          () => parseWorkerCount('--w', text),
          `--w ${text}: expected a number of workers from 1 to 1024`,
        ] as const,
    ),
    [() => parseInteger('--count', '1000000000'), '--count 1000000000: expected a number'],
    ...['4294967296', '-1', '1.0'].map(
      (text) => [() => parseInteger('--id', text), `--id ${text}: expected a number`] as const,
    ),
    [() => directoryOf({ dir: '' }), '--dir is empty: expected a directory'],
    [() => nameOf({ name: ' ' }), '--name is empty: expected the name of a program'],
    [() => encodingOf('x'), '--encoding x: expected one of utf8, hex, base64, raw'],
    ...['a:b:', 'a:b:x', 'a:r'].map(
      (text) => [() => parseAcl(text), `--acl ${text}: ${acl}`] as const,
    ),
    ...['[1e999]', '-1e999'].map(
      (text) =>
        [
          () => parseJsonArgument(text),
          'the value has a number that is too large for JSON',
        ] as const,
    ),
    [
      () => parseJsonArgument('[9007199254740993]'),
      'the integer at position 1 of the value is too large for JavaScript and would be rounded, so nothing was stored. Write it as a string, in double quotes',
    ],
    [
      () => parseJsonArgument('{"password":1,}'),
      `the value is not JSON at position 14, so nothing was stored. A shell needs quotes around it, as in '{"on":true}' or '"text"'`,
    ],
  ])
})

test('a command refuses wrong arguments before it reaches for any data', async (t) => {
  const dir = temporaryDirectory(t)
  const creating = (flags: Flags) => () => create({ dir, ...flags }, ['/a'], output)
  const changing =
    (...args: string[]) =>
    () =>
      member({ dir }, args, output)
  const queue =
    (flags: Flags, ...args: string[]) =>
    () =>
      dispatch(
        QUEUE,
        ['error', 'count'],
        { flags: { dir, ...flags }, positionals: ['q', ...args] },
        output,
      )
  const container = '--container cannot be used with --ephemeral, --sequential or --ttl'
  const states = 'expected vivarium queue NAME clear waiting|delayed|dead|completed'
  await refuses(t, [
    ...[{ ephemeral: true }, { sequential: true }, { ttl: '1s' }].map(
      (flags) => [creating({ container: true, ...flags }), container] as const,
    ),
    [creating({ ephemeral: true, ttl: '1s' }), '--ephemeral does not go with --ttl'],
    [
      creating({ ephemeral: true }),
      '--ephemeral needs --hold, because the znode is deleted when this command exits; --hold keeps it until you interrupt the command',
    ],
    [
      creating({ acl: 'world:anyone:r,auth::w' }),
      "an ACL with the scheme 'auth' needs --connect and VIVARIUM_AUTH",
    ],
    [
      () => rm({ dir, recursive: true, version: '0' }, ['/a'], output),
      '--recursive does not go with --version',
    ],
    ...['2147483648', '1.0', ' 1'].map(
      (version) =>
        [
          () => rm({ dir, version }, ['/a'], output),
          `--version ${version}: expected a 32-bit integer`,
        ] as const,
    ),
    [changing('list', '1'), 'member list takes no ids'],
    [changing('x'), "unknown command 'member x': expected list, add, remove or size"],
    [
      changing('add'),
      'member add needs a member, as in member add 4=tcp://10.0.0.4:2888 or member remove 4',
    ],
    ...[[], ['0'], ['100'], ['3', '4']].map(
      (args) =>
        [
          changing('size', ...args),
          'member size needs a number of voters, as in member size 3',
        ] as const,
    ),
    ...['x1', '100000'].map(
      (id) => [changing('remove', id), `member remove needs ids, not '${id}'`] as const,
    ),
    [
      changing('add', '4=x'),
      "'4=x' does not describe a member: expected ID=ADDRESS, as in 4=tcp://10.0.0.4:2888 or 4=tcp://10.0.0.4:2888;2181",
    ],
    [() => recoverMember({ dir }, [], output), 'recover needs --id with one id, as in --id 1'],
    [
      () => recoverMember({ dir, id: ' 1' }, [], output),
      'recover needs --lost with ids, as in --lost 2,3',
    ],
    [
      () => writeBackup({ dir, connect: '' }, [dir], output),
      'there is no backup over --connect, because ZooKeeper’s protocol has no consistent snapshot: run vivarium backup --dir DIRECTORY FILE on the machine of a member (vivarium export can read a server)',
    ],
    [() => restoreBackup({ dir, check: true }, [dir], output), '--check cannot be used with --dir'],
    [
      () => restoreBackup({ dir, size: '1', voters: '1' }, [dir], output),
      '--size cannot be used with --voters',
    ],
    [() => restoreBackup({ dir, size: 'x' }, [dir], output), '--size x: expected a number'],
    [() => restoreBackup({ dir, voters: '1, x' }, [dir], output), '--voters x: expected a number'],
    [
      () => withTarget({ dir, connect: '' }, output),
      '--dir excludes --connect: use either a directory or servers',
    ],
    [() => withTarget({ dir: '' }, output), '--dir is empty: expected a directory'],
    [
      () => withTarget({ dir, auth: [''] }, output),
      '--auth is for servers, and not for a directory: name them with --connect or VIVARIUM_CONNECT',
    ],
    ...['secret-file', 'accept-secret-file', 'start-replica'].map(
      (name) => [() => routeOf({ [name]: 'x' }), `--${name} is for --dir only`] as const,
    ),
    [
      () => routeOf({ connect: 'a:1', auth: [':x'] }),
      '--auth has no scheme: expected SCHEME:AUTH, as in digest:user:password',
    ],
    [
      queue({}, 'toString'),
      'there is no action "toString": expected vivarium queue NAME list|get|pause|resume|retry|clear|run|cancel|schedules|unschedule',
    ],
    [queue({}, 'clear'), `too few arguments, ${states} (try vivarium queue --help)`],
    [queue({}, 'clear', 'dead', 'x'), `too many arguments, ${states} (try vivarium queue --help)`],
    [queue({}, 'clear', 'running'), `${states}, not "running"`],
    [queue({ error: ['x'] }, 'pause'), '--error is only for these actions: list, retry, clear'],
    [queue({ count: '1' }), '--count is only for these actions: list, schedules'],
  ])
})

test('TLS flags and variables of `serve` are used whole, or refused', async (t) => {
  const pair = { 'tls-cert': 'c', 'tls-key': 'k' }
  const all = { ...pair, 'tls-ca': 'a', 'tls-crl': 'r', 'tls-allow-plain': true }
  const tls = { cert: 'c', key: 'k', ca: 'a', crl: 'r', allowPlain: true }
  t.deepEqual(
    [memberTls({}), clientTls({}), memberTls(all), clientTls(all)],
    [undefined, undefined, tls, tls],
  )
  t.deepEqual(clientTls({ ...all, 'tls-client-auth': 'none' }), {
    ...tls,
    ca: undefined,
    crl: undefined,
  })
  await refuses(t, [
    [() => memberTls(pair), '--tls-ca is missing: members check each other’s certificates'],
    [
      () => clientTls({ ...pair, 'tls-client-auth': 'need' }),
      '--tls-client-auth need: --tls-ca is missing',
    ],
    [
      () => clientTls({ 'tls-client-auth': 'want' }),
      '--tls-client-auth want: expected need or none',
    ],
    [() => clientTls({ 'tls-cert': 'c' }), '--tls-cert needs --tls-key'],
    [() => clientTls({ 'tls-key': 'k' }), '--tls-key needs --tls-cert'],
    ...['tls-ca', 'tls-crl', 'tls-client-auth', 'tls-allow-plain'].map(
      (name) =>
        [() => clientTls({ [name]: 'none' }), `--${name} needs --tls-cert and --tls-key`] as const,
    ),
  ])
})

test('a command joins listed members as they are set up, or says what it lacks', (t) => {
  const listen = 'tcp://own:1'
  const options = (access: object, id = 1): unknown => {
    const status = {
      ensemble: { kind: 'listed', id, listen, peers: [[1, listen]] },
      access: { hasSecret: false, hasTls: false, isInsecure: false, ...access },
    }
    const voters = [
      { id: 1, address: 'tcp://old:1' },
      { id: 2, address: 'tcp://new:1' },
      { id: 3, address: '' },
    ]
    return joinOptionsFor('d', undefined, [status] as never, voters, {})
  }
  const common = {
    listen,
    peers: { 1: listen, 2: 'tcp://new:1' },
    secret: undefined,
    acceptSecret: undefined,
    tls: undefined,
    insecure: true,
  }
  t.deepEqual(options({ isInsecure: true }), { ...common, id: 1, observer: false })
  t.deepEqual(options({ isInsecure: true }, 4), { ...common, id: 4, observer: true })
  t.throws(() => options({ hasSecret: true }), {
    code: 'USAGE',
    message: 'the members in d have a secret: set VIVARIUM_SECRET, or pass --secret-file',
  })
  t.throws(() => options({ hasTls: true }), {
    code: 'USAGE',
    message:
      'the members in d use TLS: give this machine’s files with VIVARIUM_TLS, or with --tls-cert, --tls-key and --tls-ca',
  })
  t.throws(() => joinOptionsFor('d', undefined, [], [], {}), {
    code: 'CONNECTION_LOSS',
    message: 'no replica in d has told this command how to join its ensemble',
  })
})

test('ACLs and data are read and printed as in the shell of ZooKeeper', (t) => {
  const texts = ['digest:user:hash:cdrwa', 'x509:CN=a,O=b:dw', 'auth::a']
  const acl = parseAcl(texts.join(', '))
  t.deepEqual(acl, [
    { scheme: 'digest', id: 'user:hash', perms: 31 },
    { scheme: 'x509', id: 'CN=a,O=b', perms: 10 },
    { scheme: 'auth', id: '', perms: 16 },
  ])
  t.deepEqual(aclTexts(acl), texts)
  t.is(dataText(Buffer.from('\ufeffé'), 'utf8'), '\ufeffé')
  t.throws(() => dataText(Buffer.of(255), 'utf8'), {
    code: 'BAD_DATA',
    message: 'the data is not UTF-8 (try --encoding hex, base64 or raw)',
  })
})

test('an error gets the exit code, the code and the number that scripts test', (t) => {
  const coded = (code: string, type = Error): Error => Object.assign(new type('why'), { code })
  const unreachable =
    'CONNECTION_LOSS ECONNREFUSED ECONNRESET EHOSTUNREACH ENETUNREACH ENOTFOUND EAI_AGAIN EPIPE ETIMEDOUT'
  const defect = Object.assign(new TypeError('why'), { stack: 'where' })
  const rows: (readonly [unknown, number, string, string])[] = [
    ...unreachable.split(' ').map((code) => [coded(code), 3, code, 'why'] as const),
    [coded('NO_NODE'), 1, 'NO_NODE', 'why'],
    [coded('BAD_ARGUMENTS'), 1, 'BAD_ARGUMENTS', 'why'],
    [coded('BAD_ARGUMENTS', TypeError), 2, 'BAD_ARGUMENTS', 'why'],
    [coded('OTHER', TypeError), 2, 'USAGE', 'why'],
    [coded('ERR_PARSE_ARGS_X'), 2, 'USAGE', 'why'],
    [defect, 1, 'FAILED', 'where'],
    ['text', 1, 'FAILED', 'text'],
  ]
  for (const [error, ...expected] of rows) {
    const { exitCode, code, message, cause } = failureOf(error)
    t.deepEqual([exitCode, code, message, cause], [...expected, error])
  }
  const errors = [{ errno: -101 }, failureOf({ errno: -2 }), { errno: '1' }, {}, null, 'text']
  t.deepEqual(errors.map(errnoOf).map(String), [
    '-101',
    '-2',
    ...Array.from({ length: 4 }, () => 'undefined'),
  ])
})
