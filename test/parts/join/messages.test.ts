// The options of `join` and `reconfigure`, and the advice and warnings of a replica, word for word.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { checkDiscover } from '../../../lib/app/join/discover-options.js'
import { warnOfFewEpochs } from '../../../lib/app/join/epoch-warning.js'
import { adviceFor } from '../../../lib/app/join/join-advice.js'
import { checkAttachOptions, checkJoinOptions } from '../../../lib/app/join/join-options.js'
import { LostQuorumWarning } from '../../../lib/app/join/lost-quorum-warning.js'
import { reconfigure } from '../../../lib/app/join/reconfigure.js'
import { ReplicaReports } from '../../../lib/app/join/replica-reports.js'
import { acceptSecretIn } from '../../../lib/app/join/secret.js'
import { StallWarnings } from '../../../lib/app/join/stall-warnings.js'
import { prepareInstance } from '../../../lib/app/join/start-instance.js'
import { lostQuorumOf } from '../../../lib/core/protocol/lost-quorum.js'
import { shellQuote } from '../../../lib/core/base/shell-quote.js'
import { codeOf, temporaryDirectory } from '../../support.js'
import { warningsOf } from '../recipes/fake-session.js'
import { VirtualClock } from '../session/virtual-clock.js'

const URL = 'tcp://127.0.0.1:1'
const LISTED = { id: 1, listen: URL, peers: { 1: URL } }
const FOUND = { discover: 'shop:1' }

test('each wrong option of join has a message that names it and what is expected', (t) => {
  const address = "must be an address, 'tcp://host:port' or 'unix:/path', not"
  const example = "must have an address such as 'shop.internal:2888', not"
  const digest = "option 'superDigest' must be 'user:hash', where the hash is a SHA-1 in base64"
  const rows: [object, string][] = [
    [{ dir: '' }, `option 'dir' must be a path, not ""`],
    [{ dir: '\0' }, `option 'dir' must be a path, not "\\u0000"`],
    [{ dir: 1 }, "option 'dir' must be a path, not 1"],
    ...['insecure', 'observer', 'resume', 'readWithoutLeader'].map((name): [object, string] => [
      { [name]: 1 },
      `option '${name}' must be a boolean, not 1`,
    ]),
    ...['advertise', 'name', 'zone', 'founders'].map((name): [object, string] => [
      { [name]: 1 },
      `option '${name}' is for instances, and needs 'discover'`,
    ]),
    ...['id', 'peers', 'observer'].map((name): [object, string] => [
      { ...FOUND, [name]: true },
      `option '${name}' does not go with 'discover': instances choose their ids and voters`,
    ]),
    [{ size: 100 }, "option 'size' must be an integer from 1 to 99, not 100"],
    [
      { electionTimeout: 999 },
      "option 'electionTimeout' must be a number of ms from 1000 to 60000, not 999",
    ],
    [
      { sessionTimeout: 0 },
      "option 'sessionTimeout' must be a number of ms from 1 to 9007199254740991, not 0",
    ],
    [
      { maxStateBytes: 65_535 },
      "option 'maxStateBytes' must be a number of bytes from 65536 to Infinity, not 65535",
    ],
    [
      { maxStateBytes: '99999' },
      `option 'maxStateBytes' must be a number of bytes from 65536 to Infinity, not "99999"`,
    ],
    [{ replace: '' }, `option 'replace' must be a name, not ""`],
    [{ replace: 1 }, "option 'replace' must be a name, not 1"],
    [{ superDigest: `a:${'b'.repeat(26)}=` }, digest],
    [{ superDigest: `a:a:${'b'.repeat(27)}=` }, digest],
    [{ superDigest: `a:${'b'.repeat(27)}=\n` }, digest],
    [{ secret: '' }, "option 'secret' must be a non-empty string or Uint8Array"],
    [{ acceptSecret: [1] }, "option 'acceptSecret' must be a non-empty string or Uint8Array"],
    [
      { acceptSecret: 'b secret of the test' },
      "option 'acceptSecret' is a second secret, but option 'secret' is missing",
    ],
    [{ secret: 'the secret of the test', acceptSecret: ' \n' }, "option 'acceptSecret' is empty"],
    [
      { ...LISTED, size: 1 },
      "option 'size' is for a shared directory; with 'peers', the number of peers is the size",
    ],
    [{ listen: URL }, "option 'id' must be an integer from 1 to 65535, not undefined"],
    [{ peers: {} }, "option 'id' must be an integer from 1 to 65535, not undefined"],
    [{ id: 1 }, "option 'peers' must map ids to addresses, not undefined"],
    [{ id: 1, peers: null }, "option 'peers' must map ids to addresses, not null"],
    [{ id: 1, peers: [URL] }, "option 'peers' must map ids to addresses, not an array"],
    [{ id: 1, peers: { 0: URL } }, "option 'peers[0]' must be an integer from 1 to 65535, not 0"],
    [{ id: 1, peers: { 1: ` ${URL}` } }, `option 'peers[1]' ${address} " ${URL}"`],
    [{ ...LISTED, listen: 'tcp://' }, `option 'listen' ${address} "tcp://"`],
    [
      { ...LISTED, id: 2 },
      "option 'peers' must contain this member's id 2, unless it is an observer",
    ],
    [
      { ...LISTED, observer: true },
      "option 'peers' lists voters, but this member (id 1) is an observer",
    ],
    [
      { ...LISTED, id: 2, observer: true, listen: 'tcp://[::]:1' },
      "option 'listen' of an observer must be an address at which voters can reach it, not tcp://[::]:1",
    ],
    [
      { discover: [] },
      "option 'discover' must be 'host:port', a list of such addresses, or a function that returns a list, not an array",
    ],
    ...['shop', 'shop:0', 'shop:65536', '1.2:3', 'b/c:1'].map((discover): [object, string] => [
      { discover },
      `option 'discover' ${example} "${discover}"`,
    ]),
    [
      { discover: 'a:1,b:2' },
      "option 'listen' must name the port of this instance, because 'discover' has no single port",
    ],
    [{ ...FOUND, listen: 5 }, `option 'listen' ${example} 5`],
    [
      { ...FOUND, advertise: '::' },
      `option 'advertise' must have an address that other instances can reach, not "::"`,
    ],
    [{ ...FOUND, size: 64 }, "option 'size' must be an integer from 1 to 63, not 64"],
    [{ ...FOUND, founders: 4 }, "option 'founders' must be an integer from 1 to 3, not 4"],
    [{ ...FOUND, name: 1 }, "option 'name' must be a text of at most 253 characters, not 1"],
    [
      { ...FOUND, zone: 'a\tb' },
      `option 'zone' must be a text of at most 100 characters, not "a\\tb"`,
    ],
  ]
  for (const [options, message] of rows)
    t.throws(() => checkJoinOptions({ dir: 'd', ...options }), { code: 'BAD_ARGUMENTS', message })
  t.throws(() => checkJoinOptions(null), { message: 'join needs an options object, not null' })
  t.throws(() => checkJoinOptions('d'), { message: 'join needs an options object, not "d"' })
  t.throws(() => checkAttachOptions({ dir: 'd' } as never), {
    message: "option 'dir' is for starting a replica, but 'port' attaches to one that is running",
  })
  t.throws(() => checkAttachOptions({ prot: 1 } as never), { message: "unknown option 'prot'" })
})

