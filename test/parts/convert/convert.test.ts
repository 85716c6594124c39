// The files of Apache ZooKeeper in rare states: fuzzy, cut, damaged, incomplete, and beyond the
// limits.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { convert } from '../../../lib/app/convert/convert.js'
import type { Converted } from '../../../lib/app/convert/convert.js'
import { decodeTxn } from '../../../lib/app/convert/logged-txn.js'
import { parseSnapshot } from '../../../lib/app/convert/snapshot-file.js'
import { CONTAINER_OWNER, TTL_OWNER } from '../../../lib/app/convert/zookeeper-tree.js'
import type { LoggedTxn } from '../../../lib/app/convert/zookeeper-tree.js'
import { join as joinEnsemble } from '../../../lib/index.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { restore } from '../../../lib/app/tools/backup.js'
import { readBackup } from '../../../lib/shell/storage/backup-file.js'
import type { ZnodeRecord } from '../../../lib/core/tree/record.js'
import { jsonOf, vivarium } from '../cli/support.js'
import { temporaryDirectory } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import {
  SESSION,
  bytesOf,
  creation,
  emptyTree,
  encodeTxn,
  logOf,
  sealed,
  snapshotOf,
  txnOf,
} from './files.js'
import { History } from './history.js'

type Files = Readonly<Record<string, Buffer>>

const TXNS = [1, 2, 3, 4].map((zxid) => txnOf(zxid, creation(`/n${zxid}`, { parentCreated: zxid })))
const EMPTY = snapshotAfter([])

function snapshotAfter(txns: readonly LoggedTxn[]): Buffer {
  const tree = emptyTree()
  for (const txn of txns) tree.replay(txn)
  return snapshotOf(tree.znodes)
}

function directoryWith(t: ExecutionContext, files: Files): string {
  const dir = temporaryDirectory(t)
  mkdirSync(join(dir, 'version-2'))
  for (const [name, bytes] of Object.entries(files))
    writeFileSync(join(dir, 'version-2', name), bytes)
  return dir
}

interface Result extends Converted {
  readonly notes: string
  readonly records: ReadonlyMap<string, ZnodeRecord>
}

function converted(t: ExecutionContext, files: Files): Result {
  const dir = directoryWith(t, files)
  const notes: string[] = []
  const made = convert({ dir }, join(dir, 'backup'), (note) => notes.push(note))
  const nodes = [...readBackup(made.path)].flatMap(({ part }) =>
    'nodes' in part ? part.nodes : [],
  )
  return {
    ...made,
    notes: notes.join('\n'),
    records: new Map(nodes.map((each) => [each.path, each])),
  }
}

function checkRefused(t: ExecutionContext, files: Files, code: string, message: RegExp): void {
  const dir = directoryWith(t, files)
  t.throws(() => convert({ dir }, join(dir, 'backup'), () => undefined), { code, message })
  t.false(existsSync(join(dir, 'backup')))
}

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt8(copy.readUInt8(at) ^ 1, at)
  return copy
}

test('a snapshot that was written during txns gives the exact tree together with the log', (t) => {
  for (let seed = 1; seed <= (IS_THOROUGH ? 5000 : 150); seed++) {
    const history = new History(new Random(seed))
    history.write(40)
    const { tree } = parseSnapshot(history.fuzzySnapshot())
    for (const txn of history.txns.slice(40)) tree.replay(decodeTxn(encodeTxn(txn)))
    const [found, expected] = [tree, history.tree].map(({ znodes }) => Object.fromEntries(znodes))
    t.deepEqual(found, expected, `seed ${seed}`)
  }
})

test('kinds are kept, and ephemerals of sessions with 64-bit ids are left out', (t) => {
  const owners = [
    CONTAINER_OWNER,
    TTL_OWNER + 5000n,
    CONTAINER_OWNER + 7000n,
    SESSION,
    7,
    -(2n ** 60n),
  ]
  const txns = owners.map((owner, at) => {
    return txnOf(at + 1, creation(`/n${at}`, { owner, parentCreated: at + 1 }))
  })
  const log = logOf([txnOf(7)])
  const { records, ephemerals } = converted(t, { 'snapshot.6': snapshotAfter(txns), 'log.7': log })
  t.deepEqual(
    owners.map((_, at) => records.get(`/n${at}`)?.retention),
    [-1, 5000, 7000, undefined, undefined, undefined],
  )
  t.is(ephemerals, 3)
  t.like(records.get('/'), { created: 6, pzxid: 7 })
})

