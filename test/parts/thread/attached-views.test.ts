/**
 * Views in other threads of the application, when the replica fails or the thread ends suddenly.
 */
import { EventEmitter, once } from 'node:events'
import { MessageChannel } from 'node:worker_threads'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { GREETING, makeAttachPort } from '../../../lib/shell/thread/attach-port.js'
import { AttachedViews } from '../../../lib/shell/thread/attached-views.js'
import { Host } from '../../../lib/shell/host/host.js'
import { FLAGS, makeBatchCounter } from '../../../lib/shell/thread/thread-options.js'
import { join } from '../../../lib/index.js'
import type { Session, ZooKeeperError } from '../../../lib/index.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { MemoryDisk, MemoryStorage } from '../storage/memory-storage.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { DEFAULT_TIMING } from '../../../lib/core/zab/options.js'

class BreakableStorage extends MemoryStorage {
  isBroken = false

  override write(writes: readonly Write[]): void {
    if (this.isBroken) throw new StorageError('STORAGE', 'EIO: an fsync failed')
    super.write(writes)
  }
}

interface Scene {
  readonly attached: AttachedViews
  readonly storage: BreakableStorage
  readonly session: Session
  /** Resolves with the session's final state. */
  readonly ended: Promise<{ state: string; error: ZooKeeperError | undefined }>
}

/** The objects of the replica's thread, and a session that was opened through a port. */
async function scene(t: ExecutionContext): Promise<Scene> {
  const random = new Random(1)
  const identity = { replicaId: 1, voterIds: [1] }
  const storage = new BreakableStorage(new MemoryDisk(), identity, () => random.uint32())
  const gone = new Int32Array(new SharedArrayBuffer(FLAGS * Int32Array.BYTES_PER_ELEMENT))
  const host: Host = new Host({
    replica: {
      id: 1,
      voterIds: [1],
      process: undefined,
      timing: DEFAULT_TIMING,
      bounds: DEFAULT_BOUNDS,
    },
    place: { address: undefined },
    status: () => undefined,
    random,
    storage: () => storage,
    releaseSlot: () => undefined,
    opened: { storage, recovered: storage.open() },
    transport: () => ({
      refusals: 0,
      setPeers: () => undefined,
      start: () => Promise.resolve(),
      close: () => Promise.resolve(),
    }),
    onVoters: (voters) => voters,
    toView: (view, inputs) => attached.toView(view, inputs),
    failed: () => Atomics.store(gone, 0, 1),
  })
  const attached = new AttachedViews(
    () => host,
    () => undefined,
  )
  t.teardown(async () => {
    await attached.end()
    await host.close()
  })
  await host.start()
  const session = await join({
    port: makeAttachPort('', gone, { postMessage: (message) => attached.onMessage(0, message) }),
  })
  const ended = new Promise<{ state: string; error: ZooKeeperError | undefined }>((resolve) => {
    session.on('state', (state, error) => {
      if (state !== 'suspended') resolve({ state, error })
    })
  })
  return { attached, storage, session, ended }
}

test('if a replica’s disk fails, the sessions of attached threads fail with the reason', async (t) => {
  const { storage, session, ended } = await scene(t)
  storage.isBroken = true
  await t.throwsAsync(session.create('/a'), { code: 'OUTCOME_UNKNOWN' })
  const { state, error } = await ended
  t.is(state, 'failed')
  t.like(error, { code: 'REPLICA_FAILED', cause: { code: 'STORAGE' } })
  t.false(session.alive)
  t.throws(() => session.replica.attach(), { code: 'REPLICA_FAILED' })
})

test('if a port closes, its View is detached', async (t) => {
  const { attached, session, ended } = await scene(t)
  await attached.end()
  t.is((await ended).state, 'failed')
  await t.throwsAsync(session.create('/a'), { code: 'REPLICA_FAILED' })
  await t.throwsAsync(session.replica.openSession(), { code: 'REPLICA_FAILED' })
})

test('a resize ends with its own thread, and does not end the resize of another thread', async (t) => {
  const sizes = new EventEmitter()
  const attached = new AttachedViews(
    () => undefined,
    (size) => sizes.emit('size', size),
  )
  t.teardown(() => attached.end())
  const { port1, port2 } = new MessageChannel()
  const other = 99
  attached.onMessage(other, { kind: 'attach', port: port1, taken: makeBatchCounter() })
  attached.onMessage(other, { kind: 'wantSize', size: 3 })
  port2.postMessage(GREETING)
  for (const [size, expected] of [
    [0, 3],
    [5, 5],
  ]) {
    port2.postMessage({ kind: 'wantSize', size })
    t.deepEqual(await once(sizes, 'size'), [expected])
  }
  port2.close()
  t.deepEqual(await once(sizes, 'size'), [3])
})

test('a close waits for the last attached thread, and no longer', async (t) => {
  const sizes = new EventEmitter()
  const attached = new AttachedViews(
    () => undefined,
    (size) => sizes.emit('size', size),
  )
  t.teardown(() => attached.end())
  const channels = [new MessageChannel(), new MessageChannel()]
  for (const { port1, port2 } of channels) {
    attached.onMessage(0, { kind: 'attach', port: port1, taken: makeBatchCounter() })
    port2.postMessage(GREETING)
    port2.postMessage({ kind: 'wantSize', size: 3 })
    await once(sizes, 'size')
  }
  let isClosed = false
  void attached.close(60_000).then(() => (isClosed = true))
  const states: boolean[] = []
  for (const { port2 } of channels) {
    port2.close()
    await once(sizes, 'size')
    await new Promise(setImmediate)
    states.push(isClosed)
  }
  t.deepEqual(states, [false, true])
})