test('a flag of join is on only if it is true, and the session timeout follows the election timeout', (t) => {
  for (const value of [true, false, undefined]) {
    const flags = (is: boolean | undefined) => ({
      resume: is,
      readOnly: is,
      insecure: is,
    })
    const { readOnly, ...given } = flags(value)
    const checked = checkJoinOptions({
      dir: 'd',
      archive: 'a',
      observer: value,
      ...given,
      readWithoutLeader: readOnly,
    })
    t.like(checked, {
      ...flags(value === true),
      sessionTimeoutMs: 10_000,
      ensemble: { kind: 'shared', size: 1, observer: value === true },
    })
  }
  const limits = { maxStateBytes: 65_536, replace: 'r' }
  t.like(checkJoinOptions({ dir: 'd', electionTimeout: 5999.5, ...limits }), {
    ...limits,
    sessionTimeoutMs: 20_000,
    budget: { electionTimeoutMs: 6000 },
  })
})

test('each wrong option of reconfigure is refused before anything is sent', async (t) => {
  const address = "option 'add' needs 'tcp://host:port' or 'unix:/path' for member 2, not"
  const rows: [object | undefined, string][] = [
    [undefined, "reconfigure needs members to 'add' or to 'remove'"],
    [{ timeout: -1 }, "option 'timeout' must be a number of ms from 0 to 9007199254740991, not -1"],
    [{ size: 65 }, "option 'size' must be an integer from 1 to 64, not 65"],
    [{ size: 1, add: {} }, "reconfigure takes either 'size', or members to 'add' and to 'remove'"],
    [
      { size: 1, remove: [] },
      "reconfigure takes either 'size', or members to 'add' and to 'remove'",
    ],
    [{ add: null }, "option 'add' must map ids to addresses, not null"],
    [{ add: [] }, "option 'add' must map ids to addresses, not an array"],
    [{ add: 1 }, "option 'add' must map ids to addresses, not 1"],
    [{ add: { 0: URL } }, "option 'add' must be an integer from 1 to 65535, not 0"],
    [{ add: { 2: null } }, `${address} null`],
    ...['tcp://a', 'unix:a', ` ${URL}`, `${URL};2`].map((text): [object, string] => [
      { add: { 2: text } },
      `${address} "${text}"`,
    ]),
    ...['a', 'a b:1', '1;'].map((client): [object, string] => [
      { add: { 2: { address: URL, client } } },
      `option 'add' needs 'host:port' as the client address of member 2, not "${client}"`,
    ]),
    [
      { add: { 2: 'tcp://a:65536' } },
      "member 2 cannot be added: expected valid hosts and ports up to 65535, not 'tcp://a:65536'",
    ],
    [{ remove: 1 }, "option 'remove' must be an array of ids, not 1"],
    [{ remove: [1, 0] }, "option 'remove[1]' must be an integer from 1 to 65535, not 0"],
    [
      { add: { 2: URL }, remove: [2] },
      "member 2 is in both 'add' and 'remove': to change its address, only add it",
    ],
  ]
  for (const [options, message] of rows)
    await t.throwsAsync(reconfigure({} as never, 'd', new VirtualClock(), options), {
      code: 'BAD_ARGUMENTS',
      message,
    })
})