test('an ephemeral is left out if only the log knows its session', (t) => {
  const snapshot = snapshotOf(emptyTree().znodes, undefined, [])
  const log = logOf([txnOf(1, creation('/e', { owner: SESSION }))])
  const { ephemerals, records } = converted(t, { 'snapshot.0': snapshot, 'log.1': log })
  t.deepEqual([ephemerals, records.has('/e')], [1, false])
})

test('a session’s end deletes its ephemerals also if the txn does not list them, as in 3.5', (t) => {
  for (const digest of [undefined, 1]) {
    const end = { ...txnOf(2, { kind: 'closeSession', session: SESSION, paths: [] }), digest }
    const log = logOf([txnOf(1, creation('/e', { owner: SESSION })), end, txnOf(3)])
    const { ephemerals, records } = converted(t, { 'snapshot.0': EMPTY, 'log.1': log })
    t.deepEqual([ephemerals, records.get('/')?.pzxid], [0, 2])
  }
})

test('a log that was cut at any byte of its last txn gives the state before that txn', (t) => {
  const [log, shorter] = [logOf(TXNS), logOf(TXNS.slice(0, 3))]
  for (let end = shorter.length + 8; end < log.length; end += 5) {
    const cut = Buffer.concat([log.subarray(0, end), Buffer.alloc(end % 2 === 0 ? 70_000 : 0)])
    const { zxid, notes } = converted(t, { 'snapshot.0': EMPTY, 'log.1': cut })
    t.is(zxid, 3)
    t.regex(notes, /log\.1 ends with an incomplete txn/)
  }
  t.is(converted(t, { 'snapshot.0': EMPTY, 'log.1': log, 'log.5': Buffer.of() }).zxid, 4)
})

test('a wrong byte in a log is not taken for its end', (t) => {
  const log = Buffer.concat([logOf(TXNS), Buffer.alloc(100_000)])
  const second = logOf(TXNS.slice(0, 1)).length
  // In the checksum, the length, the txn, and the end mark of the txn before.
  for (const at of [second + 7, second + 9, second + 30, second - 1]) {
    checkRefused(
      t,
      { 'snapshot.0': EMPTY, 'log.1': flipped(log, at) },
      'DAMAGED',
      /log\.1 is damaged.* at byte/,
    )
  }
})

test('a damaged snapshot is replaced by an older one only if the logs reach as far', (t) => {
  const files = { 'snapshot.0': EMPTY, 'snapshot.3': flipped(snapshotAfter(TXNS.slice(0, 3)), 200) }
  const { znodes, notes } = converted(t, { ...files, 'log.1': logOf(TXNS) })
  t.is(znodes, 8)
  t.regex(notes, /snapshot\.3 is damaged: .*an older snapshot is tried/)
  checkRefused(
    t,
    { ...files, 'log.1': logOf(TXNS.slice(0, 2)) },
    'DAMAGED',
    /end at 0x2, .* up to 0x3/,
  )
})

test('missing logs are noticed', (t) => {
  const [first, last] = [logOf(TXNS.slice(0, 1)), logOf(TXNS.slice(3))]
  checkRefused(t, { 'snapshot.0': EMPTY }, 'STORAGE', /no log of ZooKeeper.*--log-dir/)
  checkRefused(t, { 'log.1': first }, 'STORAGE', /no snapshot of ZooKeeper/)
  checkRefused(
    t,
    { 'snapshot.0': EMPTY, 'log.4': last },
    'DAMAGED',
    /0x4, but the one before it is 0x0/,
  )
  checkRefused(
    t,
    { 'snapshot.0': EMPTY, 'log.1': first, 'log.4': last },
    'DAMAGED',
    /before it is 0x1/,
  )
  checkRefused(t, { 'snapshot.1': snapshotAfter(TXNS), 'log.1': first }, 'DAMAGED', /up to 0x4/)
  // 3.9 stores the last zxid of a snapshot.
  const newer = sealed(Buffer.concat([EMPTY, bytesOf((to) => to.long(2))]))
  checkRefused(t, { 'snapshot.0': newer, 'log.1': first }, 'DAMAGED', /up to 0x2/)
  // Only the digest shows that the end of an epoch is missing.
  const next = logOf([{ ...txnOf(makeZxid(1, 1)), digest: 5 }])
  const made = converted(t, { 'snapshot.0': EMPTY, 'log.1': first, 'log.100000001': next })
  t.is(made.zooKeeperDigest, 'different')
  t.regex(made.notes, /do not match ZooKeeper’s digest/)
})

