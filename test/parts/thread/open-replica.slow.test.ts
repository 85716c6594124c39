/** Which slot a replica opens, and what it leaves in the directory if it cannot. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { noting } from './virtual-time.js'
import { Directory } from './replicas.js'
import {
  heldSlotsOf,
  isShared,
  ensureEnsembleFile,
  recordSize,
} from '../../../lib/shell/directory/ensemble-file.js'
import { isInstance } from '../../../lib/shell/directory/instance-file.js'
import { querySocketNameOf } from '../../../lib/shell/directory/query-message.js'
import { LISTED_IDS } from '../../../lib/shell/directory/slots.js'
import { MIXED } from '../../../lib/shell/storage/file-match.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { openReplica } from '../../../lib/shell/thread/open-replica.js'
import { WarmReplica } from '../../../lib/shell/thread/warm-replica.js'
import { TransportError } from '../../../lib/shell/transport/transport-error.js'
import { errorWith, replace } from '../../fake-process.js'
import { eventually } from '../../support.js'

const test = ava.serial
const HOSTED = { hosted: { id: 1, adopter: 2 } }
const idle = (): void => {}

function scene(t: ExecutionContext, onStart?: () => void) {
  const place = new Directory(t)
  place.onStart = onStart
  const warnings: string[] = []
  const events = { toView: idle, status: idle, failed: idle, warn: warnings.push.bind(warnings) }
  const open = async (...given: Parameters<Directory['options']>) => {
    const opened = await openReplica(place.options(...given), events)
    const close = () => opened.host.close().then(() => opened.slots.close())
    t.teardown(close)
    return { ...opened, close }
  }
  /** Opens and closes a replica. Returns its id, or else the code of the error. */
  const outcome = (...given: Parameters<typeof open>) =>
    open(...given).then(
      ({ id, close }) => close().then(() => id),
      (error: StorageError) => error.code as string,
    )
  const hold = (id: number): void => {
    const lock = new SlotLock(join(place.dir, `${id}.lock`))
    lock.acquire()
    t.teardown(() => lock.release())
  }
  return { dir: place.dir, place, warnings, open, outcome, hold }
}

/** Changes what each database seems to contain. */
function recovering(t: ExecutionContext, changes: () => object): void {
  const open = Reflect.get(SqliteStorage.prototype, 'open')
  replace(t, SqliteStorage.prototype, 'open', function (this: SqliteStorage) {
    return { ...open.call(this), ...changes() }
  })
}

test('all slots are tried, by an observer from the top, before NO_SLOT is thrown', async (t) => {
  const { dir, open } = scene(t)
  const tried: number[] = []
  replace(t, SlotLock.prototype, 'acquire', function (this: SlotLock) {
    tried.push(Number.parseInt(this.name))
    throw new StorageError('SLOT_TAKEN', 'held')
  })
  const ids = Array.from({ length: 255 }, (_, index) => index + 1)
  const message = `all 255 slots of ${dir} are held by living processes`
  for (const [observer, isVisitor] of [[false], [true], [false, true]]) {
    const opening = open('shared', { size: 3, observer }, { isVisitor })
    await t.throwsAsync(opening, { name: 'NoSlotError', code: 'NO_SLOT', message })
    t.deepEqual(tried.splice(0), observer || isVisitor ? ids.slice(3).toReversed() : ids)
  }
})

test('a probed lock and the address of an exiting process are tried again for 2 s', async (t) => {
  const probed = new StorageError('SLOT_TAKEN', 'locked', errorWith('SQLITE_BUSY'))
  const inUse = new TransportError('ADDRESS_IN_USE', 'in use')
  let [nowMs, errors] = [0, [] as Error[]]
  replace(t, performance, 'now', () => nowMs)
  const { outcome, hold } = scene(t, () => {
    nowMs += 1000
    if (errors.length > 0) throw errors.shift()
  })
  for (const [kind, thrown, expected] of [
    ['shared', [probed, probed], 1],
    ['shared', [probed, probed, probed], 2],
    ['shared', [inUse], 2],
    ['shared', [new TransportError('LISTEN_FAILED', 'no')], 'LISTEN_FAILED'],
    ['shared', [errorWith('SLOT_TAKEN')], 'SLOT_TAKEN'],
    ['listed', [inUse, inUse], 1],
    ['listed', [inUse, inUse, inUse], 'ADDRESS_IN_USE'],
  ] as const) {
    errors = [...thrown]
    t.is(await outcome(kind), expected, `${kind} after ${thrown.join()}`)
  }
  hold(1)
  t.is(await outcome('listed'), 1 + LISTED_IDS)
})