test('TLS replaces the secret of instances only if it is required and proves one host name', async (t) => {
  const outcome = (discover: string, allowPlain: boolean): Promise<unknown> =>
    prepareInstance(
      checkDiscover({ discover, advertise: '127.0.0.1' }),
      { secret: undefined, tls: { allowPlain } as never, insecure: false },
      undefined,
    )
  await t.notThrowsAsync(outcome('localhost:7', false))
  t.is(await codeOf(outcome('localhost:7', true)), 'INSECURE')
  await t.throwsAsync(outcome('127.0.0.1:7', false), {
    code: 'INSECURE',
    message:
      'instances accept each other from any address: give them the same `secret`, or `tls` with certificates for the host name in `discover`, or allow it with `insecure: true`',
  })
})

test('a variable for the second secret that has only blanks and quotes counts as unset', (t) => {
  t.deepEqual(
    [undefined, ` "'`, '"x"'].map((value) => acceptSecretIn({ VIVARIUM_ACCEPT_SECRET: value })),
    [undefined, undefined, '"x"'],
  )
})

test('a waiting join advises more processes only if no other database is in the directory', (t) => {
  const dir = temporaryDirectory(t)
  const advice = (status: object, ensemble: object = { kind: 'shared' }): string =>
    adviceFor(
      {
        id: 1,
        voters: [1, 2, 3],
        connected: [],
        established: false,
        role: 'looking',
        clusterId: '',
        waitingFor: 'all, if the ensemble is new',
        ...status,
      } as never,
      ensemble as never,
      dir,
      true,
    )
  const keep = (names: string): string =>
    `. The directory contains ${names}. Keep all its files: \`vivarium inspect --dir ${shellQuote(dir)}\` shows which of them have data`
  const start = (count: number): string =>
    `. Start ${count} more processes that join this directory. If you want fewer than 3, end them all and join another directory with \`size: 1\`, which needs only one process`
  t.is(advice({}), '')
  for (const name of ['1.db', '2.db-wal', 'x3.db']) writeFileSync(join(dir, name), '')
  t.deepEqual(
    [{}, { established: true }, { waitingFor: undefined }, { connected: [2, 3] }].map((status) =>
      advice(status),
    ),
    [start(2), '', keep('1.db'), keep('1.db')],
  )
  writeFileSync(join(dir, '2.db'), '')
  t.deepEqual([advice({}), advice({ connected: [2] })], [keep('1.db, 2.db'), start(1)])
  const [slow, lost] = ['replica 2 (no link)', 'replica 2 (its data is lost)']
  t.is(advice({ role: 'following', waitingFor: 'replica 2, the elected leader' }), '')
  writeFileSync(join(dir, '3.db'), '')
  t.deepEqual(
    [advice({ waitingFor: slow }), advice({ waitingFor: lost })],
    ['', keep('1.db, 2.db, 3.db')],
  )
  t.is(advice({}, { kind: 'listed', id: 1 }), '')
  t.regex(advice({ waitingFor: lost }, { kind: 'listed', id: 1 }), /archive.*vivarium restore/)
  t.is(
    advice({}, { kind: 'listed', id: 2 }),
    '. Another process of this directory is replica 2. This process joins when the other process ends, or earlier as an observer: ' +
      'over TCP this needs ports from 49152 on that the other members can reach',
  )
  t.is(advice({}, { kind: 'discover' }), '')
  t.regex(
    advice({ waitingFor: 'an answer from a' }, { kind: 'discover' }),
    /^\. A first start needs every listed address, .* end the old ones first: .* they may have the data$/,
  )
})