test('the command exits with 1 if the digest shows that txns are missing', async (t) => {
  const next = logOf([{ ...txnOf(makeZxid(1, 1)), digest: 5 }])
  const dir = directoryWith(t, { 'snapshot.0': EMPTY, 'log.100000001': next })
  const { code, stderr } = await vivarium(['convert', dir, join(dir, 'backup')])
  t.regex(stderr, /do not match ZooKeeper’s digest/)
  t.is(code, 1)
  t.true(existsSync(join(dir, 'backup')), 'the backup can be compared with those of other servers')
})

test('znodes beyond a limit are named, and ACLs of unknown schemes are kept with a note', (t) => {
  const entry = { perms: 1, scheme: 'custom', id: 'x' }
  const changes = [
    creation('/data', { data: Buffer.alloc(2 ** 22 + 1), parentCreated: 9 }),
    creation('/acl', { acl: Array.from({ length: 129 }, () => entry) }),
    creation(`/${'p'.repeat(5000)}`),
  ]
  const message =
    /\/data: its data has 4194305 bytes.*\/acl: its ACL has 129 entries.*\/p{199}…: a path must not/
  checkRefused(
    t,
    { 'snapshot.0': EMPTY, 'log.1': logOf([txnOf(1, ...changes)]) },
    'STORAGE',
    message,
  )
  const late = { 'snapshot.10000000000000': EMPTY, 'log.1': logOf([]) }
  checkRefused(t, late, 'STORAGE', /its epoch must be below 1048576/)
  const log = logOf([txnOf(1, creation('/a', { acl: [entry] }))])
  const { records, notes } = converted(t, { 'snapshot.0': EMPTY, 'log.1': log })
  t.deepEqual(records.get('/a')?.acl, [entry])
  t.regex(notes, /match no client: \/a has the scheme custom/)
})

test('the files of an ensemble give its voters, and its zxids go on growing', async (t) => {
  const servers = ['server.4=a:1:2:participant;0.0.0.0:2181', 'server.7=b:1:2:participant']
  const data = Buffer.from([...servers, 'server.9=c:1:2:observer;2181', 'version=0'].join('\n'))
  const config = txnOf(5, { kind: 'setData', path: '/zookeeper/config', data, version: -1 })
  const snapshot = gzipSync(snapshotAfter([...TXNS, config]))
  const dir = directoryWith(t, { 'snapshot.700000000.gz': snapshot })
  const [logDir, file] = [directoryWith(t, { 'log.1': logOf(TXNS) }), join(dir, 'backup')]
  const made = await vivarium(['convert', dir, file, '--log-dir', logDir, '--json'])
  t.like(jsonOf(made.stdout)[0], { voterIds: [4, 7], zxid: makeZxid(7, 0), txns: 0 }, made.stderr)
  t.regex((await vivarium(['convert', dir, file, '--without-logs'])).stdout, /^znodes +8$/m)
  t.deepEqual(readFileSync(join(dir, 'version-2/snapshot.700000000.gz')), snapshot)

  const fresh = temporaryDirectory(t)
  await restore(file, fresh, { afterToken: 'none', voterIds: [1] })
  const zk = await joinEnsemble({ dir: fresh })
  t.teardown(() => zk.close({ timeout: 0 }))
  const { path, stat } = await zk.create('/n', '', { sequential: true, stat: true })
  t.is(path, '/n0000000004')
  t.true(stat.czxid > makeZxid(7, 0))
  t.like(zk.existsSync('/zookeeper/config'), { dataLength: 0, mtime: 0 })
})
