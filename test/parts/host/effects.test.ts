/** How a host executes effects, fails and explains a wait. The test plays the replica. */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { VirtualTime, noting } from '../thread/virtual-time.js'
import type { Input } from '../../../lib/core/replica/input.js'
import { Replica } from '../../../lib/core/replica/replica.js'
import type { HostOptions } from '../../../lib/shell/host/host-options.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { replace } from '../../fake-process.js'
import { memberOf } from '../transport/support.js'
import { Scene, VIEW } from './scene.js'

const test = ava.serial
const WRITE = { kind: 'persist', ticket: 1, writes: [] }
const IDENTITY = { kind: 'identity', clusterId: 'c1', empty: false }
const statusOf = (established: boolean) => ({ kind: 'status', status: { established } })

/** The host of voter 1 of three. `calls` has the inputs of its replica, and its other calls. */
async function begin(t: ExecutionContext, changes: Partial<HostOptions> = {}) {
  const time = new VirtualTime(t)
  const calls: string[] = []
  const due: object[] = []
  replace(t, Replica.prototype, 'accept', (_: unknown, input: Input) => {
    calls.push(input.kind === 'processGone' ? Object.values(input).join(' ') : input.kind)
    return input.kind === 'close' ? [WRITE] : []
  })
  replace(t, Replica.prototype, 'finish', () => {
    if (due[0] instanceof Error) throw due.shift()
    return due.splice(0)
  })
  const callbacks = ['failed', 'releaseSlot', 'warn'].map((name) => [name, noting(calls, name)])
  const scene = new Scene([1, 2, 3], 10, { ...Object.fromEntries(callbacks), ...changes })
  const { host, transport, storage } = scene
  Object.assign(storage, { write: noting(calls, 'write') })
  Object.assign(transport, {
    setPeers: (peers: Map<number, string[]>) => calls.push(`dial ${[...peers].join(' ')}`),
    listenAgain: noting(calls, 'listen'),
  })
  t.teardown(() => host.close())
  await host.start()
  host.attachView(VIEW)
  /** Lets the replica emit the effects, or throw. Returns the calls since the last time. */
  const run = async (...effects: object[]): Promise<string[]> => {
    due.push(...effects)
    host.onView(VIEW, [{ kind: 'sync', round: 1 }])
    await time.advance()
    return calls.splice(0).filter((call) => call !== 'view')
  }
  t.deepEqual(await run(), ['viewAttached', 'start'])
  return Object.assign(scene, { time, calls, run })
}

test('an abort stores the last writes, and reports the failure before it unlocks', async (t) => {
  const { host, inputs, run } = await begin(t, { beforeFailure: (reason) => `${reason}!` })
  for (const reason of ['torn', 'again']) host.abort('DAMAGED', reason)
  host.reopenDisk('late')
  t.deepEqual(await run(), ['close', 'write ', 'failed DAMAGED torn!', 'releaseSlot false'])
  t.deepEqual(inputs, [{ kind: 'failed', reason: 'torn!', code: 'DAMAGED' }])
})

test('an exit releases the slot, also if the last writes fail', async (t) => {
  const { host, storage, run } = await begin(t)
  Object.assign(storage, { write: () => JSON.parse('') })
  host.release()
  t.deepEqual(await run(), ['close', 'releaseSlot true'])
})

test('a failure keeps only the code of the replica or of its storage', async (t) => {
  for (const [failure, code] of [
    [{ kind: 'failed', reason: 'why' }, 'REPLICA_FAILED'],
    [{ kind: 'failed', reason: 'why', code: 'MEMBER_REMOVED' }, 'MEMBER_REMOVED'],
    [Object.assign(new Error('why'), { code: 'EIO' }), 'REPLICA_FAILED'],
    [new StorageError('DAMAGED', 'why'), 'DAMAGED'],
  ] as const) {
    const { run } = await begin(t)
    const effects = failure instanceof Error ? [failure] : [WRITE, failure]
    t.deepEqual(await run(...effects), [`failed ${code} why`, 'releaseSlot false'])
  }
})

test('a host loads its disk again on request, and links nobody until a retry', async (t) => {
  const { host, time, inputs, accept, run } = await begin(t)
  t.deepEqual(await run({ kind: 'reload', reason: 'diverged' }), ['start'])
  for (const reason of ['deleted', 'deleted again']) host.reopenDisk(reason)
  t.deepEqual(await run(), ['diskFailed', 'diskFailed', 'start'])
  t.deepEqual(await run(new StorageError('STORAGE', 'full')), ['diskFailed'])
  t.deepEqual(inputs, [{ kind: 'retry', attempt: 1, delayMs: 100, reason: 'full' }])
  host.reopenDisk('meanwhile')
  t.deepEqual([await run(), accept!(memberOf(2))], [[], 'its disk is not loaded'])
  await time.advance(100)
  t.deepEqual([await run(), accept!(memberOf(2))], [['start'], undefined])
})