test('a shared directory refuses a database whose voters could elect another leader', async (t) => {
  const { dir, open, outcome } = scene(t, idle)
  let found = {}
  recovering(t, () => found)
  const registered = (...voterIds: number[]) => ({ meta: { registry: { voterIds } } })
  const logged = (...lists: number[][]) => ({
    entries: [
      ...lists.map((voterIds) => ({ registration: { voterIds } })),
      { registration: {} },
      {},
    ],
  })
  for (const [contents, observer, expected] of [
    [{ voterIds: undefined }, false, 1],
    [{ voterIds: [1, 2] }, false, 'FOREIGN_REPLICA'],
    [{ voterIds: [1, 2] }, true, 255],
    [{ voterIds: [2, 3] }, true, 'FOREIGN_REPLICA'],
    [registered(1, 2), false, 1],
    [registered(2, 3), false, 'FOREIGN_REPLICA'],
    [logged([2], [1, 2]), false, 1],
    [logged([1, 2], [2]), false, 'FOREIGN_REPLICA'],
  ] as const) {
    ensureEnsembleFile(dir, 3)
    found = contents
    t.is(await outcome('shared', { size: 3, observer }), expected, JSON.stringify(contents))
  }
  found = { voterIds: [1, 2] }
  await t.throwsAsync(open('shared', { size: 3 }), {
    message: `${dir}/1.db belongs to another ensemble: expected voters 1, 2, 3, found 1, 2. It was not changed. Check the options \`dir\` and \`size\`: \`vivarium inspect\` shows the voters of each database`,
  })
  recordSize(dir, 5, 1)
  t.is(await outcome('shared', { size: 5 }), 1)
})

test('a shared directory becomes an instance only if that starts', async (t) => {
  const { dir, place, outcome } = scene(t, () => {
    throw errorWith('EIO')
  })
  const after = async (kind: 'shared' | 'instance') => [
    await outcome(kind),
    isShared(dir),
    isInstance(dir),
  ]
  t.deepEqual(await after('shared'), ['EIO', true, false])
  t.deepEqual(await after('instance'), ['EIO', true, false])
  const { onStart } = place
  place.onStart = idle
  t.deepEqual(await after('instance'), [1, false, true])
  place.onStart = onStart
  t.deepEqual(await after('instance'), ['EIO', false, true])
})

for (const [title, heldId, staysShared] of [
  ['a listed member with a leader ends the sharing of its directory', 1 + LISTED_IDS, false],
  ['a directory stays shared while a process holds the slot of another member', 2, true],
] as const) {
  test(title, async (t) => {
    const { dir, open, hold } = scene(t)
    ensureEnsembleFile(dir, 1)
    hold(heldId)
    const { host } = await open('listed')
    t.true(isShared(dir))
    await eventually('it leads', () => host.status?.established === true)
    t.is(isShared(dir), staysShared)
  })
}

test('a member warns of a missing database, and of mixed files', async (t) => {
  const { dir, warnings, outcome } = scene(t, idle)
  const peers = [1, 2, 3].map((id) => [id, `unix:${dir}/${id}.sock`])
  writeFileSync(join(dir, '1.db.witness'), '')
  let damage = 'another damage'
  recovering(t, () => ({ damage }))
  await outcome('listed', { peers })
  damage = `a ${MIXED}`
  await outcome('listed', { peers })
  t.deepEqual(warnings, [
    `${dir} has 1.db.witness, but this member's database is missing. This member waits for the data of the others, and founds no ensemble. Only if no member has data, end all, move their directories aside, and restore a backup or start empty`,
    `${dir}/1.db had mixed files (${damage}). It is kept unchanged as ${dir}/1.db.damaged, and a leader must refill this replica. If no leader appears, see "Files of different moments" in docs/running/faults.md`,
  ])
})

test('a warm start without a tree leaves the slot free, and a taken slot throws', async (t) => {
  const { dir, place, hold } = scene(t)
  const open = () =>
    new WarmReplica().open(place.options('shared', {}, HOSTED), () => undefined, {} as never, {
      voters: idle,
      failed: idle,
    })
  t.deepEqual([await open(), heldSlotsOf(dir)], [false, []])
  hold(1)
  await t.throwsAsync(open(), { code: 'SLOT_TAKEN' })
})

for (const ending of ['close', 'release', 'failure'] as const) {
  test(`a warm replica frees its slot and its socket for queries at its ${ending}`, async (t) => {
    const { dir, place, open } = scene(t)
    const [voter, { host }] = [await open('shared'), await open('shared')]
    await eventually('the observer has all txns', () => {
      const isSame = host.state?.lastZxid === voter.host.status?.lastLogged
      return isSame && host.state?.members.size === 2
    })
    await voter.close()
    const calls: string[] = []
    const events = { voters: noting(calls, 'voters'), failed: noting(calls, 'failed') }
    const warm = new WarmReplica()
    t.teardown(() => warm.close())
    const options = place.options('shared', {}, HOSTED)
    t.true(await warm.open(options, () => host.sharedTree, {} as never, events))
    const answers = () => existsSync(join(dir, querySocketNameOf(1)))
    await eventually('it reports its voters', () => calls.includes('voters 1') && answers())
    await warm.leave()
    if (ending === 'failure') place.hosts.at(-1)!.abort('DAMAGED', 'torn')
    else await warm[ending]()
    t.deepEqual([heldSlotsOf(dir), calls.includes('failed torn')], [[2], ending === 'failure'])
    await t.notThrowsAsync(eventually('the socket is gone', () => !answers()))
  })
}