test('a stalled voter is reported once for each of its processes', (t) => {
  const warnings = new StallWarnings('/d')
  const report = (...voters: [number, number][]): string[] =>
    warningsOf(() =>
      warnings.onStalled(voters.map(([id, pid]) => ({ id, pid, reason: `${id}@${pid}` }))),
    )
  const text = (reasons: string): string[] => [
    `the replica in /d has no leader: ${reasons}. A process keeps its votes until it ends`,
  ]
  t.deepEqual(
    [
      report([1, 7], [2, 8]),
      report([1, 7], [2, 8]),
      report([1, 8], [2, 8]),
      report(),
      report([2, 8]),
    ],
    [text('1@7; 2@8'), [], text('1@8'), [], text('2@8')],
  )
  t.deepEqual(
    warningsOf(() => warnings.onSilence()),
    [
      'the thread of the replica in /d does not answer: its disk may hang. Writes of this process wait',
    ],
  )
})

test('a lost quorum is reported after 5 s, and again when its advice changes or it recurs', (t) => {
  const warning = new LostQuorumWarning('/d')
  const [final, open] = [lostQuorumOf([1, 2, 3], [1, 2], []), lostQuorumOf([1, 2, 3], [1, 2], [3])]
  const rows: [number, object, string?][] = [
    [0, { waitingFor: open }],
    [4999, { waitingFor: open }],
    [5000, { waitingFor: open, isSettled: false }],
    [5000, { waitingFor: open }, open],
    [5001, { waitingFor: open }],
    [5002, { waitingFor: final }, final],
    [6000, { established: true }],
    [7000, { waitingFor: final }],
    [12_000, { waitingFor: final }, final],
  ]
  for (const [now, status, reason] of rows)
    t.deepEqual(
      warningsOf(() => warning.onStatus(now, status as never)),
      reason === undefined ? [] : [`the replica in /d has lost its quorum: it waits for ${reason}`],
    )
})

test('few epochs cause a warning, much later for a single voter, and again at half as many', (t) => {
  const warned = (left: number, more: object = {}): string =>
    warningsOf(() =>
      warnOfFewEpochs('/e', { epoch: 2 ** 21 - 1 - left, voters: [1], ...more }),
    ).join()
  const text = (left: number, uses: string): string =>
    `the ensemble of the replica in /e is running out of epochs (${left} left), and stops when it needs more. ${uses} ` +
    'To get all epochs back, move the data into a new ensemble with `vivarium export` and `vivarium import`. Fencing tokens then begin again with small numbers'
  const elections =
    'Each election uses one, so find out why its members restart often. With a single voter, a restart uses none.'
  const writes =
    'It uses one for every 4 billion writes. If each start uses one too, the addition of a second voter was interrupted: add that voter, and remove it again.'
  const two = { voters: [1, 2] }
  t.deepEqual(
    [warned(200_000, two), warned(199_999, two), warned(150_000, two)],
    ['', text(199_999, elections), ''],
  )
  t.is(warned(90_000, { isSettled: true }), text(90_000, elections))
  t.is(warned(40_000, { base: 0 }), text(40_000, writes))
  t.is(warned(20_000, { base: (2 ** 21 - 20_001) * 2 ** 32 }), '')
  t.deepEqual([warned(1000), warned(999)], ['', text(999, writes)])
})

test('the events leader and quorum fire once for each change, and when the replica fails', (t) => {
  const reports = new ReplicaReports()
  const events: unknown[] = []
  reports.on('leader', (leader, epoch) => events.push([leader, epoch]))
  reports.on('quorum', (has) => events.push(has))
  reports.onFailure()
  for (const [leader, epoch] of [
    [undefined, 0],
    [undefined, 1],
    [2, 1],
    [2, 1],
    [2, 2],
  ])
    reports.onStatus({ leader, epoch, established: leader !== undefined, peers: [] } as never)
  reports.onFailure()
  t.deepEqual(events, [[2, 1], true, [2, 2], [undefined, 2], false])
})