test('a host warns of a slow disk with the time of a write', async (t) => {
  const { time, storage, run } = await begin(t)
  Object.assign(storage, { write: () => time.block(450.25) })
  t.deepEqual(await run(WRITE), ['persisted', 'diskSlow'])
  t.is((await run(WRITE))[0], 'warn the disk of replica 1 is slow: a write took 450 ms')
})

test('a host reports the death of a process only while it watches that', async (t) => {
  const { time, run } = await begin(t, { hasDied: async (replica) => replica !== 4 })
  const watch = (replica: number) => ({ kind: 'watchProcess', replica, incarnationKey: 7 })
  await run(...[2, 3, 4].map(watch), { kind: 'unwatchProcess', replica: 3 })
  await time.advance(1)
  t.deepEqual(await run(), ['processGone 2 7'])
})

test('a host listens again, and dials new addresses unless it has stopped', async (t) => {
  const { host, calls } = await begin(t)
  const peers = new Map([[2, 'unix:b']])
  await host.listenAgain('unix:a')
  await host.listenAgain('unix:a', peers)
  t.deepEqual(calls.splice(0), ['listen unix:a', 'listen unix:a', 'dial 2,unix:b'])
  await Promise.all([host.listenAgain('unix:a', peers), host.close()])
  t.false(calls.includes('dial 2,unix:b'))
})

test('a member advertises new voters, and asks for newer ones only without a leader', async (t) => {
  const voters = (...names: string[]) => names.map((name, at) => ({ id: at + 1, address: name }))
  const changes = { place: { address: 'unix:a' }, newerVoters: () => voters('unix:a', 'unix:c') }
  const { time, transport, identity, run } = await begin(t, changes)
  transport.up(memberOf(2, { voterAddresses: [[2, 'unix:d']] }), 1)
  await run()
  t.deepEqual(await run({ kind: 'voters', voters: voters('unix:b') }), ['dial 1,unix:b'])
  t.deepEqual(identity!().voterAddresses, [[1, 'unix:b']])
  t.deepEqual(await run(statusOf(true)), [])
  t.deepEqual(await run(statusOf(false)), [
    'dial 1,unix:a 2,unix:c',
    'dial 1,unix:a 2,unix:c,unix:d',
  ])
  t.regex(time.warnings.join(), /^member 1 runs at unix:a, but .* has unix:b .* own address$/)
})

test('a new cluster closes the links to other clusters, and a new database all', async (t) => {
  const { transport, identity, run } = await begin(t)
  for (const id of [2, 3]) transport.up(memberOf(id, { clusterId: `c${id - 1}` }), id)
  await run({ ...IDENTITY, databaseId: identity!().databaseId })
  t.deepEqual(transport.closed.splice(0), ['it belongs to cluster c2, this member to cluster c1'])
  await run({ ...IDENTITY, databaseId: 'new' })
  t.deepEqual(transport.closed, ['the database has a new id', 'the database has a new id'])
})

test('the status of a waiting replica names the likeliest cause first', async (t) => {
  const { host, transport, inputs, run } = await begin(t, { hasDatabase: (id) => id === 1 })
  const shown = async (changes: object = {}) => {
    const waiting = { id: 1, role: 'looking', voters: [1, 2, 3], connected: [], lastLogged: 5 }
    const status = { ...waiting, waitingFor: 'a leader', ...changes }
    await run({ kind: 'view', view: VIEW, input: { kind: 'status', status } })
    const input = inputs.at(-1)
    return input?.kind === 'status' ? input.status : undefined
  }
  await host.listenAgain('unix:a', new Map([[2, 'unix:b']]))
  transport.events!.refused('BAD_PROOF', 'a wrong secret')
  t.regex(
    (await shown())!.waitingFor!,
    /^a leader; it dials replica 2 at unix:b \(.*\); refused: a wrong secret\W+\w/,
  )
  transport.events!.refused('ID_IN_USE', 'id 1 is in use')
  const stalled = [2, 3].map((id) => ({ id, reason: `${id} is stopped` }))
  Object.assign(host, { stalled })
  t.like(await shown(), {
    waitingFor: 'a leader; id 1 is in use; refused: a wrong secret; 2 is stopped; 3 is stopped',
    stalled,
  })
  const serving = { waitingFor: undefined, stalled: undefined }
  t.like(await shown({ waitingFor: undefined }), serving)
})
